/**
 * Which member of the cluster to ask next. A client stays with one, because its connections are warm and it
 * reads its own writes there. When that one fails, it is left alone for a while.
 */

import { backoffMs } from "../../base/lib/backoff.ts";
import type { Clock } from "../lib/clock.ts";

const restBounds = { firstMs: 500, maxMs: 8_000 };

const nobody: ReadonlySet<string> = new Set();

interface Member {
  readonly url: string;
  failures: number;
  /** Not asked before this time, unless all the others are resting longer. */
  restsUntil: number;
}

export class Members {
  readonly #members: readonly [Member, ...Member[]];
  readonly #clock: Clock;
  readonly #random: () => number;
  #current: Member;

  /** @param urls `http://HOST:PORT` or `https://...`; a path is kept as a prefix. At least one. */
  constructor(urls: readonly string[], clock: Clock, random: () => number) {
    const [first, ...others] = [...new Set(urls.map(withoutSlash))].map((url) => newMember(url));
    if (first === undefined) throw new TypeError("there must be at least one member");
    this.#members = [first, ...others];
    this.#clock = clock;
    this.#random = random;
    // Any member responds, so clients that all have the same list still spread over it.
    this.#current = this.#any(this.#members) ?? first;
  }

  get count(): number {
    return this.#members.length;
  }

  /** @param asked Members that the call waits for already: at least one is not among them. */
  pick(asked: { has(url: string): boolean } = nobody): string {
    const now = this.#clock.now();
    if (this.#current.restsUntil > now || asked.has(this.#current.url)) {
      const others = this.#members.filter(({ url }) => !asked.has(url));
      const rested = others.filter((member) => member.restsUntil <= now);
      this.#current = this.#any(rested) ?? soonest(others) ?? this.#current;
    }
    return this.#current.url;
  }

  failed(url: string): void {
    const member = this.#find(url);
    member.failures += 1;
    member.restsUntil = this.#clock.now() + backoffMs(member.failures, restBounds);
  }

  succeeded(url: string): void {
    const member = this.#find(url);
    member.failures = 0;
    member.restsUntil = Number.NEGATIVE_INFINITY;
  }

  #any(members: readonly Member[]): Member | undefined {
    return members[Math.floor(this.#random() * members.length)];
  }

  #find(url: string): Member {
    return this.#members.find((member) => member.url === url) ?? this.#members[0];
  }
}

/** The first of those that rest least. */
function soonest(members: readonly Member[]): Member | undefined {
  return members.toSorted((left, right) => left.restsUntil - right.restsUntil)[0];
}

function newMember(url: string): Member {
  return { url, failures: 0, restsUntil: Number.NEGATIVE_INFINITY };
}

function withoutSlash(url: string): string {
  return url.replace(/\/+$/, "");
}
