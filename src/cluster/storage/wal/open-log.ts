/**
 * Repairs the files of the log as `recovery.ts` has decided, and opens the log for writing.
 *
 * A crash may interrupt this at any step. So a damaged member first writes the damage to its watermark, and
 * only then changes its log: no later start will take the repaired log for a complete one. Damaged segments
 * are kept in `wal/damaged` until the member has recovered.
 */

import { must } from "../../../base/lib/assert.ts";
import { entryBytes } from "../../raft/entry.ts";
import type { Entry } from "../../raft/types.ts";
import type { Clock, Scheduler } from "../../replica/ports.ts";
import type { Disk, DiskFile } from "../disk/disk.ts";
import { removeFiles, syncedFile } from "../disk/files.ts";
import type { Owner } from "../identity.ts";
import { emptyBase } from "../log-base.ts";
import { isLater, type Recovery } from "../recovery.ts";
import { type DiskSteps, wait } from "../steps.ts";
import { WatermarkFile, watermarkPath, type WatermarkReading } from "../watermark.ts";
import { chainStart, segmentNumber, segmentPath } from "./format.ts";
import { shapeAt } from "./log-shape.ts";
import type { WalScan } from "./scan.ts";
import { type WalLimits, type WalStart, WriteAheadLog } from "./write-ahead-log.ts";

const damagedFolder = "wal/damaged";

/** How much of a rewritten log goes into one write. */
const rewriteBytes = 4 * 1024 * 1024;

export interface LogEnvironment {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly limits: WalLimits;
  readonly owner: Owner;
}

/** The log of a member that has just joined its cluster: empty, and not on disk before its first write. */
export function* createLog(environment: LogEnvironment): DiskSteps<WriteAheadLog> {
  const watermark = yield* preparedWatermark(environment.disk, 0);
  return new WriteAheadLog({ ...environment, ...nothing, watermark });
}

const nothing = {
  damage: null,
  shape: shapeAt(emptyBase, emptyBase.last, { term: 0, vote: null }),
  group: 0,
  chain: chainStart,
  segments: [],
  file: null,
  nextSegment: 1,
} satisfies Partial<WalStart>;

/**
 * Removes the remains of an interrupted `join`, which no other member has learned of. The last sync is also for
 * `identity.json`: a process that was killed before its own sync may have left a promise in it.
 */
export function* removeLog(disk: Disk, segments: readonly number[]): DiskSteps {
  for (const path of segments.map(segmentPath)) yield* wait((done) => disk.remove(path, done));
  if (segments.length > 0) yield* wait((done) => disk.syncFolder("wal", done));
  yield* wait((done) => disk.remove(watermarkPath, done));
  yield* wait((done) => disk.syncFolder("", done));
}

/** The log of a member that belongs to a cluster. */
export function* openLog(
  environment: LogEnvironment,
  found: { readonly scan: WalScan; readonly watermark: WatermarkReading },
  recovery: Recovery,
): DiskSteps<WriteAheadLog> {
  const { disk, owner } = environment;
  const { scan } = found;
  const watermark = yield* preparedWatermark(disk, found.watermark.watermark?.generation ?? 0);
  if (recovery.damage.length > 0 || found.watermark.watermark === null) {
    const end = scan.shape?.end ?? emptyBase.last;
    const { hardState, recovering: damage } = recovery;
    const present = { owner, hardState, group: scan.lastGroup, chain: scan.chain, end, damage };
    // Into both slots, so that no older one can count again.
    yield* watermark.write(present);
    yield* watermark.write(present);
  }
  // Only if the last recovery has ended. New damage may be an interrupted repair that has moved some segments already.
  if (found.watermark.watermark?.damage === null)
    yield* removeFiles(disk, damagedFolder, disk.list(damagedFolder));
  return recovery.log === "rewrite"
    ? yield* rewrittenLog(environment, scan, watermark, recovery)
    : yield* keptLog(environment, scan, watermark, recovery);
}

