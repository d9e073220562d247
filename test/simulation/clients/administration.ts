/** Stored tokens, and a namespace with a quota. The state hashes of the members cover them, and the audit trail. */

import { hash } from "node:crypto";
import type { Command } from "../../../src/state/machine/commands.ts";
import type { MachineView } from "../../../src/state/machine/view.ts";
import type { Register } from "../../../src/state/registry/commands.ts";
import type { Violate } from "../violation.ts";

const namespace = "limited";

/** The name of the write decides which one. */
export function administrationCommand(name: string, registration: Register): Command {
  const digest = hash("sha256", name);
  const grants = [{ right: "read", on: "services", namespace, prefix: name }] as const;
  const commands: readonly Command[] = [
    { kind: "addToken", name: "team", digest, grants, lifetimeMs: 60_000 },
    { kind: "rotateToken", name: "team", digest, overlapMs: 500 },
    { kind: "changeToken", name: "team", grants, lifetime: null, endsPrevious: true },
    { kind: "removeToken", name: "team" },
    { kind: "setQuota", scope: "namespace", name: namespace, instances: 1, bytes: null },
    { ...registration, namespace },
    { ...registration, namespace },
    { ...registration, namespace },
  ];
  return commands[Number.parseInt(digest.slice(0, 2), 16) % commands.length]!;
}

/** Usage has no records: it is counted again after a restart, and with each snapshot that is installed. */
export function checkUsage(registry: MachineView, violate: Violate): void {
  for (const { name, instances } of registry.namespaces()) {
    const counted = registry.usage.of("namespace", name).instances;
    if (counted !== instances)
      violate("usage", `namespace ${name} has ${instances} instances, and ${counted} are counted`);
  }
}
