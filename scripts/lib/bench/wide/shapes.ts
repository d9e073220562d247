// What the member stores while it is measured. All shapes have the same names, so the same requests fit them.

import { consulMark, consulServiceMark } from "../../../../src/base/lib/reserved.ts";
import { packContent } from "../../../../src/protocols/consul/keys/entry.ts";
import { leaseNameOf } from "../../../../src/protocols/etcd/names.ts";
import { encodeConfiguration } from "../../../../src/protocols/nacos/configurations/stored-configuration.ts";
import { nodeName } from "../../../../src/state/keyspace/node-names.ts";
import { configurationKeyName } from "../../../../src/state/keyspace/configuration-keys.ts";
import { keyRoots } from "../../../../src/state/keyspace/model.ts";
import type { Command } from "../../../../src/state/machine/commands.ts";
import { register } from "../../../../test/support/values/commands.ts";

/** The service and the node that requests name. The node is the machine of the benchmark, as Consul sees it. */
export const service = "web";
export const node = "127.0.0.1";

/** The keys of this lease. It cannot have many more. */
const leasedKeysMax = 9_000;
export const largeLease = 1n;

/** What the token of a team may write: the large service, about a tenth of the others, and the large prefixes. */
export const teamGrants = [
  `services=${service}`,
  "services:service-7",
  "keys:all",
  "keys:probe",
  "default/configurations",
];

export interface Shape {
  readonly name: string;
  commands(count: number): Iterable<Command>;
}

/** The instances come last, so that they are among the recent changes. */
export const shapes: readonly Shape[] = [
  { name: "mixed", commands: (count) => mixed(count, Math.min(4 * count, 100_000)) },
  {
    name: "many services",
    *commands(count) {
      yield* configurations(count);
      yield* keys(count / 100);
      for (let i = 0; i < count; i += 1) yield lease(largeLease + 1n + BigInt(i));
      for (let i = 0; i < count; i += 1) {
        const number = Math.floor(i / 10);
        yield number === 0 ? instance(i, service, node) : instance(i, `service-${number}`, hostOf(i));
      }
    },
  },
  {
    name: "one service",
    *commands(count) {
      yield* configurations(count / 100);
      yield* keys(count / 3);
      for (let i = 0; i < count; i += 1) yield instance(i, service, node);
    },
  },
  {
    name: "large prefixes",
    *commands(count) {
      yield* configurations(count / 100);
      yield* keys(count);
      for (let i = 0; i < count / 100; i += 1) yield instance(i, service, node);
    },
  },
];

export function* mixed(count: number, keysInEachStore: number): Iterable<Command> {
  yield* configurations(count / 2.5);
  yield* keys(keysInEachStore);
  // A fifth is the large service. The others have ten instances each, and a node has about twelve.
  for (let i = 0; i < count; i += 1) {
    const name = i % 5 === 0 ? service : `service-${Math.floor(i / 12.5)}`;
    const machine = i % Math.ceil(count / 12.5);
    yield instance(i, name, machine === 0 ? node : hostOf(machine));
  }
}

function hostOf(i: number): string {
  return `127.${1 + (i >> 16)}.${(i >> 8) & 255}.${i & 255}`;
}

/** Not in the order of `i`, because real ids do not arrive sorted. */
function idOf(i: number): string {
  return (Math.imul(i, 0x9e3779b1) >>> 0).toString(16);
}

/** As Consul registers it, because that costs Consul's lists most, and makes no difference to the others. */
function instance(i: number, name: string, on: string): Command {
  const id = idOf(i);
  const metadata = [
    ["owner", "payments"],
    ["rack", `r${i % 40}`],
    [consulMark, "{}"],
    [consulServiceMark, JSON.stringify({ id, node: on })],
  ] as const;
  const declared = { host: hostOf(i), zone: `zone-${i % 3}`, tags: ["blue"], metadata, ttlMs: 86_400_000 };
  return { ...register(id, declared, name), monitoring: { checks: [], hasLease: true, node: on } };
}

const value = Buffer.from("a value of about forty bytes, as is usual");

function put(name: string, bytes: Uint8Array, more: { readonly lease?: string } = {}): Command {
  return {
    kind: "transaction",
    compare: [],
    success: [{ kind: "put", name, value: bytes, ...more }],
    failure: [],
  };
}

function lease(id: bigint): Command {
  return {
    kind: "grantLease",
    id: leaseNameOf(id),
    ttlMs: 86_400_000,
    atEnd: "delete",
    data: Buffer.alloc(0),
  };
}

/** `count` below `all/` in each of etcd, Consul and ZooKeeper. */
function* keys(count: number): Iterable<Command> {
  const ofConsul = packContent({ flags: 0n, lockIndex: 0, lockDelayMs: 0, value });
  yield put(nodeName("/all"), value);
  for (let i = 0; i < count; i += 1) {
    yield put(`${keyRoots.etcd}all/${idOf(i)}`, value);
    yield put(`${keyRoots.consul}all/${idOf(i)}`, ofConsul);
    yield put(nodeName(`/all/${idOf(i)}`), value);
  }
  yield lease(largeLease);
  for (let i = 0; i < Math.min(count / 10, leasedKeysMax); i += 1)
    yield put(`${keyRoots.etcd}leased/${i}`, value, { lease: leaseNameOf(largeLease) });
}

function* configurations(count: number): Iterable<Command> {
  const stored = { content: value.toString(), type: "text", encryptedDataKey: "", by: null, earlier: [] };
  const bytes = encodeConfiguration(stored);
  for (let i = 0; i < count; i += 1)
    yield put(configurationKeyName({ namespace: "default", group: "all", dataId: idOf(i) }), bytes);
}
