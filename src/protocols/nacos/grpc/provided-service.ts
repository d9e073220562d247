/** The addresses that one gRPC connection provides in one service. Each request replaces all of them. */

import { hostAndPort } from "../../../base/lib/host-and-port.ts";
import type { Declaration, InstanceKey } from "../../../state/registry/model.ts";
import type { Departure } from "../../../serving/writes/presence.ts";
import type { Caller, Core } from "../../../serving/contract.ts";
import { ProvidedAddress } from "./provided-address.ts";
import { ProvidedAddresses } from "./provided-addresses.ts";

export class ProvidedService {
  readonly #all: ProvidedAddresses;
  readonly #place: Pick<InstanceKey, "namespace" | "service">;
  readonly #session: string;
  /** By instance id. */
  readonly addresses = new Map<string, ProvidedAddress>();
  /** Resolves after the last change, because changes must not overtake each other. */
  #done: Promise<unknown> = Promise.resolve();
  #pendingChanges = 0;

  constructor(core: Core, place: Pick<InstanceKey, "namespace" | "service">, session: string) {
    this.#all = core.shared(ProvidedAddresses);
    this.#place = place;
    this.#session = session;
  }

  /** The connection provides nothing here, and is not about to. */
  get isUnused(): boolean {
    return this.addresses.size === 0 && this.#pendingChanges === 0;
  }

  /** The new addresses are registered before the old ones are removed. */
  replace(caller: Caller, declared: readonly Declaration[]): Promise<void> {
    return this.#next(async () => {
      const wanted = new Map(declared.map((one) => [hostAndPort(one), one]));
      await all(caller, [...wanted], async ([id, one]) => {
        const address =
          this.addresses.get(id) ?? new ProvidedAddress(this.#all, { ...this.#place, id }, this.#session);
        await address.provide(caller, one);
        this.addresses.set(id, address);
      });
      await this.#withdraw(caller, (id) => !wanted.has(id), null);
    });
  }

  /** The client is gone. Resolves with the number of its addresses. */
  async leave(departure: Departure): Promise<number> {
    const { size } = this.addresses;
    await this.#next(() => this.#withdraw(this.#all.writer, () => true, departure));
    return size;
  }

  /** The connection has ended. Unless `leave` follows, the instances keep their leases. */
  abandon(): Promise<void> {
    return this.#next(async () => {
      for (const address of this.addresses.values()) address.abandon();
    });
  }

  #withdraw(caller: Caller, isOld: (id: string) => boolean, departure: Departure | null): Promise<void> {
    const old = [...this.addresses].filter(([id]) => isOld(id));
    return all(caller, old, async ([id, address]) => {
      await address.withdraw(caller, departure);
      this.addresses.delete(id);
    });
  }

  #next(change: () => Promise<void>): Promise<void> {
    this.#pendingChanges += 1;
    const done = this.#done.then(change).finally(() => (this.#pendingChanges -= 1));
    this.#done = done.catch(() => {});
    return done;
  }
}

/** About a millisecond of work. Without turns, 64 batches of 1,000 addresses hold the event loop for 0.9 s. */
const changesPerTurn = 20;

/** Waits for all, also if one fails. */
async function all<Item>(
  caller: Caller,
  items: readonly Item[],
  change: (item: Item) => Promise<void>,
): Promise<void> {
  const groups: Promise<PromiseSettledResult<void>[]>[] = [];
  for (let first = 0; first < items.length; first += changesPerTurn) {
    if (first > 0) await caller.resume("registration");
    groups.push(Promise.allSettled(items.slice(first, first + changesPerTurn).map(change)));
  }
  const results = (await Promise.all(groups)).flat();
  const failed = results.find(({ status }) => status === "rejected") as PromiseRejectedResult | undefined;
  if (failed !== undefined) throw failed.reason;
}
