/** Entries for the rules that small random commands never reach. Each release records what it makes of them. */

import { holdCauses } from "../../src/base/lib/hold-causes.ts";
import { isInForce, type Rule } from "../../src/state/common/versions.ts";
import { keyspaceLimits } from "../../src/state/keyspace/limits.ts";
import { stepsToCreate } from "../../src/state/keyspace/node-writes.ts";
import type { Command } from "../../src/state/machine/commands.ts";
import { agentReach } from "../../src/state/registry/agents.ts";
import { nodesPlace } from "../../src/state/registry/model.ts";
import { serviceCheckId } from "../../src/state/registry/checks.ts";
import { registryLimits as limits } from "../../src/state/registry/limits.ts";
import { aNode, bytes, put, transaction } from "../state/keyspace/keys.ts";
import { anEnvelope } from "../state/machine/harness.ts";
import type { RandomEntry } from "../state/machine/random-commands.ts";
import { checked, report, tcpCheck, ttlCheck } from "../support/values/checks.ts";
import { aKey, deregister, register } from "../support/values/commands.ts";

function entry(commands: readonly Command[], { passMs = 0, by = "somebody" } = {}): RandomEntry {
  return { passMs, envelopes: commands.map((command) => anEnvelope(command, { by })) };
}

function times<Value>(length: number, make: (i: number) => Value): Value[] {
  return Array.from({ length }, (_, i) => make(i));
}

function largeOverride(id: string): Command {
  const tags = times(8, (i) => String(i).padEnd(limits.tagChars));
  return {
    kind: "setOverride",
    ...aKey(id),
    override: { weight: null, tags, status: null, reason: "", endsInMs: null },
  };
}

function largeLease(id: string): readonly Command[] {
  const value = new Uint8Array();
  const success = times(
    limits.expiriesPerEntry,
    (i) => ({ kind: "put", name: `${id}/${i}`, value, lease: id }) as const,
  );
  return [grant(id, 1_000), { kind: "transaction", compare: [], success, failure: [] }];
}

function grant(id: string, ttlMs: number): Command {
  return { kind: "grantLease", id, ttlMs, atEnd: "delete", data: bytes("") };
}

function announce(id: string, prefix: string, lease: string, weight = 1): Command {
  const instance = { ...aKey(id), declared: register(id, { weight }).declared };
  return transaction([put(`etcd/${prefix}/${id}`, "", { lease, instance })]);
}

/** Sequential if the path ends in a dash. */
function createNode(path: string): Command {
  const steps = stepsToCreate(aNode(path, { isSequential: path.endsWith("-"), data: null }), "");
  return transaction(steps.map(({ operation }) => operation));
}

/** The node of an agent, and a service on it. */
function agentMachine(node: string, deregisterAfterMs: number | null): readonly Command[] {
  const definition = { ...ttlCheck("serfHealth", 6_000), deregisterAfterMs, reach: agentReach };
  const checks = [{ definition, initial: { status: "passing", output: "" } }] as const;
  return [
    { ...register(node), ...nodesPlace, monitoring: { checks, hasLease: false, node: null } },
    { ...register(node), monitoring: { checks: [], hasLease: false, node } },
  ];
}

