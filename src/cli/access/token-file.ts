/** Reads and changes the file of access tokens (`--auth-tokens-file`). Members read it again when it has changed. */

import { createHash, randomBytes } from "node:crypto";
import { chmodSync, chownSync, realpathSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { readTokensFile } from "../../base/config/read-file.ts";
import { readTokens, type Doubt } from "../../base/config/read-tokens.ts";
import { readFileText } from "../../base/config/text-file.ts";
import { grantsJson, type AccessToken } from "../../base/lib/access-token.ts";
import { note } from "../output/output.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";

/** A new token, and what the file keeps of it. */
export function newToken(): { readonly token: string; readonly sha256: Uint8Array } {
  const token = randomBytes(24).toString("base64url");
  return { token, sha256: createHash("sha256").update(token).digest() };
}

/** Null if there is no such file. Throws a ConfigError if it cannot be used. */
export function tokensIn(path: string, doubt: Doubt = (one) => note(one)): readonly AccessToken[] | null {
  try {
    return readTokensFile(path, doubt).tokens;
  } catch (error) {
    if (((error as Error).cause as NodeJS.ErrnoException | undefined)?.code === "ENOENT") return null;
    throw error;
  }
}

/**
 * Replaces the content in one step, so that no member reads half of it. Owner and mode stay. Throws a CommandFailure
 * or a ConfigError, and then the file is as it was.
 */
export function changeTokens(
  path: string,
  change: (tokens: readonly AccessToken[]) => readonly AccessToken[],
): void {
  const [ignored, kept] = [new Set<string>(), new Set<string>()];
  const refuse: Doubt = (doubt, kind) => {
    if (kind === "ignored") return void ignored.add(doubt);
    if (kind === "issuer") return void kept.add(doubt);
    throw new CommandFailure(exitCodes.failed, `${doubt}. Mend that in an editor first.`);
  };
  const before = tokensIn(path, refuse);
  // Behind a link is the file that members read.
  const file = before === null ? path : realpathSync(path);
  const { issuers } = before === null ? {} : plainJsonIn(file);
  const unfinished = `${file}.new`;
  try {
    // Fails while another command has it. Otherwise one of two simultaneous changes would be lost.
    writeFileSync(unfinished, "", { flag: "wx", mode: 0o600 });
    try {
      const text = asText(change(tokensIn(path, refuse) ?? []), issuers);
      readTokens({ path, text });
      writeFileSync(unfinished, text, { flush: true });
      if (before !== null) keepOwnerAndMode(file, unfinished);
      renameSync(unfinished, file);
    } catch (error) {
      rmSync(unfinished, { force: true });
      throw error;
    }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === undefined) throw error;
    const why =
      code === "EEXIST"
        ? `another command is changing it. If none is, remove what one has left: ${unfinished}`
        : message;
    throw new CommandFailure(exitCodes.failed, `${path} was not changed: ${why}`);
  }
  for (const one of ignored) note(`${one}. That entry was removed.`);
  for (const one of kept) note(one);
}

export function keepOwnerAndMode(from: string, to: string): void {
  const { uid, gid, mode } = statSync(from);
  const made = statSync(to);
  if (made.uid !== uid || made.gid !== gid) chownSync(to, uid, gid);
  chmodSync(to, mode & 0o7777);
}

/** Comments would be lost. */
function plainJsonIn(file: string): { readonly issuers?: unknown } {
  try {
    return JSON.parse(readFileText(file, file)) as object;
  } catch {
    throw new CommandFailure(
      exitCodes.failed,
      `${file} has more than plain JSON, such as comments, which would be lost. Change it in an editor.`,
    );
  }
}

function asText(tokens: readonly AccessToken[], issuers: unknown): string {
  const list = tokens.map(({ name, sha256, rights, namespace, servicePrefix, grants }) => ({
    name,
    sha256: Buffer.from(sha256).toString("hex"),
    ...(rights.length > 0 && { rights }),
    ...(namespace !== null && { namespace }),
    ...(servicePrefix !== null && { servicePrefix }),
    ...(grants !== undefined && { grants: grantsJson(grants) }),
  }));
  return `${JSON.stringify({ tokens: list, issuers }, null, 2)}\n`;
}
