/**
 * Keeps one service's instances up to date, by a watch, or by long polling where watches do not get through.
 *
 * A list is never thrown away because no member responds. It gets older, and `ageMs` says how old it is. A process
 * that starts while nobody responds begins with the list that was saved on disk.
 */

import type { TrafficSplit } from "../../base/lib/traffic-split.ts";
import { fullJitter } from "../../base/lib/backoff.ts";
import { sleep, type Cancel } from "../lib/clock.ts";
import type { ClusterClient } from "../cluster/cluster-client.ts";
import { RegistryError } from "../errors.ts";
import { InstanceSet } from "./instance-set.ts";
import { exactInstancesPath, queryString, revisionOf } from "../cluster/paths.ts";
import { asRegistryError, isRefusal, Trouble, warnOfRefusal } from "../refusals.ts";
import type { SavedLists } from "./saved-lists.ts";
import type { Instance, ServiceList } from "../types.ts";
import { watch } from "./watch.ts";

export interface ListListener {
  /** The instances or the traffic split have changed, or this is the first list. */
  readonly changed: (instances: readonly Instance[], split: TrafficSplit) => void;
  /** The load that instances report, by id, 0 to 1. Comes every 2 s. */
  readonly loads: (loads: ReadonlyMap<string, number>) => void;
  /** A member confirmed that the list is current. */
  readonly confirmed: () => void;
  /** The registry refuses to give the list. */
  readonly refused: () => void;
}

/** Where the newest list came from. */
export type ListSource = "none" | "disk" | "watch" | "poll";

/** A cluster without watches is asked for them again after this time: it may have been upgraded. */
const watchAgainAfterMs = 60_000;
const pollWaitMs = 2_000;
/** The shortest pause between two reads of a service that changes all the time. */
const pollPauseMs = 50;
const failureBounds = { firstMs: 100, maxMs: 5_000 };
/** With the default TTL every instance that lives has registered with a new cluster after this time. */
const inheritedMs = 30_000;

export class ListUpdater {
  readonly #cluster: ClusterClient;
  readonly #service: { readonly namespace: string | undefined; readonly name: string };
  readonly #watchIdleMs: number;
  readonly #saved: SavedLists | undefined;
  readonly #listener: ListListener;
  readonly #set: InstanceSet;
  readonly #stop = new AbortController();
  #source: ListSource = "none";
  /** The cluster that counted the set's revision. */
  #clusterId = "";
  /** The instances that the previous cluster listed: a new cluster starts empty, while the instances still run. */
  #inherited: readonly Instance[] = [];
  #cancelInherited: Cancel = () => {};
  #confirmedAt = Number.NEGATIVE_INFINITY;
  #watchAgainAt = Number.NEGATIVE_INFINITY;
  #lastError: unknown = null;
  readonly #polls = new Trouble();

  constructor(
    cluster: ClusterClient,
    service: { readonly namespace: string | undefined; readonly name: string },
    options: { readonly watchIdleMs: number; readonly saved: SavedLists | undefined },
    listener: ListListener,
  ) {
    this.#cluster = cluster;
    this.#service = service;
    this.#watchIdleMs = options.watchIdleMs;
    this.#saved = options.saved;
    this.#listener = listener;
    this.#set = new InstanceSet(service.name);
  }

  get source(): ListSource {
    return this.#source;
  }

  get revision(): number {
    return this.#set.revision;
  }

  /** Upper bound of how old the list is, milliseconds. Infinite before the first. */
  get ageMs(): number {
    return this.#cluster.clock.now() - this.#confirmedAt;
  }

  /** Why the list is not being renewed. Null while it is. */
  get lastError(): unknown {
    return this.#lastError;
  }

