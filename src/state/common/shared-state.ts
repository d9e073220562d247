/**
 * The state that instances and keys share: one clock, one revision, one set of leases, and the records that make up
 * the state.
 */

import type { FieldReader } from "../../base/lib/message-pack.ts";
import type { Person } from "../../base/lib/person.ts";
import { Leases } from "./leases.ts";
import { ChangedRecords, Recorded } from "./records.ts";
import { isInForce } from "./versions.ts";
import { Usage } from "./usage.ts";
import { Quotas } from "./quotas.ts";

const recordVersion = 2;

/** More members than a cluster ever has. Renewals through later ones do not record the member. */
const membersMax = 65_535;

export class Counters extends Recorded {
  override readonly recordKey = "meta";
  /** The revision of the newest visible change. Never decreases. */
  revision = 0;
  /** The cluster time of the newest entry, milliseconds. Never decreases. */
  clusterTime = 0;
  /** The number of the newest presence connection. */
  connection = 0;
  /** The highest revision of a forgotten service. Unknown services report it. */
  forgottenRevision = 0;
  /** The version of the commands that is in force: every member knows it. */
  commandVersion = 1;
  /** The number of the newest result that was kept for repeated writes. */
  keptResultSequence = 0;
  /** How many leases of keys were ever granted. */
  keyLeases = 0;
  /** How many events the window for watches has. */
  events = 0;
  /** Members that brought renewals. A lease names one by its position, counted from 1. */
  members: string[] = [];

  override recordValue(): readonly unknown[] {
    return [
      recordVersion,
      this.revision,
      this.clusterTime,
      this.connection,
      this.forgottenRevision,
      this.keptResultSequence,
      [...this.members],
      // Members of the first release read this record until all of them are upgraded.
      ...(isInForce("versionStored", this) ? [this.commandVersion] : []),
      ...(isInForce("keys", this) ? [this.keyLeases] : []),
      ...(isInForce("oneRecordPerChange", this) ? [this.events] : []),
    ];
  }

  read(fields: FieldReader): void {
    const version = fields.integer();
    if (version !== recordVersion) {
      throw new Error(`the state snapshot has version ${version}, and this release reads ${recordVersion}`);
    }
    this.revision = fields.integer();
    this.clusterTime = fields.integer();
    this.connection = fields.integer();
    this.forgottenRevision = fields.integer();
    this.keptResultSequence = fields.integer();
    this.members = fields.list("members", (item) => item.text());
    this.commandVersion = fields.hasMore() ? fields.integer(2) : 1;
    this.keyLeases = fields.hasMore() ? fields.integer() : 0;
    this.events = fields.hasMore() ? fields.integer() : 0;
  }
}

export class SharedState {
  readonly changed = new ChangedRecords();
  readonly counters = new Counters();
  readonly leases = new Leases(this.changed);
  readonly usage = new Usage();
  readonly quotas = new Quotas(this.changed, this.usage);

  /** Set by the machine, which has them. */
  storedTokens: { named(name: string): object | null } = { named: () => null };

  /** Cluster time. */
  get now(): number {
    return this.counters.clusterTime;
  }

  nextRevision(): number {
    this.counters.revision += 1;
    return this.counters.revision;
  }

  /** The owner of the instances and keys that the sender stores. A rotation in the token file appends `-old`. */
  ownerFor({ by }: Pick<Sender, "by">): string | null {
    if (by === null || !isInForce("owners", this.counters)) return null;
    const isRotated =
      by.endsWith("-old") &&
      !(isInForce("storedTokensApart", this.counters) && this.storedTokens.named(by) !== null);
    return this.usage.sharedName(isRotated ? by.slice(0, -"-old".length) : by);
  }

  /** The number by which leases name a member. */
  memberNumber(member: string): number {
    const { members } = this.counters;
    const known = members.indexOf(member);
    if (known >= 0) return known + 1;
    if (members.length >= membersMax) return 0;
    members.push(member);
    return members.length;
  }

  memberName(number: number): string | null {
    return this.counters.members[number - 1] ?? null;
  }
}

/** How a request arrived, for the audit trail. */
export interface Origin {
  /** The name of the gateway, or `native`. */
  readonly protocol: string;
  /** The IP address of the client. */
  readonly address: string;
  /** Set if the client has shown a login. */
  readonly person?: Person | undefined;
}

/** The sender of a command. */
export interface Sender {
  /** The member that took the request. */
  readonly member: string;
  /** That member's wall clock, ms since 1970. Shown to people, never compared. */
  readonly at: number;
  /** The name of the access token, for the history; null without one. */
  readonly by: string | null;
  /** Where the request came from, if the command needs it. */
  readonly origin?: Pick<Origin, "address" | "person"> | undefined;
}
