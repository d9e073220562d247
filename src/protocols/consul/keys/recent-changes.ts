/**
 * Tells a blocking query whether its keys have changed since its index. An idle client keeps an old index, so searching
 * the events for each request would cost more with every change of any other key.
 */

import { LRUCache } from "lru-cache";
import type { Caller, Core } from "../../../serving/contract.ts";
import { isWithin } from "../../../state/keyspace/keys-before.ts";
import { keyRoots, type KeyRange } from "../../../state/keyspace/model.ts";
import { shownService } from "../../common/keys/consumer-keys.ts";

/** Get it with `core.shared`. As in Consul, a deleted key counts even if the token does not cover it. */
export class RecentChanges {
  readonly #own: Caller;
  /** The last change that a key cannot show itself: its deletion, or a drain of its instance. The newest is first. */
  readonly #tombstones = new LRUCache<string, number>({
    max: 10_000,
    maxSize: 2 * 1024 * 1024,
    sizeCalculation: (_, name) => name.length,
    dispose: (revision, _, reason) => {
      if (reason === "evict") this.#forgottenRevision = Math.max(this.#forgottenRevision, revision);
    },
  });
  /** A client with an older revision may have missed a deletion. */
  #forgottenRevision = 0;
  #storeRevision = 0;
  #readRevision = 0;

  constructor(core: Core) {
    this.#own = core.own;
  }

  /** The last change of any of Consul's keys. */
  get storeRevision(): number {
    this.#catchUp();
    return this.#storeRevision;
  }

  /** Whether a key may have left the range since the revision `seen`, or have returned from a drain. */
  hasListChanged(range: KeyRange, seen: number): boolean {
    this.#catchUp();
    if (seen < this.#forgottenRevision) return true;
    for (const [name, revision] of this.#tombstones) {
      if (revision <= seen) break;
      if (isWithin(range, name)) return true;
    }
    return this.#hasServiceChanged(range, seen);
  }

  /** For the keys that are made from instances. */
  #hasServiceChanged(range: KeyRange, seen: number): boolean {
    const prefix = shownService(range);
    if (prefix === null) return false;
    const { view } = this.#own;
    const services = view.services("default", { prefix, after: null, limit: Number.MAX_SAFE_INTEGER });
    // An unknown service has the revision of the last forgotten one.
    return [view.service("default", ""), ...services].some(({ revision }) => revision > seen);
  }

  #catchUp(): void {
    const { view } = this.#own;
    if (this.#readRevision < view.compactedRevision)
      this.#readRevision = this.#forgottenRevision = this.#storeRevision = view.compactedRevision;
    for (const event of view.eventsSince(this.#readRevision)!) {
      if (event.type === "put")
        for (const name of view.keyNamesOf(event.instance)) this.#note(name, event.revision, true);
      if (event.type === "keys")
        for (const { before, after } of event.changes)
          this.#note((after ?? before)!.name, event.revision, after === null);
    }
    this.#readRevision = view.revision;
  }

  #note(name: string, revision: number, mayBeUnlisted: boolean): void {
    if (!name.startsWith(keyRoots.consul)) return;
    this.#storeRevision = revision;
    if (mayBeUnlisted) this.#tombstones.set(name, revision);
  }
}
