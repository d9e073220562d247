/** What the machine has, what the members are known to have, and the requests that remove the difference. No I/O. */

import { changesMax, type Inventory } from "../../base/lib/agent-protocol.ts";
import type { LocalCheck, LocalSnapshot } from "../local/contract.ts";

/** A service with its checks, or a check of the node. */
interface Named {
  readonly kind: "service" | "check";
  readonly id: string;
}

export interface Registration extends Named {
  readonly token: string;
  readonly body: object;
  readonly checks: readonly LocalCheck[];
  /** Everything but the results, as text. */
  readonly definition: string;
}

interface Listed extends Named {
  /** Null if it is not known. */
  definition: string | null;
  /** Null for a check. */
  incarnation: number | null;
  /** By the id of the check. Null if it is not known. */
  readonly results: Map<string, LocalCheck | null>;
}

/** Until `done` is called, the ledger counts the outcome of the request as unknown. */
interface Changes {
  readonly body: object;
  done(): void;
}

export class Ledger {
  #wanted = new Map<string, Registration>();
  #listed = new Map<string, Listed>();
  /** A refused definition waits for the next inventory. */
  readonly #refused = new Map<string, { readonly definition: string; isDue: boolean }>();

  get refusedCount(): number {
    return this.#refused.size;
  }

  want(snapshot: LocalSnapshot): void {
    this.#wanted = byKey(registrationsOf(snapshot));
    for (const [key, { definition }] of this.#refused)
      if (this.#wanted.get(key)?.definition !== definition) this.#refused.delete(key);
  }

  /** Keeps only the knowledge that the inventory confirms. */
  compareWith({ Services, Checks }: Inventory): void {
    const confirmed = (named: Named, incarnation: number | null, statuses: Inventory["Checks"]): Listed => {
      const before = this.#listed.get(keyOf(named));
      const results = statuses.map(([id, status]) => {
        const sent = before?.results.get(id);
        return [id, sent?.status === status ? sent : null] as const;
      });
      const definition = before?.incarnation === incarnation ? before.definition : null;
      return { ...named, definition, incarnation, results: new Map(results) };
    };
    this.#listed = byKey([
      ...Services.map((one) => confirmed({ kind: "service", id: one.ID }, one.Incarnation, one.Checks)),
      ...Checks.map((one) => confirmed({ kind: "check", id: one[0] }, null, [one])),
    ]);
    for (const refusal of this.#refused.values()) refusal.isDue = true;
  }

  /** New results of the checks that the members have; null if there are none. */
  nextResults(): Changes | null {
    const news = [...this.#listed]
      .flatMap(([key, { results }]) =>
        (this.#wanted.get(key)?.checks ?? [])
          .filter((check) => results.has(check.id) && !isSameResult(check, results.get(check.id)))
          .map((check) => ({ check, results })),
      )
      .slice(0, changesMax);
    if (news.length === 0) return null;
    for (const { check, results } of news) results.set(check.id, null);
    return {
      body: { Results: news.map(({ check }) => ({ ...resultJson(check), ServiceID: check.serviceId })) },
      done: () => news.forEach(({ check, results }) => results.set(check.id, check)),
    };
  }

  nextRemovals(): Changes | null {
    const gone = [...this.#listed.values()]
      .filter((one) => !this.#wanted.has(keyOf(one)))
      .slice(0, changesMax);
    if (gone.length === 0) return null;
    for (const one of gone) one.definition = null;
    const ids = (kind: Named["kind"]): string[] =>
      gone.filter((one) => one.kind === kind).map(({ id }) => id);
    return {
      body: { RemovedServices: ids("service"), RemovedChecks: ids("check") },
      done: () => gone.forEach((one) => this.#listed.delete(keyOf(one))),
    };
  }

  /** Its outcome counts as unknown until `registered` is called. */
  nextRegistration(): Registration | null {
    for (const [key, wanted] of this.#wanted) {
      const listed = this.#listed.get(key);
      if (listed?.definition === wanted.definition || this.#refused.get(key)?.isDue === false) continue;
      const results = listed?.results ?? new Map();
      this.#listed.set(key, {
        kind: wanted.kind,
        id: wanted.id,
        definition: null,
        incarnation: null,
        results,
      });
      return wanted;
    }
    return null;
  }

  registered({ kind, id, definition, checks }: Registration, incarnation: number): void {
    const key = keyOf({ kind, id });
    const results = new Map(checks.map((check) => [check.id, check]));
    this.#listed.set(key, {
      kind,
      id,
      definition,
      incarnation: kind === "check" ? null : incarnation,
      results,
    });
    this.#refused.delete(key);
  }

  /** Returns whether it is the first refusal of this definition. */
  refused(registration: Registration): boolean {
    const isFirst = !this.#refused.has(keyOf(registration));
    this.#refused.set(keyOf(registration), { definition: registration.definition, isDue: false });
    return isFirst;
  }
}

/** The checks of the node come first, so that no service is up on a failing node. */
function registrationsOf(snapshot: LocalSnapshot): Registration[] {
  const byService = Map.groupBy(snapshot.checks, ({ serviceId }) => serviceId);
  const ofNode = (byService.get("") ?? []).map((check): Registration => {
    const { id, token } = check;
    const definition = JSON.stringify([token, namesJson(check)]);
    return { kind: "check", id, token, checks: [check], definition, body: checkJson(check) };
  });
  const services = snapshot.services.map(({ body: service, token, maintenance }): Registration => {
    const checks = byService.get(service.ID) ?? [];
    const Maintenance = maintenance?.reason;
    const definition = JSON.stringify([token, service, Maintenance, checks.map(namesJson)]);
    const body = { ...service, Maintenance, Checks: checks.map(checkJson) };
    return { kind: "service", id: service.ID, token, checks, definition, body };
  });
  return [...ofNode, ...services];
}

function checkJson(check: LocalCheck): object {
  return { ...namesJson(check), ...resultJson(check) };
}

function namesJson({ id, name, notes, type }: LocalCheck): object {
  return { CheckID: id, Name: name, Notes: notes, Type: type };
}

function resultJson({ id, status, output }: LocalCheck): object {
  return { CheckID: id, Status: status, Output: output };
}

function isSameResult(check: LocalCheck, sent: LocalCheck | null | undefined): boolean {
  return check.status === sent?.status && check.output === sent.output;
}

function keyOf({ kind, id }: Named): string {
  return `${kind} ${id}`;
}

function byKey<One extends Named>(all: readonly One[]): Map<string, One> {
  return new Map(all.map((one) => [keyOf(one), one]));
}
