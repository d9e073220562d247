/** The logins that `rollcall login` has saved for this user. Each is sent only to the addresses that it was made with. */

import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { readFileText } from "../../base/config/text-file.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { note } from "../output/output.ts";

interface SavedLogin {
  readonly servers: readonly string[];
  readonly secret: string;
}

/** Null unless one login is for all of `servers`. An expired one is returned too, so that a member says so. */
export function savedSecret(servers: readonly string[]): string | null {
  return savedLogins().find((login) => servers.every((url) => isFor(login, url)))?.secret ?? null;
}

/** Replaces the logins for any of `servers`. Null only removes them. Throws a CommandFailure. */
export function saveSecret(servers: readonly string[], secret: string | null): void {
  const others = savedLogins().filter((login) => !servers.some((url) => isFor(login, url)));
  const logins = secret === null ? others : [...others, { servers: servers.map(normalized), secret }];
  const file = savedLoginsFile();
  const unfinished = `${file}.${process.pid}`;
  try {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    rmSync(unfinished, { force: true });
    writeFileSync(unfinished, `${JSON.stringify(logins, null, 2)}\n`, { flag: "wx", mode: 0o600 });
    renameSync(unfinished, file);
  } catch (error) {
    throw new CommandFailure(
      exitCodes.failed,
      `${file} cannot be written: ${(error as Error).message}. Set XDG_CONFIG_HOME to another folder, or use login --print-secret.`,
    );
  }
}

function savedLoginsFile(): string {
  return join(process.env["XDG_CONFIG_HOME"] || join(home(), ".config"), "rollcall", "logins.json");
}

/** A container may run as a user who has none. */
function home(): string {
  try {
    return homedir();
  } catch {
    return "/";
  }
}

/** A damaged file must not stop the commands that need no login. */
function savedLogins(): readonly SavedLogin[] {
  const file = savedLoginsFile();
  if (!existsSync(file)) return [];
  try {
    const logins: unknown = JSON.parse(readFileText(file, file));
    if (Array.isArray(logins) && logins.every(isSavedLogin)) return logins;
  } catch {
    // The message of JSON.parse would quote a secret.
  }
  note(`warning: ${file} cannot be read, and is ignored.`);
  return [];
}

function isSavedLogin(value: unknown): value is SavedLogin {
  const { servers, secret } = (value ?? {}) as Partial<Record<keyof SavedLogin, unknown>>;
  return Array.isArray(servers) && typeof secret === "string";
}

function isFor({ servers }: SavedLogin, url: string): boolean {
  return servers.includes(normalized(url));
}

function normalized(url: string): string {
  return new URL(url).href.replace(/\/$/, "");
}
