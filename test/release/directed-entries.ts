/** Entries for the rules that small random commands never reach. Each release records what it makes of them. */

import { isInForce, type Rule } from "../../src/state/common/versions.ts";
import type { Command } from "../../src/state/machine/commands.ts";
import { serviceCheckId } from "../../src/state/registry/checks.ts";
import { registryLimits as limits } from "../../src/state/registry/limits.ts";
import { anEnvelope } from "../machine/harness.ts";
import type { RandomEntry } from "../machine/random-commands.ts";
import { checked, report, tcpCheck } from "../support/checks.ts";
import { aKey, deregister, register } from "../support/commands.ts";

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
  return [
    { kind: "grantLease", id, ttlMs: 1_000, atEnd: "delete", data: value },
    { kind: "transaction", compare: [], success, failure: [] },
  ];
}

export function directedEntries(commandVersion: number): readonly RandomEntry[] {
  const grants = [{ right: "write", on: "services", namespace: null, prefix: "" }] as const;
  const check = tcpCheck({ id: serviceCheckId });
  const byRule: Partial<Record<Rule, readonly RandomEntry[]>> = {
    checkedCommands: isInForce("checkedCommands", { commandVersion })
      ? []
      : [entry([checked("huge-port", [tcpCheck({ port: 8e19 })])])],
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
  };
  return Object.values(byRule).flat();
}
