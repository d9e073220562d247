/**
 * On the leader: offers its durable snapshot to followers whose next entries are no longer in the log, and
 * serves it in chunks as the follower asks for them (paper §7). The follower's side is
 * `snapshot-installation.ts`.
 */

import type { NodeId, SnapshotMeta } from "../../raft/types.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { SnapshotSource } from "../ports.ts";
import type { ReplicaOptions } from "../settings.ts";

interface Offer {
  readonly to: NodeId;
  readonly meta: SnapshotMeta;
  readonly source: SnapshotSource;
  lastReadMs: number;
  isBegun: boolean;
}

/**
 * An offer that was not begun after this time is replaced by a newer snapshot. The follower may still be
 * installing an earlier one, and by the time it is done the log may no longer reach back to an old snapshot.
 */
const unreadMsMax = 5_000;

export class SnapshotOffers {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  /** By snapshot id. At most one for each follower. */
  readonly #offers = new Map<string, Offer>();
  readonly #opening = new Set<NodeId>();

  constructor(options: ReplicaOptions, driver: RaftDriver) {
    this.#options = options;
    this.#driver = driver;
  }

  /** Offers the newest durable snapshot to a follower. */
  offer(to: NodeId): void {
    const open = this.#offerTo(to);
    if (open !== null && !this.#isOld(open)) return this.#send(open);
    if (this.#opening.has(to)) return;
    this.#opening.add(to);
    this.#options.ports.state.openSnapshot((failure, source) => {
      this.#opening.delete(to);
      if (failure !== null) this.#driver.storageFailed("snapshot", failure);
      if (source === null) this.#driver.enqueue({ kind: "snapshotSent", to, id: "", ok: false });
      else this.#opened(to, source);
    });
  }

  /** A chunk of an offered snapshot; null after the last one, undefined when it is no longer offered. */
  read(id: string, position: number, done: (chunk: Uint8Array | null | undefined) => void): void {
    const offer = this.#offers.get(id);
    if (offer === undefined) return done(undefined);
    offer.lastReadMs = this.#options.ports.clock.monotonicMs();
    offer.isBegun = true;
    offer.source.read(position, (failure, chunk) => {
      if (failure === null) {
        done(chunk);
        if (chunk === null) this.#end(offer, true);
        return;
      }
      // A damaged snapshot would be offered again and again, so this disk counts as failed.
      if (failure.kind === "failed") this.#driver.storageFailed("snapshot", failure);
      this.#end(offer, false);
      done(undefined);
    });
  }

  /** Withdraws offers that nobody reads. */
  expire(nowMs: number): void {
    for (const offer of this.#offers.values())
      if (nowMs - offer.lastReadMs >= this.#options.settings.snapshotIdleMs) this.#end(offer, false);
  }

  close(): void {
    for (const offer of this.#offers.values()) offer.source.close();
    this.#offers.clear();
  }

  #opened(to: NodeId, source: SnapshotSource): void {
    const { ports, observer } = this.#options;
    const open = this.#offerTo(to);
    if (open?.isBegun === true) return source.close();
    if (open !== null) this.#close(open);
    const meta: SnapshotMeta = { id: this.#driver.uniqueId(), ...source.base };
    const offer: Offer = { to, meta, source, lastReadMs: ports.clock.monotonicMs(), isBegun: false };
    this.#offers.set(meta.id, offer);
    observer.snapshotOffered(to, meta.last.index);
    this.#send(offer);
  }

  /** The message may be lost: then the core asks again, and the same offer is repeated. */
  #send(offer: Offer): void {
    const { self, ports } = this.#options;
    const { core, isLeader } = this.#driver;
    // Opening a snapshot takes time, and this member may have lost the leadership.
    if (!isLeader) return this.#end(offer, false);
    const { to, meta } = offer;
    ports.peers.send({ type: "snapshotOffer", from: self.id, to, term: core.term, meta });
  }

  #isOld({ isBegun, lastReadMs }: Offer): boolean {
    return !isBegun && this.#options.ports.clock.monotonicMs() - lastReadMs >= unreadMsMax;
  }

  #offerTo(to: NodeId): Offer | null {
    for (const offer of this.#offers.values()) if (offer.to === to) return offer;
    return null;
  }

  #end(offer: Offer, ok: boolean): void {
    if (!this.#close(offer)) return;
    this.#driver.enqueue({ kind: "snapshotSent", to: offer.to, id: offer.meta.id, ok });
  }

  #close(offer: Offer): boolean {
    if (!this.#offers.delete(offer.meta.id)) return false;
    offer.source.close();
    return true;
  }
}
