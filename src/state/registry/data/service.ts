/**
 * One service: its instances and their counts, its settings, its history, and its window of mass-expiry
 * protection.
 */

import { assert } from "../../../base/lib/assert.ts";
import type { FieldReader } from "../../../base/lib/message-pack.ts";
import type { HistoryEntry } from "./history.ts";
import { readSettings, settingsFields } from "../codec.ts";
import {
  disconnectReason,
  statusOf,
  defaultServiceSettings,
  type Declaration,
  type Instance,
  type ServiceSettings,
} from "../model.ts";
import { noInstances } from "../../../base/lib/instance-counts.ts";
import { joinNames } from "../../../base/lib/names.ts";
import { isHeld, isSuspect } from "../status.ts";
import { Recorded } from "../../common/records.ts";
import type { Usage } from "../../common/usage.ts";
import { addressOf } from "../silence.ts";
import { InstanceIndex } from "./instance-index.ts";
import type { Registration } from "./registration.ts";
import type { DepartedInstance, ServiceSummary } from "../view.ts";
import { bytesOfInstance, bytesOfService, bytesOfSettings, overrideBytes } from "../size.ts";
import { SortedByName } from "../../../base/lib/sorted-by-name.ts";

/** The period in which expiries are counted together. The first expiry after its end opens the next one. */
export interface ProtectionWindow {
  /** Cluster time. */
  readonly startedAt: number;
  /** How many instances the service had then. */
  readonly base: number;
  /** How many of them have expired since. */
  readonly removed: number;
  /** The service's `aliveCount` then. Null if the window was opened before version 8 of the commands. */
  readonly alive: number | null;
}

export class Service extends Recorded {
  readonly namespace: string;
  readonly name: string;
  /** The revision of its last visible change. */
  revision = 0;
  /** Cluster time since when it has no instance; null while it has one. */
  emptySince: number | null = null;
  /** Null for the defaults. Only `changeSettings` changes them. */
  settings: ServiceSettings | null = null;
  /** The token that it counts for while it has settings or is empty: it has set them, or had the last instance. */
  owner: string | null = null;
  window: ProtectionWindow | null = null;
  /** Instances that mass-expiry protection began to keep before the rule `leaderDecides`. */
  protectedCount = 0;
  /**
   * Its history does not go behind this revision. It is the revision of its first change, or the one after the last
   * line that the budget has dropped. 0 for services from before version 5 of the commands.
   */
  firstRevision = 0;
  /** Oldest first; only `HistoryBudget` changes it. */
  readonly history: HistoryEntry[] = [];
  /** Its place in `HistoryBudget`, while it has a history. It differs between members. */
  historySlot = 0;
  readonly #registrations = new Map<string, Registration>();
  readonly #instances = new SortedByName(idOf);
  /** Built when it is first needed, which for most services is never. */
  #byAddress: InstanceIndex | null = null;
  /** Instances with checks or health rules. */
  checkedCount = 0;
  /** Instances that have no critical check, and are not kept as down after their lease. */
  aliveCount = 0;
  /** Instances with an override or a drain. */
  decidedCount = 0;
  /** Instances that are held. */
  #heldCount = 0;
  readonly #counts = noInstances();
  /** The size of its instances, as `bytesOfInstance` counts them. */
  bytes = 0;
  readonly #usage: Usage;

  constructor(namespace: string, name: string, usage: Usage) {
    super();
    this.#usage = usage;
    this.namespace = namespace;
    this.name = name;
  }

  get isProtected(): boolean {
    return this.protectedCount > 0 || this.#heldCount > 0;
  }

  get instanceCount(): number {
    return this.#registrations.size;
  }

  get effectiveSettings(): ServiceSettings {
    return this.settings ?? defaultServiceSettings;
  }

  find(id: string): Registration | null {
    return this.#registrations.get(id) ?? null;
  }

  add(registration: Registration): void {
    this.#registrations.set(registration.instance.id, registration);
    this.#instances.set(registration.instance.id, registration.instance);
    this.#byAddress?.add(registration);
    this.#count(registration, 1);
  }

  remove(registration: Registration): void {
    assert(
      this.find(registration.instance.id) === registration,
      "a service removes only its own registration",
    );
    this.#registrations.delete(registration.instance.id);
    this.#instances.set(registration.instance.id, null);
    this.#byAddress?.delete(registration);
    this.#count(registration, -1);
    assert(this.instanceCount > 0 || this.#hasNoCounts, "a service without instances counts none");
  }

  get #hasNoCounts(): boolean {
    const { bytes, checkedCount, aliveCount, decidedCount } = this;
    const counts = [
      bytes,
      checkedCount,
      aliveCount,
      decidedCount,
      this.#heldCount,
      ...Object.values(this.#counts),
    ];
    return counts.every((count) => count === 0);
  }

  /** Replaces the instance of a registration. */
  replace(registration: Registration, instance: Instance): void {
    assert(this.find(instance.id) === registration, "an instance is replaced by one with the same id");
    this.#count(registration, -1);
    this.#byAddress?.delete(registration);
    registration.instance = instance;
    this.#byAddress?.add(registration);
    this.#instances.set(instance.id, instance);
    this.#count(registration, 1);
  }

  /** Settings keep a service for ever, so they count with all of it. */
  get settingsBytes(): number {
    return this.settings === null ? 0 : bytesOfService(this) + bytesOfSettings(this.settings);
  }

  changeSettings(settings: ServiceSettings | null, owner: string | null): void {
    this.#countSettings(-1);
    this.settings = settings;
    this.owner = owner;
    this.#countSettings(1);
  }

  #countSettings(sign: 1 | -1): void {
    if (this.settings !== null)
      this.#usage.add({ namespace: null, token: this.owner }, 0, sign * this.settingsBytes);
  }

