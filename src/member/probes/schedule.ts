/** All probes of the cluster, by the time at which they are due. It follows the events of the registry. */

import { isOfService, type RegistryEvent } from "../../state/machine/commands.ts";
import { scattered } from "../../state/machine/expiry-view.ts";
import {
  isFailing,
  isProbe,
  slowestIntervalMs,
  type Check,
  type ProbeCheck,
} from "../../state/registry/checks.ts";
import type { Instance, InstanceKey } from "../../state/registry/model.ts";
import { keyText } from "../../state/registry/data/registration.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { heldIntervalMsMax } from "../../state/registry/waits.ts";
import { isOnlySilent } from "../../state/registry/silence.ts";
import { DueHeap } from "../../state/common/due-heap.ts";
import { hashOf } from "./assignment.ts";
import type { Streak } from "./streak.ts";

/** One check of one registration. */
export interface Planned {
  readonly slot: number;
  readonly hash: number;
  instance: Instance;
  /** The instance was removed for silence, and returns if this check passes. */
  isRemoved: boolean;
  check: Check & { readonly definition: ProbeCheck };
  /** Null while this member does not probe it. */
  streak: Streak | null;
  /** Another voter got no response, and waits for one probe of this member. */
  isAsked: boolean;
  /** Its last probe at this member was slow. */
  wasSlow: boolean;
  /** Monotonic milliseconds. */
  dueAtMs: number;
  /** `taken`: it waits for its turn, or runs. `gone`: the check or its target has changed, so its result is void. */
  state: "scheduled" | "taken" | "gone";
}

export class Schedule {
  readonly #byInstance = new Map<string, readonly Planned[]>();
  readonly #bySlot: (Planned | null)[] = [];
  readonly #freeSlots: number[] = [];
  readonly #due = new DueHeap(() => 0);
  /** The last one that the schedule has seen. */
  #revision = -1;
  readonly #member: string;
  readonly #onGone: (planned: Planned) => void;

  constructor(member: string, onGone: (planned: Planned) => void) {
    this.#member = member;
    this.#onGone = onGone;
  }

  get isEmpty(): boolean {
    return this.#byInstance.size === 0;
  }

