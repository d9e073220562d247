/**
 * The providers that are drained in this cluster. Its etcd and ZooKeeper ports leave their keys out of every list, so a
 * link would take them for gone, and copy their healthy registrations from the other registry.
 */

import type { Json } from "../api/types.ts";
import { hostAndPort } from "../base/lib/host-and-port.ts";
import { linkMarks } from "../base/lib/link-marks.ts";
import { exactServicesPath, queryString } from "../client/cluster/paths.ts";
import { RegistryError } from "../client/errors.ts";
import { clock } from "../client/lib/clock.ts";
import { inParallel } from "../client/lib/in-parallel.ts";
import type { Registry } from "../client/registry.ts";

/** Keys announce instances only there. */
const namespace = "default";
const consistency = "linearizable";
const keptMs = { some: 1_000, none: 20_000 };

export class Drains {
  /** As `placeOf` in `providerRules`. Without copies: a drained copy stays. */
  places: ReadonlySet<string> = new Set();
  readonly #registry: Registry;
  #readAt = Number.NEGATIVE_INFINITY;

  constructor(registry: Registry) {
    this.#registry = registry;
  }

  /** Returns whether `places` has changed. `isUrgent`: a copy is about to be created, perhaps because of a drain. */
  async update(isUrgent: boolean, signal: AbortSignal): Promise<boolean> {
    const before = this.places;
    if (!isUrgent && clock.now() - this.#readAt < (before.size > 0 ? keptMs.some : keptMs.none)) return false;
    this.places = await this.#read(signal).catch((error: unknown) => {
      // A token without any right on services copies only persistent keys.
      if (error instanceof RegistryError && error.status === 403) return new Set<string>();
      throw error;
    });
    this.#readAt = clock.now();
    return this.places.symmetricDifference(before).size > 0;
  }

  async #read(signal: AbortSignal): Promise<ReadonlySet<string>> {
    const places = new Set<string>();
    let cursor: string | undefined;
    do {
      const [path, query] = [exactServicesPath(namespace), queryString({ consistency, cursor })];
      const { body } = await this.#registry.call<Json<"services">>({ method: "GET", path, query, signal });
      const lists = await inParallel(
        body.services.filter(({ instances }) => instances.draining > 0),
        ({ name }) => this.#registry.discover(name, { namespace, status: "any", consistency, signal }),
      );
      for (const one of lists.flatMap(({ instances }) => instances))
        if (one.status === "draining" && one.metadata[linkMarks.origin] === undefined)
          places.add(`${one.service} ${hostAndPort(one)}`);
      cursor = body.next ?? undefined;
    } while (cursor !== undefined);
    return places;
  }
}
