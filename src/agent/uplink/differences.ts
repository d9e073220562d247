/** What the machine has, what the members are known to have, and the requests that remove the difference. No I/O. */

import { changesMax, type Inventory } from "../../base/lib/agent-protocol.ts";
import type { LocalCheck, LocalSnapshot, Subject } from "../local/contract.ts";
import {
  isSameAmendment,
  isSameRegistration,
  registrationsOf,
  resultJson,
  type Registration,
} from "./registrations.ts";
import type { Refusal } from "./requests.ts";

/** What the members have of one registration. */
interface Listed extends Subject {
  /** Null if it is not known. */
  readonly sent: Registration | null;
  /** If so, the members have only the maintenance and the checks of `sent`. */
  readonly isAmended: boolean;
  /** Null for a check. */
  readonly incarnation: number | null;
  /** By the id of the check. Null if it is not known. */
  readonly results: Map<string, LocalCheck | null>;
}

interface Refused {
  readonly registration: Registration;
  readonly refusal: Refusal;
  /** What to try next. After `nothing`, it waits for the next inventory. */
  next: "registration" | "amendment" | "nothing";
}

/** Until `done` is called, the outcome of the request counts as unknown. */
interface Changes {
  readonly body: object;
  done(): void;
}

/**
 * A registration, or after its refusal an amendment. An amendment needs no token of the service, so maintenance and
 * checks still reach a service whose token has ended. Until a method is called, the outcome counts as unknown.
 */
export interface Attempt {
  readonly registration: Registration;
  readonly isAmendment: boolean;
  done(incarnation: number): void;
  /** Returns whether it is the first refusal of this registration. */
  refused(refusal: Refusal): boolean;
}

export class Differences {
  #wanted = new Map<string, Registration>();
  /** Like `#wanted`, but without the change that waits for the members' consent. */
  #applied = this.#wanted;
  #listed = new Map<string, Listed>();
  readonly #refused = new Map<string, Refused>();

  get wanted(): Iterable<Registration> {
    return this.#wanted.values();
  }

