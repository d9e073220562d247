/** A member with one of everything that a command can name, and a working folder with files. */

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, vi } from "vitest";
import { storeEndpoints } from "../../src/protocols/native/endpoints.ts";
import { withIssuer } from "../serving/logins/harness.ts";
import type { TestIssuer } from "../support/targets/issuer.ts";
import { rollcall, type Ended } from "./commands.ts";
import { furnishing } from "./rules-examples.ts";
import { backupOfNothing, nameItself } from "./served-member.ts";

const files = [
  "keys export etcd /a keys.json",
  "configurations export all.zip",
  "tokens add first --rights read --file tokens.json",
  "tokens add second --rights read --file tokens.json",
  "backup one.backup",
];

/** The same in every world, so they are made once. */
let made: ReadonlyMap<string, Buffer> | undefined;

export type World = Awaited<ReturnType<typeof aWorld>>;

/** Changes the working folder until the test ends. */
export async function aWorld(given?: TestIssuer) {
  const { url, member, issuer, logIn } = await withIssuer(given, { gateways: storeEndpoints });
  await nameItself(member, url);
  const [before, folder] = [process.cwd(), mkdtempSync(join(tmpdir(), "rollcall-rules-"))];
  process.chdir(folder);
  onTestFinished(() => (process.chdir(before), rmSync(folder, { recursive: true })));
  vi.stubEnv("ROLLCALL_SERVER", url);
  vi.stubEnv("ROLLCALL_TOKEN", "admin");
  // The machine may be busy.
  vi.stubEnv("ROLLCALL_TIMEOUT", "1m");
  const login = await logIn();
  const run = (args: readonly string[]): Promise<Ended> =>
    rollcall(...args.map((word) => (word === "LOGIN" ? login : word)));
  const runAll = async (lines: readonly string[]): Promise<void> => {
    for (const line of lines) expect({ line, ...(await run(line.split(" "))) }).toMatchObject({ status: 0 });
  };

  await runAll(furnishing);
  member.backup = backupOfNothing;
  if (made === undefined) {
    await runAll(files);
    writeFileSync("instances.json", '[{"service": "web", "id": "a4", "host": "h1", "port": 1}]');
    writeFileSync("web.hcl", 'service { name = "web", port = 8080 }');
    made = filesHere();
  }
  for (const [name, bytes] of made) writeFileSync(name, bytes);
  writeFileSync("jwt", await issuer.jwt());
  return { member, issuer, run };
}

export function filesHere(): ReadonlyMap<string, Buffer> {
  const found = readdirSync(".", { withFileTypes: true }).filter((one) => one.isFile());
  return new Map(found.map(({ name }) => [name, readFileSync(name)]));
}

export function writesOf({ member }: World): number {
  return member.submitted.length + member.membershipRequests.length + member.transfers.length;
}

/** Removes what a command has added to the working folder, and puts back what it has changed. */
export function tidyUp(files: ReadonlyMap<string, Buffer>): void {
  const now = filesHere();
  for (const name of readdirSync(".")) if (!files.has(name)) rmSync(name, { recursive: true });
  for (const [name, bytes] of files) if (now.get(name)?.equals(bytes) !== true) writeFileSync(name, bytes);
}
