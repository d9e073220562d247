/**
 * Tells a blocking query whether its keys have changed since its index. An idle client keeps an old index, so searching
 * the events for each request would cost more with every change of any other key.
 */

import { LRUCache } from "lru-cache";
import { positionOf, SortedByName } from "../../../base/lib/sorted-by-name.ts";
import type { Caller, Core } from "../../../serving/contract.ts";
import { isWithin } from "../../../state/keyspace/keys-before.ts";
import { keyRoots, type KeyRange } from "../../../state/keyspace/model.ts";
import { shownService } from "../../common/keys/consumer-keys.ts";

const tombstonesMax = 10_000;

/** Get it with `core.shared`. As in Consul, a deleted key counts even if the token does not cover it. */
export class RecentChanges {
  readonly #own: Caller;
  /** The last change that a key cannot show itself: its deletion, or a drain of its instance. */
  readonly #tombstones = new LRUCache<string, number>({
    max: tombstonesMax,
    maxSize: 2 * 1024 * 1024,
    sizeCalculation: (_, name) => name.length,
    dispose: (revision, name, reason) => {
      if (reason !== "evict") return;
      this.#forgottenRevision = Math.max(this.#forgottenRevision, revision);
      this.#names.set(name, null);
    },
  });
  /** The names of the tombstones, so that a query visits only those in its range. */
  readonly #names = new SortedByName<string>((name) => name);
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
    const names = this.#names.items;
    for (let at = positionOf(names, range.name, (name) => name); at < names.length; at += 1) {
      if (!isWithin(range, names[at]!)) break;
      if (this.#tombstones.peek(names[at]!)! > seen) return true;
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
      if (event.type !== "keys") continue;
      const changes = event.changes.filter(({ before, after }) => isOfConsul((after ?? before)!.name));
      // The tombstones of a large deletion would only push each other out.
      if (changes.length > tombstonesMax) this.#forgottenRevision = this.#storeRevision = event.revision;
      else
        for (const { before, after } of changes)
          this.#note((after ?? before)!.name, event.revision, after === null);
    }
    this.#readRevision = view.revision;
  }

  #note(name: string, revision: number, mayBeUnlisted: boolean): void {
    if (!isOfConsul(name)) return;
    this.#storeRevision = revision;
    if (!mayBeUnlisted) return;
    this.#tombstones.set(name, revision);
    this.#names.set(name, name);
  }
}

function isOfConsul(name: string): boolean {
  return name.startsWith(keyRoots.consul);
}
