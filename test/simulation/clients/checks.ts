/** Requests about health: registrations with checks, their results, drains, and the node that the instances run on. */

import type { Command } from "../../../src/state/machine/commands.ts";
import { serviceCheckId, type CheckDefinition } from "../../../src/state/registry/checks.ts";
import { nodesPlace, type InstanceKey } from "../../../src/state/registry/model.ts";
import { checked, tcpCheck, ttlCheck } from "../../support/values/checks.ts";
import type { Random } from "../random.ts";

const place = { namespace: "default", service: "checked" };
const node = { ...nodesPlace, id: "node-0" };
const keys: readonly InstanceKey[] = [0, 1, 2].map((number) => ({ ...place, id: `checked-${number}` }));
const definitions: readonly CheckDefinition[] = [tcpCheck(), ttlCheck("beat", 1_500, 2_000)];

export function healthCommand(random: Random, name: string): Command {
  const key = random.chance(0.1) ? node : random.pick(keys);
  const kind = random.weighted([
    [3, "register"],
    [7, "report"],
    [1, "drain"],
    [1, "settings"],
    [1, "disconnect"],
  ] as const);
  switch (kind) {
    case "register": {
      const chosen = definitions.filter(() => random.chance(0.6));
      const checks = chosen.map((definition) => ({
        definition,
        initial: { status: "passing", output: "" } as const,
      }));
      return { ...checked(key.id, [], { checks, node: node.id }), ...key };
    }
    case "report": {
      const reports = [...keys, node].map((one) => {
        const check = random.pick(["tcp", "tcp", "beat", serviceCheckId]);
        const silent =
          check === "beat" ? [] : (["silent", "silent", "silent", "silent", "refused", "skipped"] as const);
        const outcome = random.pick(["passing", "warning", "critical", ...silent] as const);
        return { ...one, incarnation: null, check, outcome, output: outcome };
      });
      return { kind: "reportChecks", reports, voters: ["n1", "n2", "n3"] };
    }
    case "drain":
      return {
        kind: "patch",
        ...key,
        changes: { drained: random.chance(0.6) },
        incarnation: null,
        ifRevision: null,
        reason: name,
      };
    case "settings": {
      const check = random.chance(0.5) ? tcpCheck({ id: serviceCheckId }) : null;
      const protection = { protectionMinInstances: 1, protectionMaxExpiredPercent: random.pick([0, 100]) };
      return { kind: "setSettings", ...place, changes: { check, ...protection, protectionHoldMs: 1_000 } };
    }
    case "disconnect":
      return { kind: "deregister", ...key, incarnation: null, isDisconnect: true };
  }
}