export function directedEntries(commandVersion: number): readonly RandomEntry[] {
  const grants = [{ right: "write", on: "services", namespace: null, prefix: "" }] as const;
  const check = tcpCheck({ id: serviceCheckId });
  const byRule: Partial<Record<Rule, readonly RandomEntry[]>> = {
    checkedCommands: isInForce("checkedCommands", { commandVersion })
      ? []
      : [entry([checked("huge-port", [tcpCheck({ port: 8e19 })])])],
    agents: isInForce("agents", { commandVersion })
      ? [
          entry([...agentMachine("killed", null), ...agentMachine("stopped", 1)]),
          ...[6_000, 1, limits.reapedAfterMs].map((passMs) => entry([{ kind: "expire" }], { passMs })),
        ]
      : [],
    storedTokensApart: [
      entry([{ kind: "addToken", name: "shop-old", digest: "a".repeat(64), grants, lifetimeMs: null }]),
      entry([register("owned")], { by: "shop-old" }),
    ],
    registrationRestoresInterval: [
      entry([checked("failing", [tcpCheck()]), report("failing", "tcp", "critical")]),
      entry([checked("failing", [tcpCheck()])], { passMs: 3_600_000 }),
    ],
    boundedEntries: [
      entry([...largeLease("etcd/a"), ...largeLease("etcd/b")]),
      entry([{ kind: "expire" }], { passMs: 1_000 }),
      entry(times(limits.followersPerEntry + 1, (i) => register(`i${i}`, {}, "large"))),
      entry([{ kind: "setSettings", namespace: "default", service: "large", changes: { check } }]),
      entry([{ kind: "expire" }]),
    ],
    overridesCount: [
      // More than may be retained, and then more than the window of events holds.
      ...times(65, (i) => entry([register(`o${i}`), largeOverride(`o${i}`), deregister(`o${i}`)])),
      entry([register("a"), largeOverride("a"), ...times(500, (weight) => register("a", { weight }))]),
    ],
    // Each line counts the name of its token, so a long name fills the budget with few lines.
    historyBudget: times(11, (i) => {
      const operations = times(limits.historyPerService, (weight) => register("a", { weight }, `busy${i}`));
      return entry([{ kind: "batch", operations }], { by: "t".repeat(8_000) });
    }),
    sequencesSkip: [
      entry(["/q", "/q/job-0000000001", "/q/job-"].map(createNode)),
      entry(["/q/other-0000000040", "/q/backup-1700000000", "/q/job-"].map(createNode)),
      entry(["/q/job-1000000000", "/q/job-9999999999", "/q/job-"].map(createNode)),
    ],
    silentServicesReturn: [
      entry(
        ["back", "left", "replaced", "late"].map((id, i) => ({
          ...checked(id, [ttlCheck("ttl", 1_000, 1_000)], { node: "n" }),
          declared: register(id, { port: 9_000 + i }).declared,
        })),
      ),
      entry([{ kind: "expire" }], { passMs: 1_000 }),
      entry([deregister("left"), register("next", { port: 9_002 })]),
      entry(["back", "left", "replaced"].map((id) => report(id, "ttl", "passing"))),
      entry([report("late", "ttl", "passing")], { passMs: limits.removedServiceKeptMs }),
    ],
    holds: holdCauses.flatMap((cause) => [
      entry([register("held", { ttlMs: 5_000 }, "held"), grant("etcd/lock", 5_000)], { passMs: 400_000 }),
      ...times(4, () =>
        entry([{ kind: "noteTrouble", cause, member: "n1" }, { kind: "expire" }], { passMs: 4_000 }),
      ),
      ...times(12, () => entry([{ kind: "expire" }], { passMs: 4_000 })),
    ]),
    leaderDecides: !isInForce("leaderDecides", { commandVersion })
      ? []
      : [
          entry([
            ...times(9, (i) => register(`r${i}`, { ttlMs: 1_000 }, "released")),
            ...agentMachine("held", null),
          ]),
          ...times(3, () => entry([{ kind: "expire" }], { passMs: 6_100 })),
          entry([
            { kind: "releaseHeld", namespace: "default", service: "released", ids: times(9, (i) => `r${i}`) },
          ]),
        ],
    lastingDecisions: !isInForce("lastingDecisions", { commandVersion })
      ? []
      : [
          entry([register("first", {}, "decided"), register("leader", { port: 0 }, "job:leader")]),
          entry([
            {
              kind: "patch",
              ...aKey("first", "decided"),
              changes: { drainedUntil: "undrain" },
              incarnation: null,
              ifRevision: null,
            },
          ]),
          entry([
            register("second", {}, "decided"),
            ...times(2, (): Command => ({
              kind: "deregister",
              ...aKey("leader", "job:leader"),
              incarnation: null,
            })),
          ]),
          ...times(3, () => entry([{ kind: "expire" }], { passMs: 400_000 })),
          entry([register("third", {}, "decided"), register("first", {}, "decided")]),
        ],
    deletedLocks: !isInForce("deletedLocks", { commandVersion })
      ? []
      : [
          entry([
            grant("consul/holder", 60_000),
            transaction([put("consul/lock", "flags...turn\0\0:0", { lease: "consul/holder" })]),
          ]),
          entry([{ kind: "revokeLease", id: "consul/holder" }]),
          entry([{ kind: "expire" }], { passMs: keyspaceLimits.lockDelayMsMax }),
        ],
    severalKeys: [
      entry([grant("etcd/long", 60_000), grant("etcd/short", 1_000)]),
      ...["withdrawn", "expired", "removed"].map((id) =>
        entry([announce(id, "stable", "etcd/long"), announce(id, "canary", "etcd/short", 2)]),
      ),
      entry([transaction([{ kind: "delete", name: "etcd/canary/withdrawn" }]), deregister("removed")]),
      entry([{ kind: "expire" }], { passMs: 1_000 }),
      entry(times(keyspaceLimits.keysPerInstance + 1, (i) => announce("many", `p${i}`, "etcd/long"))),
      entry([deregister("many")]),
    ],
  };
  return Object.values(byRule).flat();
}
