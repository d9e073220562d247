/** Long polls: requests that wait for a change, in any protocol. */

import type { Caller, Subscription } from "../contract.ts";
import { selectServices, type Following, type Selection } from "./selection.ts";
import { serviceResource } from "../access/rights.ts";

/** A service, any service of the namespace if the name is empty, or any other selection. */
export type Changing = { readonly namespace: string; readonly service: string } | Selection<unknown>;

export interface Wait {
  /** The condition is checked at each change of these. */
  readonly awaited: readonly Changing[];
  readonly waitMs: number;
  /** The condition is checked this often too, for state that changes without an event. Milliseconds. */
  readonly lookEveryMs?: number;
  /** Gets a function that ends the wait with an early `timeout`. Returns a function to call when the wait is over. */
  readonly endsEarly?: (end: () => void) => () => void;
}

/**
 * `sentAway`: the member stops or cannot serve, so the connection closes after the response. A client that is
 * moved gets an early `timeout`, and its connection closes too.
 */
export type WaitEnd = "met" | "timeout" | "sentAway" | "clientGone";

/**
 * Resolves when `isMet`, without it at the first change, or with why it ends earlier. Throws if the token is removed, or
 * if the member finds its state wrong.
 */
export async function waitFor(caller: Caller, wait: Wait, isMet?: () => boolean): Promise<WaitEnd> {
  const { awaited, waitMs, lookEveryMs } = wait;
  if (isMet?.() === true) return "met";
  let subscription: Subscription;
  try {
    subscription = caller.subscribe();
  } catch (thrown) {
    // A long poll may end early, so the client polls until the member has room.
    await caller.pauseAfter(thrown);
    caller.core.mustBeRunning();
    return isMet?.() === false ? "timeout" : "met";
  }
  const { promise, resolve, reject } = Promise.withResolvers<WaitEnd>();
  let isResponding = false;
  const look = (): void => {
    try {
      isResponding ||= isMet?.() ?? true;
      if (isResponding) resolve("met");
    } catch (error) {
      reject(error);
    }
  };
  subscription.waitInDrains({ mark: () => Number(isResponding), hasFlushed: (mark) => mark === 0 });
  subscription.onEnd((end) => {
    if (end.cause === "revoked") reject(end.error);
    else resolve(end.cause === "closed" ? "clientGone" : "sentAway");
  });
  subscription.allowMove({
    ask: () => {
      caller.request.output.shouldKeepAlive = false;
      resolve("timeout");
    },
  });
  const followed = followAll(caller, awaited, look);
  const timeout = setTimeout(() => resolve("timeout"), waitMs);
  const looking = lookEveryMs === undefined ? undefined : setInterval(look, lookEveryMs);
  const cancelEarlyEnd = wait.endsEarly?.(() => resolve("timeout"));
  try {
    const end = await promise;
    await caller.resume();
    // Behind a load balancer, only a new connection can reach another member.
    if (end === "sentAway") caller.request.output.shouldKeepAlive = false;
    caller.core.mustBeRunning();
    // The client reads now, however long it has waited. A drain must await it until it has sent its next request.
    if (end !== "clientGone")
      for (const one of awaited) if ("service" in one && one.service !== "") caller.discovers(one);
    return end;
  } finally {
    for (const following of followed) following.close();
    clearTimeout(timeout);
    clearInterval(looking);
    cancelEarlyEnd?.();
  }
}

/**
 * Calls `changed` when one of these may have changed. The client is a consumer only of the named services that its
 * token covers. The member follows the others, such as Consul's nodes, for it: `changed` gets no data.
 */
export function followAll(
  caller: Caller,
  awaited: readonly Changing[],
  changed: () => void | Promise<void>,
): readonly Following[] {
  const services = awaited.filter((one) => "service" in one);
  const { named = [], others = [] } = Object.groupBy(services, (one) =>
    one.service !== "" && caller.rights.sees(serviceResource(one)) ? "named" : "others",
  );
  const wide = others.map((one) => (one.service === "" ? { namespace: one.namespace, prefix: "" } : one));
  const sink = { changed: () => changed() };
  return [
    ...awaited.flatMap((one) => ("service" in one ? [] : caller.follow(one, sink))),
    ...(named.length === 0 ? [] : [caller.follow(selectServices(named), sink)]),
    ...(wide.length === 0 ? [] : [caller.core.own.follow(selectServices(wide), sink)]),
  ];
}
