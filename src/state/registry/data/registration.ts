/**
 * One registered instance, with the state that clients do not see: its lease, its connection and why it is suspect.
 */

import type { FieldReader } from "../../../base/lib/message-pack.ts";
import { joinNames } from "../../../base/lib/names.ts";
import { instanceFields, readInstance } from "../codec.ts";
import type { Hearing, Silence } from "./holds.ts";
import type { Instance, InstanceKey } from "../model.ts";
import { Recorded } from "../../common/records.ts";
import type { ServiceChange } from "./service-change.ts";

/** Why an instance is suspect. Its lease then ends when the instance expires, unless it is renewed before. */
export interface Suspicion {
  /**
   * `presence`: its connection broke. `protection`: it is overdue, and mass-expiry protection keeps it.
   * `down`: it is overdue, and its health rules keep it listed as `down`.
   * `disconnect`: its connection broke, and it is about to be deregistered. Consumers do not see this suspicion.
   */
  readonly cause: "presence" | "protection" | "down" | "disconnect";
  /** Cluster time of its last renewal. */
  readonly lastRenewal: number;
  /** Cluster time at which its connection broke. */
  readonly brokeAt?: number;
}

/** A cluster time that never comes. */
export const never = 2 ** 52;

/** In place of a member's number in `via`: a newer instance has this address, so no member expects a renewal. */
export const replacedByTwin = 0;

const noDeadlines: readonly number[] = [];

export class Registration extends Recorded implements Hearing {
  /** Never changed but replaced at every visible change, so that responses and events may keep the old one. */
  instance: Instance;
  /**
   * Its lease: which slot it has, the cluster time at which it ends, and the number of the member that
   * renewed it last.
   */
  readonly slot: number;
  /** Whether its record can hold `change`: from version 5 of the commands on. */
  readonly canStoreChange: boolean;
  dueAt = 0;
  via = 0;
  /** The number of its presence connection; 0 for none. */
  connection = 0;
  suspicion: Suspicion | null = null;
  /** Cluster times, one for each check of the instance. `apply/checks.ts` says what they mean. */
  checkDeadlines = noDeadlines;
  /** The name of the token that registered it. */
  owner: string | null = null;
  /** The name of the token that set its override. */
  overrideOwner: string | null = null;
  /**
   * The change that made the instance what it is; null once events and history have dropped it. The stored record keeps
   * it until it is written anew.
   */
  change: ServiceChange | null = null;
  /**
   * The load in its last renewal, 0 to 100; null for unknown. Only for responses to clients: it is in no record and in
   * no hash, because no command may depend on it. After a restart it is unknown until the next renewal.
   */
  loadPercent: number | null = null;
  /** These five are in no record either. `hearing.ts` explains them. */
  heardAt = -1;
  heardSince = -1;
  pauseMs = 0;
  lastSilence: Silence | null = null;
  checkHearing: Hearing | null = null;

  constructor(instance: Instance, slot: number, canStoreChange: boolean) {
    super();
    this.instance = instance;
    this.slot = slot;
    this.canStoreChange = canStoreChange;
  }

  get incarnation(): number {
    return this.instance.incarnation;
  }

  /** Of its lease and its checks. */
  get firstDeadline(): number {
    return Math.min(this.dueAt, ...this.checkDeadlines);
  }

  get isProtected(): boolean {
    return this.suspicion?.cause === "protection";
  }

  /** Older releases cannot read the change. `registration` sorts after `meta`, so they ask for an upgrade first. */
  override get recordKey(): string {
    return `${this.canStoreChange ? "registration" : "instance"}/${keyText(this.instance)}`;
  }

  override recordValue(): readonly unknown[] {
    const { slot, connection, change, owner, overrideOwner } = this;
    const suspicion = this.suspicion && suspicionFields(this.suspicion);
    const instance = instanceFields(this.instance);
    const fields = [slot, connection, suspicion, instance];
    const all = this.instance.checks.length === 0 ? fields : [...fields, this.checkDeadlines];
    if (overrideOwner !== null) return [...all, change?.fieldsInInstance() ?? null, owner, overrideOwner];
    if (owner !== null) return [...all, change?.fieldsInInstance() ?? null, owner];
    return change === null ? all : [...all, change.fieldsInInstance()];
  }

  static read(key: InstanceKey, canStoreChange: boolean, fields: FieldReader): Registration {
    const slot = fields.integer();
    const connection = fields.integer();
    const suspicion = fields.nestedOrNull("suspicion", readSuspicion);
    const registration = new Registration(
      fields.nested("instance", (inner) => readInstance(key, inner)),
      slot,
      canStoreChange,
    );
    registration.connection = connection;
    registration.suspicion = suspicion;
    if (registration.instance.checks.length > 0)
      registration.checkDeadlines = fields.list("deadlines", (item) => item.integer());
    return registration;
  }
}

function suspicionFields({ cause, lastRenewal, brokeAt }: Suspicion): readonly unknown[] {
  return brokeAt === undefined ? [cause, lastRenewal] : [cause, lastRenewal, brokeAt];
}

function readSuspicion(fields: FieldReader): Suspicion {
  return {
    cause: fields.oneOf(["presence", "protection", "down", "disconnect"]),
    lastRenewal: fields.integer(),
    ...(fields.hasMore() && { brokeAt: fields.integer() }),
  };
}

export function keyText({ namespace, service, id }: InstanceKey): string {
  return joinNames(namespace, service, id);
}