  follow(events: readonly RegistryEvent[], registry: MachineView, nowMs: number): void {
    for (const event of events) {
      // After a gap, `catchUp` reads the whole registry.
      if (event.revision !== this.#revision + 1) return;
      this.#revision = event.revision;
      if (!isOfService(event)) continue;
      if (event.type === "put") this.#put(event.instance, nowMs, true);
      else if (event.type === "delete") {
        this.#keep(event, []);
        const removed = registry.removedServices.find(event);
        if (removed !== null) this.#putRemoved(removed.instance, nowMs);
      }
    }
  }

  /** Reads the registry if events are missing: at the start, and after a snapshot was installed. */
  catchUp(registry: MachineView, nowMs: number): void {
    if (registry.revision === this.#revision) return;
    this.#revision = registry.revision;
    for (const [planned] of this.#byInstance.values()) this.#keep(planned!.instance, []);
    for (const instance of registry.checkedInstances()) this.#put(instance, nowMs, false);
    for (const { instance } of registry.removedServices.all()) this.#putRemoved(instance, nowMs);
  }

  /** For a removed instance that will not return. No event says so. */
  forget(key: InstanceKey): void {
    this.#keep(key, []);
  }

  #putRemoved(instance: Instance, nowMs: number): void {
    this.#put({ ...instance, checks: instance.checks.filter(isOnlySilent) }, nowMs, false);
    for (const planned of this.#byInstance.get(keyText(instance)) ?? []) {
      planned.isRemoved = true;
      this.hurry(planned, nowMs + slowestIntervalMs);
    }
  }

  /** All checks, in an order of which every beginning is an even sample. */
  *scattered(seed: number): Generator<Planned> {
    const { length } = this.#bySlot;
    for (const slot of scattered(length)) {
      const planned = this.#bySlot[(slot + seed) % length];
      if (planned) yield planned;
    }
  }

  /** The caller gives it back with `plan`. */
  takeDue(nowMs: number): Planned | null {
    const planned = this.#bySlot[this.#due.first()] ?? null;
    if (planned === null || planned.dueAtMs > nowMs) return null;
    this.#due.delete(planned.slot);
    planned.state = "taken";
    return planned;
  }

  plan(planned: Planned, dueAtMs: number): void {
    if (planned.state === "gone") return;
    planned.state = "scheduled";
    planned.dueAtMs = dueAtMs;
    this.#due.set(planned.slot, dueAtMs);
  }

  /** Makes it due earlier, unless it is being probed. */
  hurry(planned: Planned, dueAtMs: number): void {
    if (planned.state === "scheduled" && dueAtMs < planned.dueAtMs) this.plan(planned, dueAtMs);
  }

  /** `isNew`: the instance has just changed, so that a new check of it is due at once. */
  #put(instance: Instance, nowMs: number, isNew: boolean): void {
    if (instance.checks.length === 0 && this.isEmpty) return;
    const before = this.#byInstance.get(keyText(instance)) ?? [];
    const probed = instance.checks.filter((check): check is Planned["check"] => isProbe(check.definition));
    const kept = probed.map((check) => {
      const known = before.find((planned) => isSameProbe(planned, instance, check));
      if (known === undefined) return this.#add(instance, check, nowMs, isNew);
      const { silentFor, since } = known.check.result;
      const hasNewSilence = check.result.silentFor.some((id) => !silentFor.includes(id));
      if (hasNewSilence && !check.result.silentFor.includes(this.#member)) {
        known.isAsked = true;
        this.hurry(known, nowMs);
      }
      if (hasNewSilence && check.result.silentFor.includes(this.#member) && !isFailing(check))
        this.hurry(known, nowMs + heldIntervalMsMax);
      // A recovery, or a registration, ends the longer interval of a failing check.
      if (isFailing(known.check) && check.result.since !== since)
        this.hurry(known, nextTurnMs(known.hash, check.definition.intervalMs, nowMs));
      return Object.assign(known, { instance, check });
    });
    this.#keep(instance, kept);
  }

  #add(instance: Instance, check: Planned["check"], nowMs: number, isNew: boolean): Planned {
    const slot = this.#freeSlots.pop() ?? this.#bySlot.length;
    const hash = hashOf(instance, check.definition.id);
    const planned: Planned = {
      slot,
      hash,
      instance,
      check,
      isRemoved: false,
      streak: null,
      isAsked: false,
      wasSlow: false,
      dueAtMs: 0,
      state: "taken",
    };
    this.#bySlot[slot] = planned;
    const isUrgent = isNew || check.result.member === null;
    this.plan(planned, isUrgent ? nowMs : nextTurnMs(hash, check.definition.intervalMs, nowMs));
    return planned;
  }

  #keep(key: InstanceKey, kept: readonly Planned[]): void {
    const name = keyText(key);
    for (const planned of this.#byInstance.get(name) ?? []) {
      if (kept.includes(planned)) continue;
      planned.state = "gone";
      this.#due.delete(planned.slot);
      this.#bySlot[planned.slot] = null;
      this.#freeSlots.push(planned.slot);
      this.#onGone(planned);
    }
    if (kept.length === 0) this.#byInstance.delete(name);
    else this.#byInstance.set(name, kept);
  }
}

/** Each check has a fixed place within its interval, so that checks that were registered together spread out. */
export function nextTurnMs(hash: number, intervalMs: number, nowMs: number): number {
  return nowMs + intervalMs - ((nowMs + hash) % intervalMs);
}

function isSameProbe(
  { instance: before, check }: Planned,
  instance: Instance,
  { definition }: Check,
): boolean {
  return (
    check.definition === definition &&
    before.incarnation === instance.incarnation &&
    before.declared.host === instance.declared.host &&
    before.declared.port === instance.declared.port
  );
}
