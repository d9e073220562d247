/**
 * What an operator has decided about an instance: its override and its drain. Both outlast the process, so a new
 * registration takes them over from the last one with its id, or else from the last one at its address.
 *
 * Many clients make a new id at each start. The address is all that shows that it is the same program on the same machine.
 */

import { isInForce } from "../../common/versions.ts";
import type { Register } from "../commands.ts";
import { keyText, type Registration } from "../data/registration.ts";
import type { RegistryState } from "../data/registry-state.ts";
import { placeOf, RetainedOverride, type Decisions } from "../data/retained-overrides.ts";
import type { Service } from "../data/service.ts";
import { connectionSession, drainOfNextProcess, type Drain } from "../model.ts";

/** The drain after a registration under the same id. A new session shows that this is another process. */
export function drainAfter(
  before: Pick<Decisions, "drain" | "session">,
  { session }: Register,
): Drain | null {
  const namesProcess = session !== null && !session.startsWith(connectionSession);
  return namesProcess && session !== before.session ? drainOfNextProcess(before.drain) : before.drain;
}

/** For an instance that is removed. `mayReturn`: its process may still run. */
export function retainDecisions(
  state: RegistryState,
  registration: Registration,
  { mayReturn, revision }: { readonly mayReturn: boolean; readonly revision: number },
): void {
  const { instance, overrideOwner, owner } = registration;
  const { override, session } = instance;
  const drain = mayReturn ? instance.drain : drainOfNextProcess(instance.drain);
  if (override === null && drain === null) return;
  const ownerOfDrain = isInForce("poolShares", state.counters) ? owner : null;
  const decisions = { override, drain, session, owner: override === null ? ownerOfDrain : overrideOwner };
  const place = isLastAtAddress(state, registration) ? placeOf(instance) : null;
  state.retainedOverrides.retain(
    new RetainedOverride(keyText(instance), decisions, state.now, revision, place),
  );
}

/** A newer instance at the address has taken the decisions over, and an operator may have ended them there. */
function isLastAtAddress(state: RegistryState, { instance }: Registration): boolean {
  if (!isInForce("lastingDecisions", state.counters)) return false;
  const twins = state.catalog.serviceOf(instance).at(instance.declared);
  return twins.every(({ incarnation }) => incarnation < instance.incarnation);
}

/** What a new instance begins with. `isOfAddress`: it comes from an instance with another id. */
export function claimDecisions(
  state: RegistryState,
  service: Service,
  command: Register,
): (Omit<Decisions, "session"> & { readonly isOfAddress: boolean }) | null {
  const { retainedOverrides, now } = state;
  const own = retainedOverrides.claim(command, now);
  if (own !== null) {
    // Its own decisions win, and those of an earlier instance at this address must not pass to a later one.
    retainedOverrides.claimPlace(command, now);
    return { ...own, drain: drainAfter(own, command), isOfAddress: false };
  }
  if (!isInForce("lastingDecisions", state.counters)) return null;
  const before = retainedOverrides.claimPlace(command, now) ?? decisionsOfTwin(service, command, now);
  return before && { ...before, drain: drainOfNextProcess(before.drain), isOfAddress: true };
}

/** After a crash, the earlier instance stays listed until its lease ends. */
function decisionsOfTwin(service: Service, { declared }: Register, now: number): Decisions | null {
  // Most services never need the index of addresses.
  if (service.decidedCount === 0) return null;
  const twins = service.at(declared);
  if (twins.length === 0) return null;
  const newest = twins.reduce((one, other) => (one.incarnation > other.incarnation ? one : other));
  const { override, drain, session } = newest.instance;
  const isOver = (override?.endsAt ?? Infinity) <= now;
  return { override: isOver ? null : override, drain, session, owner: newest.overrideOwner };
}
