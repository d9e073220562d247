import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import { unknownStaleMs } from "../../../src/cluster/replica/registry-member.ts";
import { BackupEncoder, type BackupHeader } from "../../../src/cluster/replica/snapshots/backup.ts";
import { IncomingBackup } from "../../../src/cluster/storage/disaster/backup-file.ts";
import { emptyBase as base } from "../../../src/cluster/storage/log-base.ts";
import { encodeChunk } from "../../../src/cluster/storage/snapshot/snapshot-transfer.ts";
import { commandVersion } from "../../../src/state/common/versions.ts";
import { listClockKey } from "../../../src/state/keyspace/list-clock-key.ts";
import { keyRoots } from "../../../src/state/keyspace/model.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { register } from "../../support/values/commands.ts";

/** One instance, one key of a user and one of a gateway, all written at 5,000 ms. */
function aBackup(times: Pick<BackupHeader, "savedAtMs" | "staleMs">): Buffer {
  const success = [`${keyRoots.consul}a`, listClockKey].map(
    (name) => ({ kind: "put", name, value: Buffer.from("{}"), lease: "" }) as const,
  );
  const commands = [register("a1"), { kind: "transaction", compare: [], success, failure: [] } as const];
  const envelopes = commands.map((command) => ({
    command,
    member: "n1",
    at: 5_000,
    idempotencyKey: null,
    by: null,
  }));
  const machine = new Machine();
  machine.apply({ version: commandVersion, envelopes }, 0);
  const { puts, totals } = machine.takeChanges();
  const encoder = new BackupEncoder();
  return Buffer.concat([
    encoder.header({ format: 1, clusterId: "c1", member: "n1", index: 0, term: 0, version: "0", ...times }),
    encoder.chunk(encodeChunk({ position: 0, base, records: puts, totals: null })),
    encoder.chunk(encodeChunk({ position: 1, base, records: [], totals })),
    encoder.end(),
  ]);
}

function byteByByte(bytes: Uint8Array): IncomingBackup {
  return new IncomingBackup(Readable.from([...bytes].map((byte) => Uint8Array.of(byte))));
}

test("a backup passes unchanged however it is split, and its size leaves out the gateways' own keys", async () => {
  const sent = aBackup({ savedAtMs: 90_000, staleMs: 20 });
  const incoming = byteByByte(sent);
  expect(await buffer(incoming.bytes())).toEqual(sent);
  expect(incoming.summary().size).toEqual({ instances: 1, keys: 1, revision: 2 });
});

test("a backup of unknown age is dated by its newest record", async () => {
  const incoming = byteByByte(aBackup({ staleMs: unknownStaleMs }));
  expect(await buffer(incoming.bytes())).toEqual(aBackup({ staleMs: unknownStaleMs }));
  expect(incoming.summary()).toMatchObject({ header: { savedAtMs: 5_000 }, isTimeEstimated: true });
});

test("a backup that was damaged on its way gets no new checksum", async () => {
  const passed: Uint8Array[] = [];
  const pass = async (): Promise<void> => {
    for await (const part of byteByByte(aBackup({}).with(20, 65)).bytes()) passed.push(part);
  };
  await expect(pass()).rejects.toThrow("its checksum is wrong");
  await expect(buffer(byteByByte(Buffer.concat(passed)).bytes())).rejects.toThrow("its end is missing");
});
