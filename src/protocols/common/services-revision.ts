/** The revision for a cached list of all services of a namespace. Keys and other namespaces do not outdate that list. */

import type { Core } from "../../serving/contract.ts";
import { InstanceFeed, type InstanceIndex } from "./instance-feed.ts";

class Revisions extends InstanceFeed<InstanceIndex> {
  constructor(core: Core) {
    super(core, () => ({ put: () => {}, delete: () => {} }));
  }
}

/** Resolves with a function that gives the present revision. Members may differ in it, so it is not for clients. */
export async function servicesRevisionOf(core: Core, namespace: string): Promise<() => number> {
  const revisions = core.shared(Revisions);
  await revisions.catchUp(namespace);
  return () => revisions.servicesRevision(namespace);
}
