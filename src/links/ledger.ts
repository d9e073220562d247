/**
 * The digests of the lasting keys that a link has copied, each over name and value. They are stored in Rollcall before
 * the keys are written, so that a standby or a restarted link knows which values it may overwrite.
 */

import { instancesPath } from "../client/paths.ts";
import type { Registry } from "../client/registry.ts";
import type { ServiceList } from "../client/types.ts";
import { linksNamespace } from "../base/lib/link-marks.ts";
import { storePermanently } from "./record.ts";

/**
 * Each page is an instance, and holds the digests that begin with one character: about 11,000 of them. All 64 pages
 * hold more keys than the keyspace does.
 */
const digestsPerTag = 1_000;
const digestChars = 11;
/** A digest stays this long after both sides have lost it: the echo of a write may still be on its way. */
const graceMs = 120_000;

export function ledgerService(link: string): string {
  return `${link}:ledger`;
}

export class Ledger {
  readonly #registry: Registry;
  readonly #service: string;
  /** When each digest was last needed. */
  #neededAt = new Map<string, number>();

  constructor(registry: Registry, link: string) {
    this.#registry = registry;
    this.#service = ledgerService(link);
  }

  has(digest: string): boolean {
    return this.#neededAt.has(digest);
  }

  async load(now: number, signal: AbortSignal): Promise<void> {
    const { body } = await this.#registry.call<ServiceList>({
      method: "GET",
      path: instancesPath(linksNamespace, this.#service),
      query: "?consistency=linearizable&status=any",
      signal,
    });
    const text = body.instances.flatMap(({ tags }) => tags).join("");
    const digests = text.match(new RegExp(`.{${digestChars}}`, "g")) ?? [];
    this.#neededAt = new Map(digests.map((digest) => [digest, now]));
  }

  /** Adds these digests, and drops those that have not been needed for a while. */
  async keep(needed: readonly string[], now: number, signal: AbortSignal): Promise<void> {
    const added = needed.filter((digest) => !this.has(digest));
    for (const digest of needed) if (this.has(digest)) this.#neededAt.set(digest, now);
    const dropped = new Set(
      [...this.#neededAt.keys()].filter((one) => now - this.#neededAt.get(one)! > graceMs),
    );
    const changedPages = new Set([...added, ...dropped].map(pageOf));
    if (changedPages.size === 0) return;

    const kept = [...new Set([...this.#neededAt.keys(), ...added])].filter((digest) => !dropped.has(digest));
    const pages = Map.groupBy(kept, pageOf);
    for (const id of changedPages) {
      const text = (pages.get(id) ?? []).join("");
      const tags = text.match(new RegExp(`.{1,${digestChars * digestsPerTag}}`, "g")) ?? [];
      await storePermanently(this.#registry, { service: this.#service, id }, { tags }, { signal });
    }
    for (const digest of dropped) this.#neededAt.delete(digest);
    for (const digest of added) this.#neededAt.set(digest, now);
  }
}

function pageOf(digest: string): string {
  return `page-${digest[0]}`;
}
