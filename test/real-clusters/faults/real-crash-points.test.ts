// The power fails at a sync or a change of a file name, on a real disk and with LevelDB. Everything
// acknowledged must be there afterwards, and nothing may be incomplete. test/cluster/storage/crash-points.test.ts
// does the same on a simulated disk, at every operation.

import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterEach, beforeEach, expect, test } from "vitest";
import { compileShim, PowerSupply } from "../../../scripts/lib/torture/power.ts";
import { must } from "../../../src/base/lib/assert.ts";
import { backupBytes, backupFormat } from "../../../src/cluster/replica/snapshots/backup.ts";
import type { SnapshotSource, StateStore } from "../../../src/cluster/replica/ports.ts";
import type { StateRecord } from "../../../src/state/common/record-format.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { readBackup } from "../../../src/cluster/storage/disaster/backup-file.ts";
import { createCluster } from "../../../src/cluster/storage/disaster/new-cluster.ts";
import { openMemberStorage } from "../../../src/cluster/storage/open-member.ts";
import { saveBackup } from "../../../src/cluster/storage/disaster/backup-file.ts";
import { readSurvivor } from "../../../src/cluster/storage/disaster/survivors.ts";
import { baseAt, membership } from "../../cluster/storage/machine.ts";
import { register } from "../../support/values/commands.ts";
import { needsPowerShim } from "../../support/needs.ts";
import { seededRandom } from "../../support/random.ts";
import { memberLimits, memberSteps, partsOf, type Step } from "../../support/clusters/real-history.ts";
import { changesOf, numberIn, recordOf, restoring } from "../../support/values/records.ts";

const history = fileURLToPath(new URL("../../support/clusters/real-history.ts", import.meta.url));

/** Each crash point takes a process, so a run tries every ninth. EVERY=1 tries all. */
const every = Number(process.env["EVERY"] ?? 9);
const seed = Number(process.env["SEED"] ?? 1);
const minutes = 60_000;

let root = "";
let shim = "";

beforeEach((context) => {
  needsPowerShim(context);
  root = fs.mkdtempSync(join(tmpdir(), "rollcall-points-"));
  shim = compileShim(root);
});

afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

interface Crash {
  readonly point: number;
  /** The steps that were acknowledged. */
  readonly acknowledged: readonly string[];
  readonly isOver: boolean;
  /** The folder that holds `data`, as the power failure left it. */
  readonly box: string;
}

/** Runs the history until this crash point, where the power fails. */
function crashAt(point: number, kind: string, given: string): Crash {
  const box = join(root, `box-${point}`);
  fs.mkdirSync(box);
  const power = new PowerSupply(box);
  const env = { ...process.env, ...power.environment(shim), POWER_SHIM_KILL_AFTER: String(point) };
  const args = [history, kind, join(box, "data"), given];
  const { signal, status, stdout, stderr } = spawnSync(process.execPath, args, { env });
  expect(status === 0 || signal === "SIGKILL", stderr.toString()).toBe(true);
  power.cut(seededRandom(seed + point));
  const acknowledged = stdout.toString().split("\n").slice(0, -1);
  return { point, acknowledged, isOver: status === 0, box };
}

interface Enumeration {
  readonly points: number;
  readonly faults: readonly string[];
}

/**
 * Tries one crash point in `stride`, until the history ends. `faultOf` returns what is wrong with the files
 * after a crash, or null.
 */
async function crashEverywhere(
  kind: string,
  given: string,
  faultOf: (crash: Crash) => Promise<string | null>,
  stride = every,
): Promise<Enumeration> {
  const faults: string[] = [];
  for (let point = 1 + (seed % stride); ; point += stride) {
    const crash = crashAt(point, kind, given);
    const fault = await faultOf(crash);
    const where = `SEED=${seed} EVERY=${stride}, at ${point}, after ${crash.acknowledged.at(-1) ?? "nothing"}`;
    if (fault !== null) faults.push(`${where}: ${fault}`);
    fs.rmSync(crash.box, { recursive: true });
    if (crash.isOver) return { points: point, faults };
  }
}

