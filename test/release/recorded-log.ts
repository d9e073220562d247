/** A log as a release has applied it: what every later release must make of the same entries. */

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { gunzipSync, gzipSync } from "node:zlib";
import type { CommandResult } from "../../src/state/machine/commands.ts";

export interface RecordedEntry {
  readonly clusterTime: number;
  /** The payload of the entry, in base64. */
  readonly commands: string;
  readonly outcomes: string;
  /** The state hash after the entry. */
  readonly hash: string;
}

const folder = new URL("../fixtures/logs/", import.meta.url);
const fileOf = (name: string): URL => new URL(`${name}.json.gz`, folder);

/** `ok` or the error code, for each command. */
export function outcomesOf(results: readonly CommandResult[]): string {
  return results.map((result) => (result.ok ? "ok" : result.code)).join(" ");
}

/** `commands-<version>` has random commands, and `directed-<version>` has those of directed-entries.ts. */
export function recordedLogs(): readonly string[] {
  return readdirSync(folder).map((file) => file.replace(".json.gz", ""));
}

export function readLog(name: string): readonly RecordedEntry[] {
  return JSON.parse(gunzipSync(readFileSync(fileOf(name))).toString()) as RecordedEntry[];
}

/** Throws if the log exists: a release does not change afterwards. */
export function writeLog(name: string, entries: readonly RecordedEntry[]): void {
  writeFileSync(fileOf(name), gzipSync(JSON.stringify(entries), { level: 9 }), { flag: "wx" });
}
