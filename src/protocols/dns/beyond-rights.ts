/** What an answer depends on, although the caller may not read it. Nothing of it gets into a record. */

import { serviceResource } from "../../serving/access/rights.ts";
import type { Caller } from "../../serving/contract.ts";

/** Whether the caller may read a service of this name, in any case. */
export function mayLookUp({ core, rights }: Caller, namespace: string, name: string): boolean {
  const spellings = [name, ...core.own.view.spellings(namespace, name)];
  return spellings.some((service) => rights.sees(serviceResource({ namespace, service })));
}