test(
  "after a power failure a member still has everything that it acknowledged",
  { timeout: 10 * minutes },
  async () => {
    const chunks = await chunksOfAnother();
    const file = join(root, "chunks");
    fs.writeFileSync(file, JSON.stringify(chunks.map((chunk) => Buffer.from(chunk).toString("base64"))));
    const steps = memberSteps(chunks);
    const { points, faults } = await crashEverywhere("member", file, (crash) => memberFault(crash, steps));
    expect(faults).toEqual([]);
    expect(points).toBeGreaterThan(50);
  },
);

test(
  "after a power failure during a restore there is a complete new cluster, or none",
  { timeout: 10 * minutes },
  async () => {
    const records = recordsOf(300);
    const file = fileWith(records);
    const { points, faults } = await crashEverywhere("found", file, (crash) => foundingFault(crash, records));
    expect(faults).toEqual([]);
    expect(points).toBeGreaterThan(20);
  },
);

test(
  "a power failure during a restore into a member's folder loses neither the old data nor a finished restore",
  { timeout: 10 * minutes },
  async () => {
    const { points, faults } = await crashEverywhere("replace", fileWith(recordsOf(300)), replacementFault);
    expect(faults).toEqual([]);
    expect(points).toBeGreaterThan(40);
  },
);

function fileWith(records: readonly StateRecord[]): string {
  const file = join(root, "records");
  fs.writeFileSync(
    file,
    JSON.stringify(records.map(([key, value]) => [key, Buffer.from(value).toString("base64")])),
  );
  return file;
}

/** The next start finds the old data in its place, or the restored state with the old data beside it. */
async function replacementFault({ acknowledged, box }: Crash): Promise<string | null> {
  if (acknowledged.length === 0) return null;
  const dir = join(box, "data");
  const storage = await openMemberStorage({ dir, memberId: "m1" }).catch((error: Error) => {
    if (!error.message.includes("has not finished")) throw error;
    return null;
  });
  if (storage?.identity.clusterId === null) await storage.create("next", membership);
  await storage?.close();
  const kept = fs.readdirSync(dir).find((name) => name.startsWith("before-restore."));
  const old = await readSurvivor(join(dir, kept ?? ""));
  if (old.state?.instances !== 300 || old.damage.length > 0) return `the old data is ${JSON.stringify(old)}`;
  if (kept === undefined) return acknowledged.includes("replaced") ? "the restore is gone" : null;
  const { state, damage } = await readSurvivor(dir);
  const isRestored = state?.instances === 0 && state.revision === 2 ** 40 && damage.length === 0;
  return isRestored ? null : `the new data is ${JSON.stringify({ state, damage })}`;
}

test(
  "after a power failure during a backup there is a complete file, or none",
  { timeout: 10 * minutes },
  async () => {
    const bytes = await backupOf(recordsOf(300));
    const file = join(root, "bytes");
    fs.writeFileSync(file, bytes);
    const { points, faults } = await crashEverywhere("backup", file, (crash) => backupFault(crash, bytes), 1);
    expect(faults).toEqual([]);
    expect(points).toBeGreaterThan(4);
  },
);

async function memberFault(crash: Crash, steps: readonly Step[]): Promise<string | null> {
  const done = crash.acknowledged.length;
  const storage = await openMemberStorage({
    dir: join(crash.box, "data"),
    memberId: "n1",
    limits: memberLimits,
  });
  const { identity, recovered, report } = storage;
  await storage.close();
  const [before, next] = [steps[done - 1], steps[done]];
  if (done >= 1 && identity.promisedClusterId !== "c1" && identity.clusterId !== "c1")
    return "it has forgotten its promise";
  if (recovered === null) return done >= 2 ? "it has forgotten its cluster" : null;
  if (report.recovering !== null) return `it is recovering: ${report.recovering}`;
  // The founding entry may be there before the founding has ended.
  const allowed = [before?.last ?? 0, next?.last ?? 0, ...(done < 2 ? [0, 1] : [])];
  if (!allowed.includes(report.lastIndex)) return `its log ends at ${report.lastIndex}`;
  if (report.appliedIndex < (before?.snapshot ?? 0)) return `its snapshot is at ${report.appliedIndex}`;
  const value = new Map(recovered.snapshot.records).get("applied");
  const applied = value === undefined ? 0 : numberIn(value);
  return applied === report.appliedIndex
    ? null
    : `its snapshot at ${report.appliedIndex} holds ${JSON.stringify(applied)}`;
}

