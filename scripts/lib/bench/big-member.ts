// The only member of a cluster with many instances.

import { join } from "node:path";
import { encodeCommands } from "../../../src/state/machine/command-codec.ts";
import { must } from "../../../src/base/lib/assert.ts";
import type { Entry, LogBase } from "../../../src/cluster/raft/types.ts";
import type { Command, Envelope } from "../../../src/state/machine/commands.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { openMemberStorage } from "../../../src/cluster/storage/open-member.ts";
import { register } from "../../../test/support/values/commands.ts";
import { freePorts } from "../../../test/support/machine/free-ports.ts";
import { MemberProcess } from "../../../test/support/clusters/member-process.ts";
import { commandVersion } from "../../../src/state/common/versions.ts";
import { ended } from "../../../test/support/clusters/storage-done.ts";

const perEntry = 500;
const ttlMs = 86_400_000;

export interface BigMember {
  /** Its data folder is made in this one. */
  readonly root: string;
  readonly instances: number;
  /** What it stores instead of those instances. */
  readonly commands?: Iterable<Command>;
  /** The number of log entries after the snapshot. */
  readonly tail?: number;
}

/** A member that can be started, and then has all instances. */
export async function bigMember({
  root,
  instances,
  commands = registrations(instances),
  tail = 0,
}: BigMember): Promise<MemberProcess> {
  const [client, peerPort = 0] = await freePorts(2);
  const dataFolder = join(root, `with-${instances}`);
  const urls = { peerUrl: `http://127.0.0.1:${peerPort}`, clientUrl: `http://127.0.0.1:${client}` };
  await fill(dataFolder, urls, { instances, commands, tail });
  const flags = { "disk-reserve-bytes": "0" };
  return new MemberProcess({ id: "n1", dataFolder, clientUrl: urls.clientUrl, peerPort, flags });
}

function* registrations(count: number): Iterable<Command> {
  for (let i = 0; i < count; i += 1) yield registration(i, 1);
}

/** A thousand instances in each service. */
function registration(i: number, weight: number): Command {
  const declared = {
    port: 1_024 + (i % 60_000),
    zone: `zone-${i % 3}`,
    version: "1.4.2",
    tags: ["blue"],
    metadata: [["rack", `r${i % 40}`]] as const,
    weight,
    ttlMs,
  };
  return register(`instance-${i}`, declared, `service-${Math.floor(i / 1_000)}`);
}

function envelopeOf(command: Command): Envelope {
  return { command, member: "n1", at: 0, idempotencyKey: null, by: null };
}

function entryOf(index: number, envelopes: readonly Envelope[]): Extract<Entry, { kind: "command" }> {
  const payload = encodeCommands({ version: commandVersion, envelopes: [...envelopes] });
  return { kind: "command", term: 1, index, clusterTime: index, payload };
}

async function fill(
  dir: string,
  urls: { readonly peerUrl: string; readonly clientUrl: string },
  { instances, commands, tail }: Required<Omit<BigMember, "root">>,
): Promise<void> {
  const storage = await openMemberStorage({ dir, memberId: "n1" });
  const member = { id: "n1", incarnation: storage.identity.incarnation, ...urls };
  const membership = { voters: ["n1"], outgoing: [], learners: [], members: [member] };
  await storage.join("bench", membership);
  const [log, state] = [must(storage.log, "a member"), must(storage.state, "a member")];
  const registry = new Machine();
  let index = 1;
  const baseHere = (): LogBase => ({
    last: { term: 1, index },
    clusterTime: index,
    membership,
    membershipIndex: 1,
    lastGraceAt: -1,
  });
  const flush = async (sync: boolean): Promise<void> => {
    const base = baseHere();
    await ended((done) => state.write({ ...registry.takeChanges(), base, sync }, done));
  };
  const rest = Iterator.from(commands);
  for (let from = 0; ; from += perEntry) {
    const envelopes = Array.from({ length: perEntry }, () => rest.next().value as Command | undefined)
      .filter((command) => command !== undefined)
      .map(envelopeOf);
    if (envelopes.length === 0) break;
    index += 1;
    const entry = entryOf(index, envelopes);
    registry.apply({ version: commandVersion, envelopes }, entry.clusterTime);
    await ended((done) => log.persist({ hardState: null, truncateAfter: null, entries: [entry] }, done));
    if (from % 50_000 === 0) await flush(false);
  }
  await flush(true);
  await ended((done) => log.compact(baseHere(), done));
  for (let left = tail; left > 0; left -= perEntry) {
    const entries = Array.from({ length: Math.min(perEntry, left) }, () => {
      index += 1;
      return entryOf(index, [envelopeOf(registration(index % instances, 2 + (index % 90)))]);
    });
    await ended((done) => log.persist({ hardState: null, truncateAfter: null, entries }, done));
  }
  await storage.close();
}
