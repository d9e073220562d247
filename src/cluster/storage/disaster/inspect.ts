/**
 * Describes a data folder or a backup, for people: whose it is, how the member voted, what log and snapshot
 * hold, and what is damaged. Changes nothing. Meant for a member that is stopped. For a running member it may
 * show an earlier state.
 */

import * as fs from "node:fs";
import { join } from "node:path";
import { counted } from "../../../base/lib/in-words.ts";
import { labelIn } from "../../../state/machine/batch-label.ts";
import { decodeEntry } from "../../../state/machine/command-codec.ts";
import type { Entry } from "../../raft/types.ts";
import type { Command } from "../../../state/machine/commands.ts";
import { timeAndAge } from "./age.ts";
import { ageOfBackup, type ReadOptions, verifyBackup } from "./backup-file.ts";
import { type IdentityReading, storageFormat } from "../identity.ts";
import type { Recovery } from "../recovery.ts";
import { StorageRefusal } from "../refusal.ts";
import { seedIn } from "../seed.ts";
import type { SnapshotSearch } from "../snapshot/read-snapshot.ts";
import { segmentPath } from "../wal/format.ts";
import { nameOf } from "../wal/log-shape.ts";
import type { WalScan } from "../wal/scan.ts";
import type { WatermarkReading } from "../watermark.ts";
import { hasWrongState, keptInWords, keptStateIn, wrongStateInWords } from "../wrong-state.ts";
import { type FolderContents, readFolder, replayedState, timeOf } from "./read-folder.ts";

export interface InspectOptions {
  readonly dir: string;
  /** How many of the newest entries are listed. Default 100. */
  readonly entriesMax?: number;
}

const entriesMaxDefault = 100;

/** The lines to print. Throws StorageRefusal for a folder of another format, or of something else. */
export async function inspectFolder({
  dir,
  entriesMax = entriesMaxDefault,
}: InspectOptions): Promise<string[]> {
  if (!fs.existsSync(dir)) return [`${dir}: there is no such folder`];
  if (fs.readdirSync(dir).length === 0) return [`${dir}: empty; a member that starts here is a new one`];
  const seed = seedIn(dir);
  if (seed !== null)
    return [
      `restored from ${seed.source ?? "its own data"}: cluster ${seed.clusterId} at ${nameOf(seed.last)}`,
      ...(seed.keptIn === null ? [] : [`its earlier data: ${join(dir, seed.keptIn)}`]),
      "the next start creates a new cluster with the other listed members",
    ];
  const folder = await readFolder(dir);
  const { identity, watermark, scan, search } = folder;
  const isEmpty = !watermark.exists && scan.segments.length === 0 && search.snapshot === null;
  if (identity.kind === "missing" && isEmpty)
    throw new StorageRefusal(`${dir} is not a member's data folder: it has no identity, log or snapshot`);
  const atMs = timeOf(folder);
  const kept = keptStateIn(dir);
  return [
    ...identityLines(identity),
    `last write: ${atMs === null ? "unknown" : timeAndAge(atMs)}`,
    ...watermarkLines(watermark),
    ...logLines(scan),
    ...snapshotLines(dir, search),
    ...otherLines(dir),
    ...(kept === null ? [] : [keptInWords(kept)]),
    ...damageLines(folder, hasWrongState(dir)),
    ...entryLines(scan.entries, entriesMax),
  ];
}

/** The lines to print. Throws StorageRefusal when the file is not a complete backup. */
export async function inspectBackup(path: string, options?: ReadOptions): Promise<string[]> {
  const backup = await verifyBackup(path, options);
  const { header, base, recordCount, size } = backup;
  const { member, clusterId, version } = header;
  return [
    `backup of cluster ${clusterId}, by member ${member}, written by version ${version}`,
    `state: ${counted(size.instances, "instance")} and ${counted(size.keys, "key")} at revision ${size.revision}, at ${nameOf(base.last)}, ${counted(recordCount, "record")}`,
    `time: ${ageOfBackup(backup)}`,
    "damage: none found",
  ];
}

function identityLines(reading: IdentityReading): string[] {
  if (reading.kind !== "read") return [`identity.json: ${reading.kind}`];
  const { memberId, clusterId, incarnation, promisedClusterId } = reading.identity;
  const cluster = clusterId === null ? "of no cluster yet" : `of cluster ${clusterId}`;
  const promise =
    clusterId === null && promisedClusterId !== null ? `, promised to cluster ${promisedClusterId}` : "";
  return [
    `member ${memberId} ${cluster}${promise}, incarnation ${incarnation}, folder format ${storageFormat}`,
  ];
}

function watermarkLines({ watermark, exists }: WatermarkReading): string[] {
  if (watermark === null) return [`watermark: ${exists ? "cannot be read" : "missing"}`];
  const { hardState, group, end, generation, damage } = watermark;
  return [
    `watermark: generation ${generation}, ${voteInWords(hardState)}, log durable up to ${nameOf(end)} (group ${group})`,
    ...(damage === null ? [] : [`recovering: ${damage}`]),
  ];
}