/** If there is no cluster, it must be possible to make it now. */
async function foundingFault(
  { acknowledged, box }: Crash,
  records: readonly StateRecord[],
): Promise<string | null> {
  const dir = join(box, "data");
  if (!fs.existsSync(dir)) {
    if (acknowledged.length > 0) return "it is gone";
    const member = { id: "m1", peerUrl: "http://peer", clientUrl: "http://client" };
    await createCluster({ ...restoring, dir, member, records });
  }
  const { damage, state } = await readSurvivor(dir);
  const left = fs.readdirSync(box).join(" ");
  if (damage.length > 0) return damage.join("; ");
  if (state?.instances !== 300 || state.revision !== 2 ** 40) return `it holds ${JSON.stringify(state)}`;
  return left === "data" ? null : `beside it are ${left}`;
}

/** An unfinished file must be complete or refused, and must not be in the way of the next backup. */
async function backupFault({ acknowledged, box }: Crash, bytes: Buffer): Promise<string | null> {
  const file = join(box, "data");
  const unfinished = `${file}.unfinished`;
  if (!fs.existsSync(file)) {
    if (acknowledged.length > 0) return "it is gone";
    const said = await refusalOf(unfinished);
    if (said !== null && !/Use another copy of it|cannot be read/.test(said)) return said;
    await saveBackup(partsOf(bytes), file);
  }
  const { size } = await readBackup(file);
  if (size.instances !== 300) return `it holds ${size.instances} instances`;
  const { instances } = await createCluster({
    ...restoring,
    dir: join(box, "restored"),
    member: { id: "m1", peerUrl: "http://peer", clientUrl: "http://client" },
    records: (await readBackup(file)).records,
  });
  return instances === 300 ? null : `${instances} instances were restored`;
}

/** Null if the backup is complete. */
function refusalOf(file: string): Promise<string | null> {
  return readBackup(file).then(
    () => null,
    (error: Error) => error.message,
  );
}

async function backupOf(records: readonly StateRecord[]): Promise<Buffer> {
  const storage = await openMemberStorage({ dir: join(root, "saved"), memberId: "n1" });
  await storage.join("c1", membership);
  const source = await snapshotWith(must(storage.state, "a member"), records, 2);
  const header = { format: backupFormat, clusterId: "c1", member: "n1", index: 2, term: 1, version: "0.0.0" };
  const parts: Uint8Array[] = [];
  for await (const part of backupBytes(source, header)) parts.push(part);
  await storage.close();
  return Buffer.concat(parts);
}

function recordsOf(count: number): readonly StateRecord[] {
  const registry = new Machine();
  for (let i = 0; i < count; i += 1) {
    const command = register(`a${i}`);
    const envelopes = [{ command, member: "n1", at: 0, idempotencyKey: null, by: null }];
    registry.apply({ version: 1, envelopes }, 1_000);
  }
  return [...registry.takeChanges().puts];
}

/** The snapshot of another member, in the chunks that it would send. */
async function chunksOfAnother(): Promise<readonly Uint8Array[]> {
  const storage = await openMemberStorage({ dir: join(root, "other"), memberId: "n2" });
  await storage.join("c1", membership);
  const puts = [recordOf("applied", 60), recordOf("large", "x".repeat(600_000))];
  const source = await snapshotWith(must(storage.state, "a member"), puts, 60);
  const read = (position: number): Promise<Uint8Array | null> =>
    new Promise((resolve) => source.read(position, (_failure, chunk) => resolve(chunk)));
  const chunks: Uint8Array[] = [];
  for (let chunk = await read(0); chunk !== null; chunk = await read(chunks.length)) chunks.push(chunk);
  source.close();
  await storage.close();
  return chunks;
}

/** Writes a snapshot at this index, and opens it. */
async function snapshotWith(
  state: StateStore,
  puts: readonly StateRecord[],
  index: number,
): Promise<SnapshotSource> {
  await new Promise<void>((resolve, reject) => {
    state.write({ ...changesOf([], puts), base: baseAt(index, 3), sync: true }, (failure) =>
      failure === null ? resolve() : reject(new Error(failure.message)),
    );
  });
  return new Promise((resolve) => {
    state.openSnapshot((_failure, opened) => resolve(must(opened, "a snapshot")));
  });
}
