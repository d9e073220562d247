/** The services that an Envoy follows without naming them: a cluster for each one in its namespace. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Writable } from "node:stream";
import type { RunningMember } from "../../ports/server-state.ts";
import type { RegistryView } from "../../registry/view.ts";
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
  changed: (services: readonly string[]) => Promise<void>,
): Promise<void> {
  let told: string | null = null;
  while (!output.destroyed && !hub.isStopped) {
    const change = hub.nextChange([{ namespace, service: "" }], waitMs, output);
    await drained({ output });
    const services = servicesIn(member.registry, namespace);
    const list = JSON.stringify(services);
    if (list !== told) await changed(services);
    told = list;
    await Promise.all([change, sleep(gatherMs, null, { ref: false })]);
  }
}

/** Also those without instances: Envoy would answer calls to an unknown cluster with 404. */
function servicesIn(registry: RegistryView, namespace: string): readonly string[] {
  return registry.services(namespace).map(({ name }) => name);
}
