/**
 * Looks up the host names that clients have given in checks and instances. Each lookup takes one of libuv's
 * threads until the DNS server responds, and cannot be cancelled. So they wait here, and not in libuv's own queue,
 * where the names of the other members would wait behind them.
 */

import type { LookupAddress } from "node:dns";
import { lookup } from "node:dns/promises";

type Addresses = readonly LookupAddress[];

/** A lookup that has not begun within this time fails. That bounds the queue of a zone whose server hangs. */
export const lookupWaitMsMax = 30_000;

/** The root, `com`, `example.com` and so on. It exists while a name in or below it waits or is looked up. */
class Zone {
  /** The lookups under way, with those of the zones below. */
  open = 0;
  /** The next one first. */
  readonly below = new Map<string, Zone>();
  /** The names directly in it, each as the function that begins its lookup. */
  readonly waiting = new Set<() => void>();
}

/**
 * An open lookup counts once against each zone that it is in, and a name may begin while its zones count fewer than
 * `threads` together. So a zone at any depth gets only a part of the threads of the zone above it: if its server
 * hangs, its neighbours still get theirs.
 */
export class HostLookups {
  readonly #threads: number;
  readonly #ask: (host: string) => Promise<Addresses>;
  readonly #root = new Zone();
  readonly #asked = new Map<string, Promise<Addresses>>();

  constructor(threads: number, ask: (host: string) => Promise<Addresses>) {
    this.#threads = threads;
    this.#ask = ask;
  }

  /** IPv4 first. Rejects with the error of `dns.lookup`, or with EAI_AGAIN after `lookupWaitMsMax` in the queue. */
  addressesOf(host: string): Promise<Addresses> {
    const asked = this.#asked.getOrInsertComputed(host, () =>
      this.#lookUp(host).finally(() => this.#asked.delete(host)),
    );
    return asked;
  }

  /**
   * For a part that asks for hundreds of names at once. They wait in a queue of their own, because a health check that
   * waited behind them would time out.
   */
  inBulk(): HostLookups {
    return new HostLookups(this.#threads, (host) => this.addressesOf(host));
  }

  #lookUp(host: string): Promise<Addresses> {
    const { promise, resolve, reject } = Promise.withResolvers<Addresses>();
    const labels = host.toLowerCase().split(".").filter(Boolean).slice(1).reverse();
    const zones = [this.#root];
    for (const label of labels) zones.push(zones.at(-1)!.below.getOrInsertComputed(label, () => new Zone()));
    const { waiting } = zones.at(-1)!;
    const end = (): void => {
      for (let depth = labels.length; depth > 0; depth -= 1)
        if (isUnused(zones[depth]!)) zones[depth - 1]!.below.delete(labels[depth - 1]!);
      this.#beginNext();
    };
    const begin = (): void => {
      clearTimeout(timer);
      waiting.delete(begin);
      for (const zone of zones) zone.open += 1;
      // `lookup` throws at once for a name with a NUL.
      void new Promise<Addresses>((found) => found(this.#ask(host))).then(resolve, reject).finally(() => {
        for (const zone of zones) zone.open -= 1;
        end();
      });
    };
    const timer = setTimeout(() => {
      waiting.delete(begin);
      reject(Object.assign(new Error(`the lookup of ${host} waited too long`), { code: "EAI_AGAIN" }));
      end();
    }, lookupWaitMsMax).unref();
    waiting.add(begin);
    this.#beginNext();
    return promise;
  }

  #beginNext(): void {
    while (beginIn(this.#root, this.#threads));
  }
}

/** Begins one lookup in or below the zone, if there is room. Zones without an open lookup go first, and take turns. */
function beginIn(zone: Zone, roomAbove: number): boolean {
  const room = roomAbove - zone.open;
  if (room <= 0) return false;
  const busy: Zone[] = [];
  for (const [label, below] of zone.below) {
    if (below.open > 0) busy.push(below);
    else {
      zone.below.delete(label);
      zone.below.set(label, below);
      return beginIn(below, room);
    }
  }
  // Its own names count as a zone below it, so that they leave room for the real ones.
  const [begin] = zone.waiting;
  if (begin !== undefined && room > zone.open - busy.reduce((sum, { open }) => sum + open, 0)) {
    begin();
    return true;
  }
  return busy.sort((left, right) => left.open - right.open).some((below) => beginIn(below, room));
}

function isUnused({ open, below, waiting }: Zone): boolean {
  return open === 0 && below.size === 0 && waiting.size === 0;
}

/**
 * libuv gives lookups half of its threads at most, so that the disk keeps the others. Two of that half stay free for
 * the names of the other members, or one if the pool is small. `cli/startup/member-process.ts` sets its size.
 */
function threadsForClients(): number {
  const poolSize = Number.parseInt(process.env["UV_THREADPOOL_SIZE"] ?? "") || 4;
  return Math.max(1, Math.ceil(poolSize / 2) - 2);
}

/** One for the process, as the threads are. */
export const hostLookups = new HostLookups(threadsForClients(), (host) =>
  lookup(host, { all: true, order: "ipv4first" }),
);