  /** Null unless the registry refuses to give the list. */
  get refusal(): RegistryError | null {
    return isRefusal(this.#polls.error) ? this.#polls.error : null;
  }

  /** Runs until `close`. Never rejects. */
  async run(): Promise<void> {
    const { signal } = this.#stop;
    const { clock, random } = this.#cluster;
    for (let failures = 0; !signal.aborted;) {
      const isWatching = clock.now() >= this.#watchAgainAt;
      try {
        await (isWatching ? this.#watch() : this.#poll());
        failures = 0;
      } catch (error) {
        if (signal.aborted) return;
        this.#lastError = error;
        if (this.#source === "none") await this.#load();
        if (isWatching) {
          // Refused for good: poll for a while. Broken again and again: poll once, because a list may get through where
          // a stream does not.
          const isRefused = error instanceof RegistryError && !error.retryable;
          this.#watchAgainAt = clock.now() + (isRefused ? watchAgainAfterMs : pollPauseMs);
          continue;
        }
        // Only a poll counts: a cluster or a proxy may refuse watches alone.
        const refusal = asRegistryError(error);
        if (this.#polls.failed(refusal)) {
          warnOfRefusal(`the list of ${this.#service.name}`, refusal);
          this.#listener.refused();
        }
        failures += 1;
        await sleep(clock, fullJitter(failures, failureBounds, random), signal).catch(() => {});
      }
    }
  }

  close(): void {
    this.#cancelInherited();
    this.#stop.abort();
  }

  /** Null before the first list from a member. */
  get #known(): { readonly revision: number } | null {
    return this.#source === "watch" || this.#source === "poll" ? this.#set : null;
  }

  async #watch(): Promise<void> {
    const query = {
      namespace: this.#service.namespace,
      services: [this.#service.name],
      afterRevision: this.#known === null ? undefined : revisionOf(this.#clusterId, this.#known.revision),
      signal: this.#stop.signal,
    };
    const failuresMax = 2 * this.#cluster.members.count;
    const options = { idleTimeoutMs: this.#watchIdleMs, failuresMax };
    for await (const { event, cluster, staleMs } of watch(this.#cluster, query, options)) {
      this.#comesFrom(cluster);
      const hasChanged = this.#set.apply(event);
      this.#learned("watch", staleMs, hasChanged);
      if (event.type === "sync")
        this.#listener.loads(new Map(Object.entries(event.loads?.[this.#service.name] ?? {})));
    }
  }

  async #poll(): Promise<void> {
    const known = this.#known;
    // After a failure the list is asked for at once: a held-back response would leave its age growing although the
    // registry is back.
    const waitMs = known === null || this.#lastError !== null ? 0 : pollWaitMs;
    const response = await this.#cluster.call<ServiceList>({
      method: "GET",
      path: exactInstancesPath(this.#service.namespace, this.#service.name),
      query: queryString({
        status: "any",
        ...(known === null || waitMs === 0
          ? {}
          : { afterRevision: revisionOf(this.#clusterId, known.revision), waitMs }),
      }),
      waitMs,
      signal: this.#stop.signal,
    });
    const { cluster, revision, staleMs } = response.source;
    // Only watches report the load.
    this.#listener.loads(new Map());
    // A member that is behind does not replace a newer list. Revisions of two clusters cannot be compared.
    const isOlder = known !== null && cluster === this.#clusterId && revision < known.revision;
    if (!isOlder) {
      this.#comesFrom(cluster);
      const { instances, revision: listedAt, trafficSplit } = response.body;
      this.#learned("poll", staleMs, this.#set.replace(instances, listedAt, trafficSplit));
    }
    await sleep(this.#cluster.clock, pollPauseMs, this.#stop.signal);
  }

  async #load(): Promise<void> {
    const saved = await this.#saved?.load(this.#service);
    if (saved === undefined || this.#stop.signal.aborted) return;
    this.#set.replace(saved.instances, 0, saved.trafficSplit);
    this.#source = "disk";
    this.#confirmedAt = this.#cluster.clock.now() - saved.ageMs;
    this.#listener.changed(this.#set.all, this.#set.split);
  }

  /** Keeps the instances of another cluster for a while, as suspects: callers prefer those that are listed. */
  #comesFrom(cluster: string): void {
    if (this.#known !== null && cluster !== this.#clusterId) {
      this.#inherited = this.#all.map((instance) => ({ ...instance, suspect: true }));
      this.#cancelInherited();
      this.#cancelInherited = this.#cluster.clock.after(inheritedMs, () => {
        this.#inherited = [];
        this.#listener.changed(this.#all, this.#set.split);
      });
    }
    this.#clusterId = cluster;
  }

  get #all(): readonly Instance[] {
    const listed = this.#set.all;
    if (this.#inherited.length === 0) return listed;
    const ids = new Set(listed.map(({ id }) => id));
    // An instance that has registered with the new cluster belongs to it from then on, even after it leaves.
    this.#inherited = this.#inherited.filter(({ id }) => !ids.has(id));
    return [...listed, ...this.#inherited].sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  /** @param staleMs Null if the age of the list is unknown. */
  #learned(source: ListSource, staleMs: number | null, hasChanged: boolean): void {
    const isFirst = this.#known === null;
    this.#source = source;
    this.#polls.succeeded();
    if (hasChanged || isFirst) {
      const { split } = this.#set;
      this.#saved?.save(this.#service, this.#all, split);
      this.#listener.changed(this.#all, split);
    }
    if (staleMs === null) return;
    this.#lastError = null;
    const confirmedAt = this.#cluster.clock.now() - staleMs;
    this.#confirmedAt = isFirst ? confirmedAt : Math.max(this.#confirmedAt, confirmedAt);
    this.#listener.confirmed();
  }
}
