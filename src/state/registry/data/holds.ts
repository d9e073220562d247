/** What the leaders and the operators have said about holds. `cluster/replica/expiry/` decides what follows from it. */

import { holdCauses } from "../../../base/lib/hold-causes.ts";
import type { FieldReader } from "../../../base/lib/message-pack.ts";
import { Recorded } from "../../common/records.ts";
import type { Span, Trouble } from "../commands.ts";

/** Part of the state machine: changing one takes a rule. */
const troubleLimits = { keptMs: 600_000, spans: 1_024 } as const;

export type TroubleSpan = Trouble & Span;

/** Only `state/legacy/` reads the last two fields. */
export interface StoredTrouble extends TroubleSpan {
  /** For how long the trouble was seen, without the calm times in between. */
  readonly lastedMs: number;
  /** By an operator. */
  readonly isEnded: boolean;
}

/** Rollcall waits for a sign of life, and acts at `dueAt` without one. */
export interface Wait {
  /** `heartbeat`: a TTL check. `removal`: a critical check that will remove its instance. */
  readonly kind: "lease" | "lock" | "heartbeat" | "connection" | "probe" | "removal";
  readonly heardAt: number;
  readonly dueAt: number;
  /** 0 if the client does not renew. */
  readonly ttlMs: number;
  /** The member that heard it last. */
  readonly member: string | null;
  /** The client is known to leave a failed member within its TTL. */
  readonly failsOver?: boolean;
}

/** The provider fell silent at some time between `heardAt` and `missedAt`. */
export interface Silence {
  readonly heardAt: number;
  /** By this time it would have shown a sign of life. */
  readonly missedAt: number;
  /** Its connection was closed, so both times are the same. */
  readonly isClosed: boolean;
  /** The silence of a check, whatever the lease does. */
  readonly isOfCheck: boolean;
  /** The member that heard it last. */
  readonly member: string | null;
  /** Infinity while it lasts. */
  readonly endedAt: number;
}

/** What a member remembers of one kind of sign of life. -1 is unknown. */
export interface Hearing {
  heardAt: number;
  /** The time between the last two signs. */
  pauseMs: number;
  /** The registration, or the end of `lastSilence`. */
  heardSince: number;
  lastSilence: Silence | null;
}

/** What a provider is worth as evidence for others. */
export interface PeerFacts {
  readonly host: string;
  /** Each agent counts as a service of its own. */
  readonly service: string;
  /** Of what its silence tells. */
  readonly speaksFor: "nothing" | "itself" | "machine";
  /** False if its registration is the only sign of life that it ever gave. */
  readonly hasRenewed: boolean;
  /** Whether it lives by a connection, whose end a member reports. */
  readonly isConnection: boolean;
}

/** A provider that was silent when it left, or just before. It keeps no instance, which may be large. */
export interface Departure extends PeerFacts {
  readonly namespace: string;
  /** It ends when the provider returned, or else when it left. */
  readonly silence: Silence;
  readonly hadReturned: boolean;
}

export interface HoldInEffect extends Omit<TroubleSpan, "lastAt"> {
  /** How many overdue instances it keeps. */
  readonly instances: number;
  /** When the last of them leaves, and when at the latest if the trouble goes on. */
  readonly until: number;
  readonly latestEnd: number;
}

export class Holds extends Recorded {
  override readonly recordKey = "holds";
  isOn = true;
  /** When an operator last ended the holds; -1 for never. */
  endedAt = -1;
  all: readonly StoredTrouble[] = [];

  note(span: TroubleSpan, now: number): void {
    const recent = this.all.filter(({ lastAt }) => now - lastAt < troubleLimits.keptMs);
    this.all = withSpan(recent, { ...span, lastedMs: 0, isEnded: false }).slice(-troubleLimits.spans);
  }

  end(now: number): void {
    this.endedAt = now;
    this.all = this.all.map((trouble) => ({ ...trouble, isEnded: true }));
  }

  override recordValue(): readonly unknown[] {
    const all = this.all.map((trouble) => [
      trouble.cause,
      trouble.member,
      trouble.since,
      trouble.lastAt,
      trouble.lastedMs,
      trouble.isEnded,
      ...(trouble.namespace === null ? [] : [trouble.namespace]),
    ]);
    return [this.isOn, this.endedAt, all];
  }

  read(fields: FieldReader): void {
    this.isOn = fields.boolean();
    this.endedAt = fields.integer();
    this.all = fields.list("holds", (item) =>
      item.nested("hold", (trouble) => ({
        ...readTrouble(trouble),
        since: trouble.integer(),
        lastAt: trouble.integer(),
        lastedMs: trouble.integer(),
        isEnded: trouble.boolean(),
        namespace: trouble.hasMore() ? trouble.text() : null,
      })),
    );
  }
}

/** Joins the span with those of the same trouble that it touches. */
export function withSpan<Of extends TroubleSpan>(spans: readonly Of[], added: Of): readonly Of[] {
  const touched = spans.filter(
    (one) => isSameTrouble(one, added) && one.since <= added.lastAt && added.since <= one.lastAt,
  );
  const since = Math.min(added.since, ...touched.map((one) => one.since));
  const lastAt = Math.max(added.lastAt, ...touched.map((one) => one.lastAt));
  return [...spans.filter((one) => !touched.includes(one)), { ...added, since, lastAt }];
}

export function isSameTrouble(left: TroubleSpan, right: TroubleSpan): boolean {
  return left.cause === right.cause && left.member === right.member && left.namespace === right.namespace;
}

export function readTrouble(fields: FieldReader): Trouble {
  return { cause: fields.oneOf(holdCauses), member: fields.textOrNull() };
}
