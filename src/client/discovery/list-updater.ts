/**
 * Keeps one service's instances up to date, by a shared watch, or by long polling where watches do not get through.
 *
 * A list is never thrown away because no member responds. It gets older, and `ageMs` says how old it is. A process
 * that starts while nobody responds begins with the list that was saved on disk.
 */

import type { TrafficSplit } from "../../base/lib/traffic-split.ts";
import { fullJitter } from "../../base/lib/backoff.ts";
import { sleep, type Cancel } from "../lib/clock.ts";
import type { ClusterClient } from "../cluster/cluster-client.ts";
import type { RegistryError } from "../errors.ts";
import { InstanceSet } from "./instance-set.ts";
import { exactInstancesPath, queryString, revisionOf } from "../cluster/paths.ts";
import { asRegistryError, isRefusal, Trouble, warnOfRefusal } from "../refusals.ts";
import type { SavedLists } from "./saved-lists.ts";
import type { Instance, ServiceList } from "../types.ts";
import { failureBounds, type SharedWatches, type WatchedList } from "./shared-watch.ts";
import type { Watched } from "./watch.ts";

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

/** After this time, a watch that was refused is tried again. */
const watchAgainAfterMs = 60_000;
const pollWaitMs = 2_000;
/** The shortest pause between two reads of a service that changes all the time. */
const pollPauseMs = 50;
/** With the default TTL every instance that lives has registered with a new cluster after this time. */
const inheritedMs = 30_000;

export class ListUpdater {
  readonly #cluster: ClusterClient;
  readonly #service: { readonly namespace: string | undefined; readonly name: string };
  readonly #watches: SharedWatches;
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
  #lastError: unknown = null;
  readonly #polls = new Trouble();

  constructor(
    cluster: ClusterClient,
    service: { readonly namespace: string | undefined; readonly name: string },
    options: { readonly watches: SharedWatches; readonly saved: SavedLists | undefined },
    listener: ListListener,
  ) {
    this.#cluster = cluster;
    this.#service = service;
    this.#watches = options.watches;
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
    const list: WatchedList = {
      ...this.#service,
      isKnown: () => this.#known !== null,
      received: (watched) => this.#received(watched),
      interrupted: (error) => this.#interrupted(error),
      read: () => this.#read(0),
    };
    while (!signal.aborted) {
      const departure = await this.#watches.follow(list, signal);
      await this.#pollAlone(departure === "watchRefused" ? watchAgainAfterMs : 0);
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

  #received({ event, cluster, staleMs }: Watched): void {
    if (this.#isNewerThan(cluster, event.revision)) return;
    this.#comesFrom(cluster);
    this.#learned("watch", staleMs, this.#set.apply(event));
    if (event.type === "sync")
      this.#listener.loads(new Map(Object.entries(event.loads?.[this.#service.name] ?? {})));
  }

  /** A member that is behind does not replace a newer list. Revisions of two clusters cannot be compared. */
  #isNewerThan(cluster: string, revision: number): boolean {
    return this.#known !== null && cluster === this.#clusterId && revision < this.#known.revision;
  }

  async #interrupted(error: unknown): Promise<void> {
    this.#lastError = error;
    // A file with damaged instances must not end the watch of the other lists.
    if (this.#source === "none") await this.#load().catch(() => {});
  }

  /** Polls for this time, and beyond it until a poll succeeds. */
  async #pollAlone(forMs: number): Promise<void> {
    const { signal } = this.#stop;
    const { clock, random } = this.#cluster;
    const endsAt = clock.now() + forMs;
    let failures = this.#polls.error === null ? 0 : 1;
    while (!signal.aborted && (failures > 0 || clock.now() < endsAt)) {
      const pauseMs = failures === 0 ? pollPauseMs : fullJitter(failures, failureBounds, random);
      await sleep(clock, pauseMs, signal).catch(() => {});
      // After a failure the list is asked for at once: a held-back response would leave its age growing although the
      // registry is back.
      const failure = await this.#read(failures === 0 ? pollWaitMs : 0);
      failures = failure === null ? 0 : failures + 1;
    }
  }

  /** Resolves with the failure, or null. */
  async #read(waitMs: number): Promise<RegistryError | null> {
    try {
      await this.#poll(waitMs);
      return null;
    } catch (error) {
      if (this.#stop.signal.aborted) return null;
      await this.#interrupted(error);
      // Only a poll counts: a watch may be refused because of another service.
      const failure = asRegistryError(error);
      if (this.#polls.failed(failure)) {
        warnOfRefusal(`the list of ${this.#service.name}`, failure);
        this.#listener.refused();
      }
      return failure;
    }
  }

  async #poll(waitMs: number): Promise<void> {
    const known = this.#known;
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
    if (this.#isNewerThan(cluster, revision)) return;
    this.#comesFrom(cluster);
    const { instances, revision: listedAt, trafficSplit } = response.body;
    this.#learned("poll", staleMs, this.#set.replace(instances, listedAt, trafficSplit));
  }

  async #load(): Promise<void> {
    const saved = await this.#saved?.load(this.#service);
    if (saved === undefined || this.#source !== "none" || this.#stop.signal.aborted) return;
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
