/** One service of one protocol, as its two consumers see it. */

import type { Bound, Death } from "./bounds.ts";
import { Caller, noCalls } from "./calls.ts";
import type { Deliver, Protocol, Service } from "./clients/protocol.ts";
import type { Losses } from "./losses.ts";
import { Stay, viewers, type Viewer } from "./stays.ts";

export class WatchedService {
  readonly protocol: Protocol;
  readonly calls = noCalls();
  readonly #losses: Losses;
  readonly #caller: Caller;
  readonly #living: string[] = [];
  readonly #lists: Record<Viewer, readonly string[]> = { members: [], consumer: [] };
  readonly #stays: { readonly address: string; readonly stay: Stay }[] = [];
  #hasHadProviders = false;

  constructor(protocol: Protocol, service: Service, losses: Losses) {
    this.protocol = protocol;
    this.#losses = losses;
    this.#caller = new Caller(service);
  }

  get stays(): readonly Stay[] {
    return this.#stays.map(({ stay }) => stay);
  }

  /** Returns the function that takes each list of this consumer. */
  viewer(viewer: Viewer): Deliver {
    const judge = this.#losses.consumer(this.#living);
    return (list) => {
      this.#lists[viewer] = list;
      judge(list);
      this.#look();
    };
  }

  isListed(address: string): boolean {
    return this.#lists.members.includes(address);
  }

  add(address: string): void {
    this.#living.push(address);
    this.#look();
  }

  /** The providers die together, so that none of them counts as a survivor of the others. */
  remove(addresses: readonly string[], death: Death, bound: Bound): void {
    for (const address of addresses) {
      this.#living.splice(this.#living.indexOf(address), 1);
      const dead = { protocol: this.protocol, death, serviceHeardAfterMs: Infinity, reusedAfterMs: Infinity };
      this.#stays.push({ address, stay: new Stay(dead, bound, performance.now()) });
    }
    this.#look();
  }

  /** Another provider is now listed with this address. */
  reused(address: string): void {
    for (const { stay } of this.#stays.filter((one) => one.address === address))
      stay.dead.reusedAfterMs = Math.min(stay.dead.reusedAfterMs, performance.now() - stay.diedAtMs);
  }

  /** A new service gets no calls until its consumer has found it. */
  async call(): Promise<void> {
    if (!this.#hasHadProviders) return;
    const result = await this.#caller.call(this.#lists.consumer);
    this.calls[result] += 1;
  }

  #look(): void {
    const nowMs = performance.now();
    this.#hasHadProviders ||= this.#lists.consumer.length > 0;
    const isHeard = this.#living.some((address) => this.isListed(address));
    for (const { address, stay } of this.#stays) {
      const hasReturned = this.#living.includes(address);
      for (const viewer of viewers)
        stay.see(viewer, !hasReturned && this.#lists[viewer].includes(address), nowMs);
      if (isHeard)
        stay.dead.serviceHeardAfterMs = Math.min(stay.dead.serviceHeardAfterMs, nowMs - stay.diedAtMs);
    }
  }
}
