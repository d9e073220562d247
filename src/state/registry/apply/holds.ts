/** Records trouble, the marks of held instances, and what an operator says about holds. */

import type { ChangeHolds, NoteTrouble, RegistryResult } from "../commands.ts";
import type { Wait } from "../data/holds.ts";
import type { Registration } from "../data/registration.ts";
import { ownHold, type Hold } from "../model.ts";
import { beginOrContinue } from "../../legacy/registry/holds-before-10.ts";
import { endProtection } from "../../legacy/registry/twins-before-10.ts";
import { changeInstance, heldNote, type Context } from "./change.ts";

export function applyNoteTrouble(
  { state }: Context,
  { cause, member, span }: NoteTrouble,
  overdue: IteratorObject<Wait>,
): RegistryResult {
  const { holds, now } = state;
  if (holds.isOn) {
    if (span === undefined) beginOrContinue(holds, { cause, member }, now, overdue);
    else holds.note({ cause, member, ...span }, now);
    state.changed.put(holds);
  }
  return { ok: true, kind: "noteTrouble" };
}

export function markHeld(context: Context, registration: Registration, hold: Hold | null): void {
  const { state, envelope } = context;
  if (hold !== null) {
    const byWallClock = (time: number): number => envelope.at + time - state.now;
    // Cluster time may have stood still since an earlier mark.
    const before = ownHold(registration.instance);
    const lastHeardAt = before?.heardAt === hold.heardAt ? before.lastHeardAt : byWallClock(hold.heardAt);
    const held = { ...hold, lastHeardAt, leavesAt: byWallClock(hold.until), isOfNode: false };
    changeInstance(context, registration, { held }, heldNote(held, state.now));
  } else if (ownHold(registration.instance) !== null)
    changeInstance(context, registration, { held: null }, { type: "recovered", reason: "no longer held" });
}

export function applyChangeHolds(context: Context, { change }: ChangeHolds): RegistryResult {
  const { holds, catalog, changed, now } = context.state;
  if (change === "end") {
    holds.end(now);
    for (const service of catalog.services())
      if (service.isProtected) for (const one of service.registrations()) endProtection(context, one);
  } else {
    holds.isOn = change === "on";
    if (!holds.isOn) holds.all = [];
  }
  changed.put(holds);
  return { ok: true, kind: "changeHolds" };
}
