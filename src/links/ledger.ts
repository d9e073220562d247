/**
 * The digests of the lasting keys that a link has copied, each over name and value. They are stored in Rollcall before
 * the keys are written, so that a standby or a restarted link knows which values it may overwrite.
 *
 * The stored digests are keyed with the link's token. So a guessed value can be confirmed only with that token, which
 * reads the value anyway.
 */

import { createHmac } from "node:crypto";
import { instancesPath } from "../client/paths.ts";
import type { Registry } from "../client/registry.ts";
import type { ServiceList } from "../client/types.ts";
import { ledgerService, linksNamespace } from "../base/lib/link-marks.ts";
import { storePermanently } from "./record.ts";
import type { Entry } from "./side.ts";

/**
 * Each page is an instance, and holds the digests that begin with one character: about 11,000 of them. All 64 pages
 * hold more keys than the keyspace does.
 */
const digestsPerTag = 1_000;
const digestChars = 11;
/** A digest stays this long after both sides have lost it: the echo of a write may still be on its way. */
const graceMs = 120_000;

type Digested = Pick<Entry<unknown>, "id" | "digest">;

export class Ledger {
  readonly #registry: Registry;
  readonly #service: string;
  readonly #token: string | null;
  /** When each stored digest was last needed. */
  #neededAt = new Map<string, number>();
  /** The stored form of the digests that were needed last. Every plan asks for them again. */
  #storedForms = new Map<string, string>();
  /** By the name of a key: the last digest that a standby has seen on both sides. */
  readonly #agreed = new Map<string, string>();

  /** Without a token the digests are not keyed: every client can then read the values. */
  constructor(registry: Registry, link: string, token: string | null) {
    this.#registry = registry;
    this.#service = ledgerService(link);
    this.#token = token;
  }

  /** A digest that is stored without a key counts too. `keep` adds its keyed form, and drops it after the grace time. */
  has({ id, digest }: Digested): boolean {
    return (
      this.#neededAt.has(this.#storedForm(digest)) ||
      this.#neededAt.has(digest) ||
      this.#agreed.get(id) === digest
    );
  }

  /** For a standby, which cannot use the digests of a process with another token. Equal keys count as copies. */
  notice(one: ReadonlyMap<string, Digested>, other: ReadonlyMap<string, Digested>): void {
    for (const id of this.#agreed.keys()) if (!one.has(id) && !other.has(id)) this.#agreed.delete(id);
    for (const [id, { digest }] of one) if (other.get(id)?.digest === digest) this.#agreed.set(id, digest);
  }

  #storedForm(digest: string): string {
    if (this.#token === null) return digest;
    return (
      this.#storedForms.get(digest) ??
      // With the prefix: HMAC replaces a long key by its SHA-256, and members store that of a token.
      createHmac("sha256", `ledger ${this.#token}`).update(digest).digest("base64url").slice(0, digestChars)
    );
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
  async keep(digests: readonly string[], now: number, signal: AbortSignal): Promise<void> {
    this.#storedForms = new Map(digests.map((digest) => [digest, this.#storedForm(digest)]));
    const needed = [...this.#storedForms.values()];
    const added = needed.filter((digest) => !this.#neededAt.has(digest));
    for (const digest of needed) if (this.#neededAt.has(digest)) this.#neededAt.set(digest, now);
    const dropped = new Set(
      [...this.#neededAt.keys()].filter((one) => now - this.#neededAt.get(one)! > graceMs),
    );
    const changedPages = new Set([...added, ...dropped].map(pageOf));

    const all = changedPages.size === 0 ? [] : [...this.#neededAt.keys(), ...added];
    const pages = Map.groupBy(
      all.filter((digest) => !dropped.has(digest)),
      pageOf,
    );
    for (const id of changedPages) {
      const text = (pages.get(id) ?? []).join("");
      const tags = text.match(new RegExp(`.{1,${digestChars * digestsPerTag}}`, "g")) ?? [];
      await storePermanently(this.#registry, { service: this.#service, id }, { tags }, { signal });
    }
    for (const digest of dropped) this.#neededAt.delete(digest);
    for (const digest of added) this.#neededAt.set(digest, now);
    this.#agreed.clear();
  }
}

function pageOf(digest: string): string {
  return `page-${digest[0]}`;
}