  /** The caller writes the record of the registration. */
  changeOwner(
    registration: Registration,
    owner: string | null,
    overrideOwner = registration.overrideOwner,
  ): void {
    if (owner === registration.owner && overrideOwner === registration.overrideOwner) return;
    this.#count(registration, -1);
    registration.owner = owner;
    registration.overrideOwner = overrideOwner;
    this.#count(registration, 1);
  }

  /** In an order that differs between members. */
  registrations(): Iterable<Registration> {
    return this.#registrations.values();
  }

  /** Those with this host and port, in no order. An instance without a port shares its address with none. */
  at(address: Pick<Declaration, "host" | "port">): readonly Registration[] {
    if (this.#byAddress === null) {
      this.#byAddress = new InstanceIndex(({ declared }) =>
        declared.port === 0 ? null : addressOf(declared),
      );
      for (const registration of this.registrations()) this.#byAddress.add(registration);
    }
    return this.#byAddress.on(addressOf(address));
  }

  /** Sorted by id. Later changes leave this array as it is. */
  instances(): readonly Instance[] {
    return this.#instances.items;
  }

  summary(): ServiceSummary {
    const lastInstance = this.instanceCount === 0 ? this.#lastDeparture() : null;
    return {
      namespace: this.namespace,
      name: this.name,
      revision: this.revision,
      instances: { ...this.#counts },
      protected: this.isProtected,
      ...(lastInstance !== null && { lastInstance }),
    };
  }

  #lastDeparture(): DepartedInstance | null {
    for (let i = this.history.length - 1; i >= 0; i -= 1) {
      const { id, type, at, reason } = this.history[i]!.line;
      if (id !== null && (type === "expired" || type === "deregistered"))
        return { id, reason: type, at, ...(reason === disconnectReason && { disconnected: true }) };
    }
    return null;
  }

  #count({ instance, owner, overrideOwner }: Registration, difference: 1 | -1): void {
    const bytes = difference * bytesOfInstance(instance);
    this.bytes += bytes;
    this.#usage.add({ namespace: this.namespace, token: owner }, difference, bytes);
    if (overrideOwner !== null && instance.override !== null)
      this.#usage.add(
        { namespace: null, token: overrideOwner },
        0,
        difference * overrideBytes(instance.override),
      );
    const status = statusOf(instance);
    this.#counts.total += difference;
    this.#counts[status] += difference;
    if (isSuspect(instance)) this.#counts.suspect += difference;
    if (instance.override?.status === "down") this.#counts.outOfService += difference;
    if (instance.override !== null || instance.drain !== null) this.decidedCount += difference;
    if (isHeld(instance)) this.#heldCount += difference;
    if (hasChecks(instance)) this.checkedCount += difference;
    if (!instance.lapsed && !hasCriticalCheck(instance)) this.aliveCount += difference;
  }

  override get recordKey(): string {
    return joinNames("service", this.namespace, this.name);
  }

  override recordValue(): readonly unknown[] {
    const window = this.window;
    return [
      this.revision,
      this.emptySince,
      this.settings === null ? null : settingsFields(this.settings),
      window === null ? null : windowFields(window),
      ...(this.firstRevision === 0 && this.owner === null ? [] : [this.firstRevision]),
      ...(this.owner === null ? [] : [this.owner]),
    ];
  }

  /** At load. */
  read(fields: FieldReader): void {
    this.revision = fields.integer();
    this.emptySince = fields.integerOrNull();
    const settings = fields.nestedOrNull("settings", readSettings);
    this.window = fields.nestedOrNull("window", readWindow);
    this.firstRevision = fields.hasMore() ? fields.integer() : 0;
    this.changeSettings(settings, fields.hasMore() ? this.#usage.sharedName(fields.text()) : null);
  }
}

function idOf({ id }: Instance): string {
  return id;
}

export function hasChecks({ health, checks }: Instance): boolean {
  return health !== null || checks.length > 0;
}

export function hasCriticalCheck({ checks }: Instance): boolean {
  return checks.some(({ result }) => result.status === "critical");
}

function windowFields({ startedAt, base, removed, alive }: ProtectionWindow): readonly number[] {
  return alive === null ? [startedAt, base, removed] : [startedAt, base, removed, alive];
}

function readWindow(fields: FieldReader): ProtectionWindow {
  const counted = { startedAt: fields.integer(), base: fields.integer(), removed: fields.integer() };
  return { ...counted, alive: fields.hasMore() ? fields.integer() : null };
}
