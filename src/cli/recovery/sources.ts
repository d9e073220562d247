/** Reads the backups and data folders from which a restore chooses, and shows them as a table. */

import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { collectGarbage } from "../../cluster/runtime/memory.ts";
import { timeAndAge } from "../../cluster/storage/disaster/age.ts";
import { readBackup, verifyBackup, type Backup } from "../../cluster/storage/disaster/backup-file.ts";
import { readSurvivor, type Survivor } from "../../cluster/storage/disaster/survivors.ts";
import { StorageRefusal } from "../../cluster/storage/refusal.ts";
import { hasData, hasSeedToFinish, seedIn, setAsideIn } from "../../cluster/storage/seed.ts";
import { asText, forPeople, print, type Column } from "../output/output.ts";
import { whileReading } from "../output/progress.ts";

export interface Source extends Omit<Survivor, "records"> {
  readonly isBackup: boolean;
  readonly records: () => Promise<Backup["records"]>;
}

/** For `recover` without sources. It must not undo an earlier command that chose another source. */
export function ownSource(dir: string): string {
  const source = seedIn(dir)?.source ?? null;
  if (source !== null)
    throw new StorageRefusal(
      `${dir} already has the state of ${source}, and waits for its start: name the source that you want, that one or ${dir}`,
    );
  if (existsSync(dir) && hasData(dataOf(dir))) return dir;
  const setAside = existsSync(dir) ? setAsideIn(dir) : null;
  const advice =
    setAside === null
      ? "run this at the members that still have their disks"
      : `an earlier restore has moved it, so name ${setAside} as the source`;
  throw new StorageRefusal(`${dir} has no data to recover: ${advice}`);
}

/** An earlier run may have moved a member's data, and a second run must find it again. */
export function dataOf(dir: string): string {
  if (hasSeedToFinish(dir))
    throw new StorageRefusal(
      `a restore into ${dir} was interrupted at its last step: start the member, which completes it`,
    );
  const seed = seedIn(dir);
  if (seed === null) return dir;
  // The kubectl plugin moves the data itself.
  return seed.keptIn === null ? (setAsideIn(dir) ?? dir) : join(dir, seed.keptIn);
}

/** One after the other, because reading locks a folder, and it may have been named twice. */
export async function readSources(
  paths: readonly string[],
  skipped?: readonly number[],
): Promise<readonly Source[]> {
  const sources: Source[] = [];
  for (const path of paths) {
    const isOnly = paths.length === 1;
    if (statSync(path).isDirectory()) {
      sources.push(await folderSource(dataOf(path), isOnly, skipped));
      // A folder is read by loading its state. V8 would keep that garbage while the next one is loaded.
      collectGarbage();
    } else sources.push(await backupSource(path, isOnly));
  }
  return sources;
}

/** Of several folders, none stays in memory, and the chosen one is read again. */
async function folderSource(dir: string, isOnly: boolean, skipped?: readonly number[]): Promise<Source> {
  const survivor = await readSurvivor(dir, skipped);
  const kept = isOnly ? survivor : null;
  const { index, term } = survivor.last;
  const records = async (): Promise<Backup["records"]> => {
    const chosen = kept ?? (await readSurvivor(dir, skipped));
    if (kept === null) collectGarbage();
    const all = chosen.records();
    if (all === null || chosen.last.index !== index || chosen.last.term !== term)
      throw new StorageRefusal(`${dir} has changed while it was read: stop its member, and try again`);
    collectGarbage();
    return all;
  };
  return { ...survivor, isBackup: false, records };
}

/** Several states may not fit in memory, so the chosen file is read again. A pipe can be read only once. */
async function backupSource(path: string, isOnly: boolean): Promise<Source> {
  const read = () => whileReading("Reading", (onProgress) => readBackup(path, { onProgress }));
  const kept = isOnly || !statSync(path).isFile() ? await read() : null;
  const { header, base, size } =
    kept ?? (await whileReading("Reading", (onProgress) => verifyBackup(path, { onProgress })));
  return {
    isBackup: true,
    dir: path,
    memberId: header.member,
    clusterId: header.clusterId,
    last: base.last,
    writtenAtMs: header.savedAtMs ?? statSync(path).mtimeMs,
    appliedIndex: base.last.index,
    state: size,
    isWrong: false,
    damage: [],
    records: async () => (kept ?? (await read())).records,
  };
}

/** One source, with what an operator needs to choose between them. */
interface Row {
  readonly member: string;
  readonly folder: string;
  readonly time: string;
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly appliedIndex: number;
  /** Null if the folder does not hold a complete state. */
  readonly instances: number | null;
  readonly revision: number | null;
  readonly damage: readonly string[];
  /** Whether the new cluster begins with this source. */
  readonly knowsMost: boolean;
}

export function rowOf(source: Source, knowsMost: boolean): Row {
  const { memberId, dir, writtenAtMs, last, appliedIndex, state, damage } = source;
  return {
    member: memberId,
    folder: dir,
    time: new Date(writtenAtMs).toISOString(),
    lastIndex: last.index,
    lastTerm: last.term,
    appliedIndex,
    instances: state?.instances ?? null,
    revision: state?.revision ?? null,
    damage,
    knowsMost,
  };
}

const columns: readonly Column<Row>[] = [
  { title: "MEMBER", of: ({ member }) => member },
  { title: "LAST ENTRY", of: ({ lastIndex }) => lastIndex },
  { title: "OF TERM", of: ({ lastTerm }) => lastTerm },
  { title: "SNAPSHOT AT", of: ({ appliedIndex }) => appliedIndex },
  { title: "INSTANCES", of: ({ instances }) => instances },
  { title: "REVISION", of: ({ revision }) => revision },
  { title: "DAMAGED", of: ({ damage }) => damage.length > 0 },
  { title: "KNOWS MOST", of: ({ knowsMost }) => knowsMost },
  { title: "SOURCE", of: ({ folder }) => folder },
  { title: "STATE OF", of: ({ time }) => timeAndAge(Date.parse(time)) },
];

/** For the operator, also when the output goes to a log. */
export function printSources(rows: readonly Row[]): void {
  print(asText({ rows, columns, json: rows }, forPeople));
  for (const { folder, damage } of rows) for (const what of damage) print(`${folder}: ${what}`);
}
