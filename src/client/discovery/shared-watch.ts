/**
 * Follows all lists of one namespace over one stream, so that a member's restart costs a program one handshake.
 *
 * A stream cannot change its services. So when a list is added or dropped, a new stream begins with a snapshot, and the old
 * one runs until that has arrived. After a failure, the lists without a stream are read one after the other. That keeps
 * them current over one connection, and shows which of them the registry refuses.
 */

import { fullJitter } from "../../base/lib/backoff.ts";
import type { ClusterClient } from "../cluster/cluster-client.ts";
import { RegistryError } from "../errors.ts";
import { sleep } from "../lib/clock.ts";
import { watch, type Watched } from "./watch.ts";

export interface WatchedList {
  readonly namespace: string | undefined;
  readonly name: string;
  /** Whether a member has ever given the list. */
  isKnown(): boolean;
  /** Gets the changes of its service, and all snapshots and syncs. They can be older than the list. */
  received(watched: Watched): void;
  /** The list has no stream for now. Never rejects. */
  interrupted(error: unknown): Promise<void>;
  /** Reads the list once. Resolves with the failure, or null. */
  read(): Promise<RegistryError | null>;
}

/** Why a list is no longer watched. */
export type Departure = "closed" | "listRefused" | "watchRefused";

/** A list that returns is a new follower, because it has missed events of the running stream. */
interface Follower {
  readonly list: WatchedList;
  readonly leave: (why: Departure) => void;
}

interface Stream {
  readonly followers: ReadonlySet<Follower>;
  readonly stop: AbortController;
}

export const failureBounds = { firstMs: 100, maxMs: 5_000 };
/** nginx takes a request line of 8 KiB. This also stays below the 1,000 services that a watch may name. */
const queryCharsMax = 6_000;

export class SharedWatches {
  readonly #cluster: ClusterClient;
  readonly #idleTimeoutMs: number;
  readonly #watches = new Set<SharedWatch>();

  constructor(cluster: ClusterClient, idleTimeoutMs: number) {
    this.#cluster = cluster;
    this.#idleTimeoutMs = idleTimeoutMs;
  }

