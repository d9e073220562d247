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
const fileOf = (version: number): URL => new URL(`commands-${version}.json.gz`, folder);

/** `ok` or the error code, for each command. */
export function outcomesOf(results: readonly CommandResult[]): string {
  return results.map((result) => (result.ok ? "ok" : result.code)).join(" ");
}

export function recordedVersions(): readonly number[] {
  return readdirSync(folder).map((name) => Number(/\d+/.exec(name)));
}

export function readLog(version: number): readonly RecordedEntry[] {
  return JSON.parse(gunzipSync(readFileSync(fileOf(version))).toString()) as RecordedEntry[];
}

/** Throws if this version has a log: a release does not change afterwards. */
export function writeLog(version: number, entries: readonly RecordedEntry[]): void {
  writeFileSync(fileOf(version), gzipSync(JSON.stringify(entries), { level: 9 }), { flag: "wx" });
}
