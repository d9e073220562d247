/** Long polls: requests that wait for a change, in any protocol. */

import type { Caller, Wait, WaitEnd } from "./contract.ts";

export async function waitFor(caller: Caller, wait: Wait, isMet: () => boolean): Promise<WaitEnd> {
  const { awaited, waitMs, lookEveryMs, signal } = wait;
  if (signal?.aborted === true || isMet()) return "met";
  const subscription = caller.subscribe();
  const { promise, resolve, reject } = Promise.withResolvers<WaitEnd>();
  let isResponding = false;
  const met = (): void => {
    isResponding = true;
    resolve("met");
  };
  const look = (): void => {
    try {
      if (isMet()) met();
    } catch (error) {
      reject(error);
    }
  };
  subscription.waitInDrains({ mark: () => Number(isResponding), hasFlushed: (mark) => mark === 0 });
  subscription.onEnd((end) => {
    if (end.cause === "revoked") reject(end.error);
    else resolve(end.cause === "closed" ? "clientGone" : "sentAway");
  });
  const stopListening = caller.core.onChange(awaited, look);
  const named = awaited.filter((one) => one !== "others").filter(({ service }) => service !== "");
  const uses = named.map((service) => caller.core.clients.subscribes(caller, service));
  const timeout = setTimeout(() => resolve("timeout"), waitMs);
  const looking = lookEveryMs === undefined ? undefined : setInterval(look, lookEveryMs);
  signal?.addEventListener("abort", met);
  try {
    return await promise;
  } finally {
    stopListening();
    for (const end of uses) end();
    clearTimeout(timeout);
    clearInterval(looking);
    signal?.removeEventListener("abort", met);
  }
}