  /** Keeps the list current until the signal is aborted, or the registry refuses. Never rejects. */
  follow(list: WatchedList, signal: AbortSignal): Promise<Departure> {
    const running = [...this.#watches].find((one) => one.takes(list));
    const shared = running ?? new SharedWatch(this.#cluster, list.namespace, this.#idleTimeoutMs);
    const departure = shared.follow(list, signal);
    if (running === undefined) {
      this.#watches.add(shared);
      void shared.run().then(() => this.#watches.delete(shared));
    }
    return departure;
  }
}

class SharedWatch {
  readonly #cluster: ClusterClient;
  readonly #namespace: string | undefined;
  readonly #idleTimeoutMs: number;
  readonly #followers = new Set<Follower>();
  #queryChars = 0;
  /** The stream that delivers events. */
  #live: Stream | undefined;
  /** The stream that will replace it. */
  #opening: Stream | undefined;
  /** Streams that have failed, until `run` has dealt with them. */
  readonly #failures: { readonly stream: Stream; readonly error: unknown }[] = [];
  /** Why no member responds. Null while one does. */
  #outage: RegistryError | null = null;
  #news = Promise.withResolvers<void>();
  /** Aborted when the last list has left. */
  readonly #over = new AbortController();

  constructor(cluster: ClusterClient, namespace: string | undefined, idleTimeoutMs: number) {
    this.#cluster = cluster;
    this.#namespace = namespace;
    this.#idleTimeoutMs = idleTimeoutMs;
  }

  takes(list: WatchedList): boolean {
    const fits = this.#queryChars + queryCharsOf(list) <= queryCharsMax;
    return fits && list.namespace === this.#namespace && !this.#over.signal.aborted;
  }

  follow(list: WatchedList, signal: AbortSignal): Promise<Departure> {
    const departure = Promise.withResolvers<Departure>();
    const close = (): void => leave("closed");
    const leave = (why: Departure): void => {
      if (!this.#followers.delete(follower)) return;
      this.#queryChars -= queryCharsOf(list);
      signal.removeEventListener("abort", close);
      if (this.#followers.size === 0) this.#end();
      this.#news.resolve();
      departure.resolve(why);
    };
    const follower = { list, leave };
    signal.addEventListener("abort", close);
    this.#followers.add(follower);
    this.#queryChars += queryCharsOf(list);
    // Its saved list need not wait for the next attempt.
    if (this.#outage !== null) void list.interrupted(this.#outage);
    this.#news.resolve();
    return departure.promise;
  }

  /** Runs until the last list has left. Never rejects. */
  async run(): Promise<void> {
    const { clock, random } = this.#cluster;
    const { signal } = this.#over;
    for (let failuresInRow = 0; !signal.aborted;) {
      // Also the first time, so that lists that begin together get one request.
      await this.#news.promise;
      this.#news = Promise.withResolvers();
      for (const { stream, error } of this.#failures.splice(0)) {
        if (await this.#recover(stream, error)) continue;
        failuresInRow += 1;
        await sleep(clock, fullJitter(failuresInRow, failureBounds, random), signal).catch(() => {});
      }
      if (signal.aborted || this.#opening !== undefined) continue;
      if (this.#unserved.length === 0 && this.#live?.followers.size === this.#followers.size)
        failuresInRow = 0;
      else void this.#stream();
    }
  }

  get #unserved(): readonly Follower[] {
    return [...this.#followers].filter((one) => this.#live?.followers.has(one) !== true);
  }

  /** One stream for the present lists, until it is replaced or fails. Never rejects. */
  async #stream(): Promise<void> {
    const stream = { followers: new Set(this.#followers), stop: new AbortController() };
    const { signal } = stream.stop;
    // Sorted, because a member encodes events once for all watches of the same services.
    const services = [...new Set([...stream.followers].map(({ list }) => list.name))].sort();
    const options = { idleTimeoutMs: this.#idleTimeoutMs, failuresMax: 2 * this.#cluster.members.count };
    this.#opening = stream;
    try {
      for await (const watched of watch(
        this.#cluster,
        { namespace: this.#namespace, services, signal },
        options,
      )) {
        if (signal.aborted) return;
        if (this.#opening === stream) this.#replaceLive(stream);
        const service = serviceOf(watched);
        for (const one of stream.followers)
          if ((service === null || service === one.list.name) && this.#followers.has(one))
            one.list.received(watched);
      }
    } catch (error) {
      if (signal.aborted) return;
      if (this.#opening === stream) this.#opening = undefined;
      else this.#live = undefined;
      this.#failures.push({ stream, error });
      this.#news.resolve();
    }
  }

  #replaceLive(stream: Stream): void {
    this.#live?.stop.abort();
    this.#live = stream;
    this.#opening = undefined;
    this.#outage = null;
    this.#news.resolve();
  }

  /** Reads the lists that have no stream. Returns whether a list of the failed stream has left, which may be the cure. */
  async #recover(failed: Stream, error: unknown): Promise<boolean> {
    const isRefused = error instanceof RegistryError && !error.retryable;
    this.#outage = error instanceof RegistryError && error.retryable ? error : null;
    const unserved = this.#unserved;
    // A refusal may be about another list, so each list learns its own from its read.
    if (!isRefused) await Promise.all(unserved.map(({ list }) => list.interrupted(error)));
    for (const one of unserved) {
      const failure = await one.list.read();
      if (failure === null) this.#outage = null;
      else if (!failure.retryable) one.leave("listRefused");
      else {
        // Until a restarted member finds a leader, it refuses only empty services, and each costs a whole timeout.
        if (failure.code === "unavailable") {
          const waiting = this.#unserved.filter((other) => other !== one && !other.list.isKnown());
          await Promise.all(waiting.map(({ list }) => list.read()));
        }
        // The others would probably fail too. They go first the next time.
        if (this.#followers.delete(one)) this.#followers.add(one);
        return false;
      }
    }
    if ([...failed.followers].some((one) => !this.#followers.has(one))) return true;
    // No list is the cause: a cluster or a proxy may refuse watches alone.
    if (isRefused) for (const one of this.#unserved) one.leave("watchRefused");
    return false;
  }

  #end(): void {
    this.#over.abort();
    this.#live?.stop.abort();
    this.#opening?.stop.abort();
  }
}

/** Null for an event that is about all services. */
function serviceOf({ event }: Watched): string | null {
  return event.type === "put" ? event.instance.service : "service" in event ? event.service : null;
}

function queryCharsOf({ name }: WatchedList): number {
  // `encodeURIComponent` throws for half of a surrogate pair, which the buffer replaces.
  return `&service=${encodeURIComponent(Buffer.from(name).toString())}`.length;
}