function* preparedWatermark(disk: Disk, generation: number): DiskSteps<WatermarkFile> {
  yield* wait((done) => disk.makeFolder("wal", done));
  return new WatermarkFile(yield* syncedFile(disk, watermarkPath), generation);
}

function* keptLog(
  environment: LogEnvironment,
  scan: WalScan,
  watermark: WatermarkFile,
  recovery: Recovery,
): DiskSteps<WriteAheadLog> {
  const { disk } = environment;
  const shape = must(scan.shape, "a log that is kept was read");
  const last = must(scan.segments.at(-1), "a log that is kept has a segment");
  yield* cutTail(disk, scan);
  const file = yield* syncedFile(disk, segmentPath(last.number));
  const log = new WriteAheadLog({
    ...environment,
    watermark,
    damage: recovery.recovering,
    shape,
    group: scan.lastGroup,
    chain: scan.chain,
    segments: scan.segments,
    file,
    nextSegment: last.number + 1,
  });
  const { hardState, base } = recovery;
  // An earlier repair was interrupted after it had written the vote to the watermark, but not yet to the log.
  if (isLater(hardState, shape.hardState))
    yield* wait((done) => log.persist({ hardState, truncateAfter: null, entries: [] }, done));
  if (recovery.log === "reset") yield* wait((done) => log.reset(base, false, done));
  return log;
}

/** Removes an incomplete group at the end, and with it the segment if nothing else is in it. */
function* cutTail(disk: Disk, { tail }: WalScan): DiskSteps {
  if (tail === null) return;
  const path = segmentPath(tail.segment);
  if (tail.keepBytes === 0) {
    yield* wait((done) => disk.remove(path, done));
    yield* wait((done) => disk.syncFolder("wal", done));
    return;
  }
  const file = yield* wait<DiskFile>((done) => disk.open(path, done));
  yield* wait((done) => file.truncate(tail.keepBytes, done));
  yield* wait((done) => file.sync(done));
  yield* wait((done) => file.close(done));
}

/** Writes the usable part of the log into new segments, and then moves the old ones away. */
function* rewrittenLog(
  environment: LogEnvironment,
  scan: WalScan,
  watermark: WatermarkFile,
  { recovering, base, hardState, entries }: Recovery,
): DiskSteps<WriteAheadLog> {
  const damaged = environment.disk.list(damagedFolder).map((name) => segmentNumber(name) ?? 0);
  const log = new WriteAheadLog({
    ...environment,
    ...nothing,
    watermark,
    damage: recovering,
    shape: shapeAt(base, base.last, hardState),
    // One number is left out, so that the new segment cannot look like a continuation of the old ones.
    group: scan.lastGroup + 1,
    // After the damaged ones too, which the next repair would otherwise overwrite if the whole log is lost.
    nextSegment: Math.max(0, ...scan.files, ...damaged) + 1,
  });
  yield* wait((done) => log.persist({ hardState, truncateAfter: null, entries: [] }, done));
  for (const part of slices(entries))
    yield* wait((done) => log.persist({ hardState: null, truncateAfter: null, entries: part }, done));
  yield* setAside(environment.disk, scan.files);
  return log;
}

/** Parts of a bounded size. */
function slices(entries: readonly Entry[]): readonly (readonly Entry[])[] {
  const parts: Entry[][] = [];
  let bytes = Infinity;
  for (const entry of entries) {
    if (bytes >= rewriteBytes) {
      parts.push([]);
      bytes = 0;
    }
    parts.at(-1)?.push(entry);
    bytes += entryBytes(entry);
  }
  return parts;
}

function* setAside(disk: Disk, segments: readonly number[]): DiskSteps {
  yield* wait((done) => disk.makeFolder(damagedFolder, done));
  for (const path of segments.map(segmentPath))
    yield* wait((done) => disk.rename(path, path.replace("wal/", `${damagedFolder}/`), done));
  yield* wait((done) => disk.syncFolder(damagedFolder, done));
  yield* wait((done) => disk.syncFolder("wal", done));
}