function logLines(scan: WalScan): string[] {
  if (scan.shape === null) return ["log: none"];
  const { hardState, base, end } = scan.shape;
  const bytes = scan.segments.reduce((sum, segment) => sum + segment.fileBytes, 0);
  return [
    `hard state: ${voteInWords(hardState)}`,
    `log: after ${nameOf(base.last)} up to ${nameOf(end)}, ${counted(scan.segments.length, "segment")}, ${bytes} bytes`,
    ...scan.segments.map(
      ({ number, fileBytes, groups, indexBefore }) =>
        `  ${segmentPath(number)}: ${fileBytes} bytes, ${counted(groups, "group")}, begins after index ${indexBefore}`,
    ),
    ...(scan.tail === null
      ? []
      : [
          `  ${segmentPath(scan.tail.segment)}: the last ${scan.tail.tornBytes} bytes are an incomplete write`,
        ]),
  ];
}

function snapshotLines(dir: string, { snapshot }: SnapshotSearch): string[] {
  if (snapshot === null) return ["state snapshot: none"];
  const { number, summary, records } = snapshot;
  const received = summary.isReceived ? ", received from another member" : "";
  const kinds = new Map<string, number>();
  for (const [key] of records) {
    const kind = key.split("/")[0] ?? key;
    kinds.set(kind, (kinds.get(kind) ?? 0) + 1);
  }
  return [
    `state snapshot: state.${number} at ${nameOf(summary.base.last)}, ${counted(summary.totals.count, "record")}, ${sizeOf(join(dir, `state.${number}`))} bytes${received}`,
    ...[...kinds].map(([kind, count]) => `  ${kind}: ${count}`),
  ];
}

/** Files that a start does not read. */
function otherLines(dir: string): string[] {
  const unfinished = fs.readdirSync(dir).filter((name) => name.endsWith(".tmp"));
  return [...unfinished, "wal/damaged", "reserve"]
    .filter((name) => fs.existsSync(join(dir, name)))
    .map((name) => `also in the folder: ${name}, ${sizeOf(join(dir, name))} bytes`);
}

/** The size of a file, or of all files in a folder. */
function sizeOf(path: string): number {
  const about = fs.statSync(path, { throwIfNoEntry: false });
  if (about === undefined || !about.isDirectory()) return about?.size ?? 0;
  return fs.readdirSync(path).reduce((sum, name) => sum + sizeOf(join(path, name)), 0);
}

function damageLines(folder: FolderContents, isWrong: boolean): string[] {
  const { identity, recovery, search } = folder;
  if (identity.kind === "read" && identity.identity.clusterId === null) return ["damage: none found"];
  const problems = [...(isWrong ? [wrongStateInWords] : []), ...folder.damage];
  const state = replayedState(folder);
  return [
    ...(problems.length === 0 ? ["damage: none found"] : problems.map((problem) => `damage: ${problem}`)),
    isWrong
      ? "the next start sets this data aside, and waits to be replaced"
      : startInWords(recovery, search),
    typeof state === "string"
      ? `after the whole log: ${state}`
      : `after the whole log: ${counted(state.instances, "instance")} at revision ${state.revision}`,
  ];
}

function startInWords(
  { recovering, base, entries, usesSnapshot }: Recovery,
  { snapshot }: SnapshotSearch,
): string {
  const at = usesSnapshot ? snapshot?.summary.base.last : undefined;
  const state = at === undefined ? "no state" : `the snapshot at ${nameOf(at)}`;
  const what = `${state} and ${entries.length} ${entries.length === 1 ? "entry" : "entries"} after ${nameOf(base.last)}`;
  if (recovering === null) return `the next start begins with ${what}`;
  return `the next start begins with ${what}; the member does not vote until it has recovered`;
}

function entryLines(entries: readonly Entry[], entriesMax: number): string[] {
  const shown = entries.slice(Math.max(0, entries.length - entriesMax));
  const left = entries.length - shown.length;
  return [
    `entries: ${entries.length}`,
    ...(left === 0 ? [] : [`  ... ${left} earlier ones`]),
    ...shown.map((entry) => `  ${nameOf(entry)} ${summaryOf(entry)}`),
  ];
}

function summaryOf(entry: Entry): string {
  switch (entry.kind) {
    case "command":
      return `command ${commandsInWords(entry.payload)}`;
    case "election":
      return `election, grace ${entry.graceMs} ms`;
    case "membership": {
      const { voters, outgoing, learners } = entry.membership;
      const parts = [`voters ${voters.join(" ")}`];
      if (outgoing.length > 0) parts.push(`outgoing ${outgoing.join(" ")}`);
      if (learners.length > 0) parts.push(`learners ${learners.join(" ")}`);
      return `membership ${parts.join(", ")}`;
    }
    case "clock":
      return `clock ${entry.clusterTime}`;
  }
}

function commandsInWords(payload: Uint8Array): string {
  try {
    return decodeEntry(payload)
      .envelopes.filter((envelope) => labelIn(envelope) === null)
      .map(({ command }) => commandInWords(command))
      .join(", ");
  } catch (error) {
    return `of ${payload.length} bytes that cannot be decoded: ${String(error)}`;
  }
}

function commandInWords(command: Command): string {
  if ("id" in command && "service" in command)
    return `${command.kind} ${command.namespace}/${command.service}/${command.id}`;
  if (command.kind === "renew") return `renew ${counted(command.incarnations.length, "lease")}`;
  if (command.kind === "batch") return `batch of ${command.operations.length}`;
  return command.kind;
}

function voteInWords({ term, vote }: { readonly term: number; readonly vote: string | null }): string {
  return `term ${term}, ${vote === null ? "no vote" : `voted for ${vote}`}`;
}
