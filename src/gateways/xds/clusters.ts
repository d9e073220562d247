/** The services that an Envoy follows without naming them: a cluster for each one in its namespace. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Writable } from "node:stream";
import type { RegistryEvent } from "../../machine/commands.ts";
import type { MachineView } from "../../machine/view.ts";
import type { RunningMember } from "../../ports/server-state.ts";
import { drained } from "../grpc/method.ts";

/** Changes within this time are sent together. New services are rarer than new instances. */
const gatherMs = 500;

/** The list is also checked this often without a change. */
const waitMs = 600_000;

/** Calls `changed` with all names, now and whenever a service is new or forgotten, until `output` closes. */
export async function followServices(
  { member, hub }: Pick<RunningMember, "member" | "hub">,
  namespace: string,
  output: Writable,
  changed: (services: ReadonlySet<string>) => Promise<void>,
): Promise<void> {
  const { registry } = member;
  let told: ReadonlySet<string> | null = null;
  let checkedAt = 0;
  while (!output.destroyed && !hub.isStopped) {
    const change = hub.nextChange([{ namespace, service: "" }], waitMs, output);
    await drained({ output });
    const isCurrent: boolean = told !== null && isStillComplete(registry, namespace, told, checkedAt);
    checkedAt = registry.revision;
    if (!isCurrent) {
      // Also services without instances: Envoy would answer calls to an unknown cluster with 404.
      told = new Set(registry.services(namespace).map(({ name }) => name));
      await changed(told);
    }
    await Promise.all([change, sleep(gatherMs, null, { ref: false })]);
  }
}

/** Looks only at the events since a revision, because most changes add no service. */
function isStillComplete(
  registry: MachineView,
  namespace: string,
  services: ReadonlySet<string>,
  since: number,
): boolean {
  if (registry.serviceCount(namespace) !== services.size) return false;
  const isNew = (event: RegistryEvent): boolean =>
    event.type === "put" && event.instance.namespace === namespace && !services.has(event.instance.service);
  return registry.eventsSince(since)?.some(isNew) === false;
}
