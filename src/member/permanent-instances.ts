/** Renews the leases of instances that cannot do so themselves, because they are marked as permanent. */

import { setImmediate as turnOfTheLoop } from "node:timers/promises";
import { permanentMark } from "../base/lib/reserved.ts";
import type { Caller } from "../serving/contract.ts";

/**
 * Often enough for the longest TTL, 24 h. Every member does it, so it does not matter who leads or restarts.
 */
export const permanentRenewalMs = 3_600_000;

const timeoutMs = 10_000;
const permanent = { metadata: [permanentMark] };

/** Renewals that fail are tried again the next time. */
export async function renewPermanentInstances(own: Pick<Caller, "view" | "renewAll">): Promise<void> {
  for (const { name: namespace } of own.view.namespaces()) {
    for (const { name: service } of own.view.services(namespace)) {
      // Requests come first: there may be many services.
      await turnOfTheLoop();
      const instances = own.view.instances(namespace, service, permanent);
      const renewals = instances.map((key) => ({ key, incarnation: key.incarnation, status: null }));
      if (renewals.length > 0) await own.renewAll(renewals, timeoutMs).catch(() => []);
    }
  }
}
