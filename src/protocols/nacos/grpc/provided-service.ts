/** The addresses that one gRPC connection provides in one service. Each request replaces all of them. */

import { RollcallError } from "../../../base/lib/errors.ts";
import { hostAndPort } from "../../../base/lib/host-and-port.ts";
import type { Declaration, InstanceKey } from "../../../state/registry/model.ts";
import type { Departure } from "../../../serving/writes/presence.ts";
import type { Caller, Core } from "../../../serving/contract.ts";
import { ProvidedAddress } from "./provided-address.ts";
import { ProvidedAddresses } from "./provided-addresses.ts";

/** Made once, because a batch may throw it for thousands of addresses. */
const ended = new RollcallError("unavailable", "The connection has ended.");

export class ProvidedService {
  readonly #all: ProvidedAddresses;
  readonly #place: Pick<InstanceKey, "namespace" | "service">;
  readonly #session: string;
  /** By instance id. */
  readonly addresses = new Map<string, ProvidedAddress>();
  /** Resolves after the last change, because changes must not overtake each other. */
  #done: Promise<unknown> = Promise.resolve();
  #pendingChanges = 0;
  #hasEnded = false;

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
      await changeAll(caller.core, [...wanted], async ([id, one]) => {
        // The client is dead, or has moved. The rest of its batch would undo what it writes at another member.
        if (this.#hasEnded) throw ended;
        const address =
          this.addresses.get(id) ?? new ProvidedAddress(this.#all, { ...this.#place, id }, this.#session);
        await address.provide(caller, one);
        this.addresses.set(id, address);
      });
      await this.#withdraw(caller, (id) => !wanted.has(id), null);
    });
  }

  /** The client is gone. Resolves with the number of its addresses. */
  leave(departure: Departure): Promise<number> {
    return this.#next(async () => {
      const { size } = this.addresses;
      await this.#withdraw(this.#all.writer, () => true, departure);
      return size;
    });
  }

  /** The connection has ended. Unless `leave` follows, the instances keep their leases. */
  abandon(): Promise<void> {
    this.#hasEnded = true;
    return this.#next(async () => {
      for (const address of this.addresses.values()) address.abandon();
    });
  }

  async #withdraw(
    caller: Caller,
    isOld: (id: string) => boolean,
    departure: Departure | null,
  ): Promise<void> {
    const old = [...this.addresses].filter(([id]) => isOld(id));
    await changeAll(caller.core, old, async ([id, address]) => {
      await address.withdraw(caller, departure);
      this.addresses.delete(id);
    });
  }

  #next<Result>(change: () => Promise<Result>): Promise<Result> {
    this.#pendingChanges += 1;
    const done = this.#done.then(change).finally(() => (this.#pendingChanges -= 1));
    this.#done = done.catch(() => {});
    return done;
  }
}

/** About a millisecond of work. Without turns, 64 batches of 1,000 addresses hold the event loop for 0.9 s. */
const changesPerTurn = 20;

/** Begins the changes in several turns. Waits for all, also if one fails. */
export async function changeAll<Item, Result>(
  { overload }: Core,
  items: readonly Item[],
  change: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const parts: Promise<PromiseSettledResult<Result>[]>[] = [];
  for (let first = 0; first < items.length; first += changesPerTurn) {
    if (first > 0) await overload.nextPart();
    parts.push(Promise.allSettled(items.slice(first, first + changesPerTurn).map(change)));
  }
  return (await Promise.all(parts)).flat().map((result) => {
    if (result.status === "rejected") throw result.reason;
    return result.value;
  });
}