  /** `snapshot` includes the proposed change, and `applied` does not. */
  want(snapshot: LocalSnapshot, applied: LocalSnapshot): void {
    this.#wanted = byKey(registrationsOf(snapshot));
    this.#applied = applied === snapshot ? this.#wanted : byKey(registrationsOf(applied));
    for (const [key, { registration }] of this.#refused)
      if (!isSameRegistration(registration, this.#wanted.get(key))) this.#refused.delete(key);
  }

  /** Keeps only the knowledge that the inventory confirms. */
  compareWith({ Services, Checks }: Inventory): void {
    const confirmed = (subject: Subject, incarnation: number | null, all: Inventory["Checks"]): Listed => {
      const before = this.#listed.get(keyOf(subject));
      const results = all.map(([id, status]) => {
        const sent = before?.results.get(id);
        return [id, sent?.status === status ? sent : null] as const;
      });
      const known = before?.incarnation === incarnation ? before : unknown(subject);
      return { ...known, incarnation, results: new Map(results) };
    };
    this.#listed = byKey([
      ...Services.map((one) => confirmed({ kind: "service", id: one.ID }, one.Incarnation, one.Checks)),
      ...Checks.map((one) => confirmed({ kind: "check", id: one[0] }, null, [one])),
    ]);
    for (const refused of this.#refused.values()) refused.next = "registration";
  }

  /** Why the members do not have this registration. */
  refusalOf(subject: Subject): Refusal | undefined {
    return this.#refused.get(keyOf(subject))?.refusal;
  }

  forgetRefusal(subject: Subject): void {
    this.#refused.delete(keyOf(subject));
  }

  /** Whether the members have the maintenance and the checks of this service. */
  isAmended(subject: Subject): boolean {
    const wanted = this.#wanted.get(keyOf(subject));
    return wanted !== undefined && isSameAmendment(wanted, this.#listed.get(keyOf(subject))?.sent);
  }

  /** New results of the checks that the members have; null if there are none. */
  nextResults(): Changes | null {
    const news: { check: LocalCheck; results: Listed["results"] }[] = [];
    for (const [key, { sent, results }] of this.#listed)
      for (const check of this.#checksToReport(key, sent))
        if (news.length < changesMax && results.has(check.id) && !isSameResult(check, results.get(check.id)))
          news.push({ check, results });
    if (news.length === 0) return null;
    for (const { check, results } of news) results.set(check.id, null);
    return {
      body: { Results: news.map(({ check }) => ({ ...resultJson(check), ServiceID: check.serviceId })) },
      done: () => news.forEach(({ check, results }) => results.set(check.id, check)),
    };
  }

  /** A proposal removes nothing before it is applied, because the members may refuse it. */
  nextRemovals(): Changes | null {
    const gone = [...this.#listed]
      .filter(([key]) => !this.#wanted.has(key) && !this.#applied.has(key))
      .slice(0, changesMax);
    if (gone.length === 0) return null;
    for (const [key, one] of gone) this.#listed.set(key, { ...one, sent: null });
    const ids = (kind: Subject["kind"]): string[] =>
      gone.filter(([, one]) => one.kind === kind).map(([, { id }]) => id);
    return {
      body: { RemovedServices: ids("service"), RemovedChecks: ids("check") },
      done: () => gone.forEach(([key]) => this.#listed.delete(key)),
    };
  }

  /** The first that has an attempt left. */
  nextSubject(): Subject | null {
    for (const [key, wanted] of this.#wanted) if (this.#nextFor(key) !== "nothing") return wanted;
    return null;
  }

  /** The first check of the node that has an attempt left. They come before all services. */
  nextNodeCheck(): Subject | null {
    for (const [key, wanted] of this.#wanted) {
      if (wanted.kind !== "check") break;
      if (this.#nextFor(key) !== "nothing") return wanted;
    }
    return null;
  }

  /** Null if the members have it, or have refused everything. */
  beginAttempt(subject: Subject): Attempt | null {
    const key = keyOf(subject);
    const next = this.#nextFor(key);
    if (next === "nothing") return null;
    const [registration, before] = [this.#wanted.get(key)!, this.#listed.get(key)];
    const isAmendment = next === "amendment";
    this.#listed.set(key, { ...unknown(subject), results: before?.results ?? new Map() });
    return {
      registration,
      isAmendment,
      done: (incarnation) => {
        this.#listed.set(key, {
          ...unknown(subject),
          sent: registration,
          isAmended: isAmendment,
          incarnation: subject.kind === "check" ? null : incarnation,
          results: new Map(registration.checks.map((check) => [check.id, check])),
        });
        if (!isAmendment) this.#refused.delete(key);
      },
      refused: (refusal) => {
        if (before === undefined) this.#listed.delete(key);
        else this.#listed.set(key, before);
        const earlier = this.#refused.get(key);
        if (isAmendment && earlier !== undefined) earlier.next = "nothing";
        else this.#refused.set(key, { registration, refusal, next: "amendment" });
        return earlier === undefined;
      },
    };
  }

  /** The members may refuse a proposed check. So the check that it replaces reports until they have the proposal. */
  #checksToReport(key: string, sent: Registration | null): readonly LocalCheck[] {
    const [wanted, applied] = [this.#wanted.get(key), this.#applied.get(key)];
    const isAccepted = wanted !== undefined && wanted !== applied && isSameRegistration(wanted, sent);
    return (isAccepted ? wanted : applied)?.checks ?? [];
  }

  #nextFor(key: string): Refused["next"] {
    const [wanted, listed] = [this.#wanted.get(key), this.#listed.get(key)];
    if (wanted === undefined || (!listed?.isAmended && isSameRegistration(wanted, listed?.sent)))
      return "nothing";
    const next = this.#refused.get(key)?.next ?? "registration";
    if (next !== "amendment") return next;
    return listed?.kind === "service" && !isSameAmendment(wanted, listed.sent) ? next : "nothing";
  }
}

function unknown({ kind, id }: Subject): Listed {
  return { kind, id, sent: null, isAmended: false, incarnation: null, results: new Map() };
}

function isSameResult(check: LocalCheck, sent: LocalCheck | null | undefined): boolean {
  return check.status === sent?.status && check.output === sent.output;
}

function keyOf({ kind, id }: Subject): string {
  return `${kind} ${id}`;
}

function byKey<One extends Subject>(all: readonly One[]): Map<string, One> {
  return new Map(all.map((one) => [keyOf(one), one]));
}
