/**
 * The digests of the persistent keys that a link has copied, each over name and value. They are stored in Rollcall before
 * the keys are written, so that a standby or a restarted link knows which values it may overwrite.
 *
 * More tokens may read the ledger than the values. So the stored digests are keyed with a random secret of the link,
 * which outlasts its tokens.
 */

import { createHmac, randomBytes } from "node:crypto";
import { RegistryError } from "../client/errors.ts";
import { instancesPath, type InstanceName } from "../client/cluster/paths.ts";
import type { Registry } from "../client/registry.ts";
import type { ServiceList } from "../client/types.ts";
import { ledgerService, linkSecretsNamespace, linksNamespace } from "../base/lib/link-marks.ts";
import { createPermanently, storePermanently } from "./record.ts";

/**
 * Each page is an instance, and holds the digests that begin with one character: about 11,000 of them. All 64 pages
 * hold more keys than the keyspace does.
 */
const digestsPerTag = 1_000;
const digestChars = 11;
/** A digest stays this long after both sides have lost it: the echo of a write may still be on its way. */
const graceMs = 120_000;
/** Until all members are upgraded, they may refuse the secret. The digests have no key meanwhile. */
const secretRetryMs = 30_000;

export function secretOf(link: string): InstanceName & { readonly namespace: string } {
  return { namespace: linkSecretsNamespace, service: ledgerService(link), id: "secret" };
}

/** Throws the error, unless it says that the secret does not exist, or that the members cannot store one yet. */
export function unlessNoSecret(error: unknown): void {
  if (!(error instanceof RegistryError && (error.status === 404 || error.status === 403))) throw error;
}

export class Ledger {
  readonly #registry: Registry;
  readonly #link: string;
  /** Null before the first digest. */
  #secret: string | null = null;
  /** When each stored digest was last needed. */
  #neededAt = new Map<string, number>();
  /** The stored form of the digests that were needed last. Every plan asks for them again. */
  #storedForms = new Map<string, string>();
  #secretRetryAt = -Infinity;

  constructor(registry: Registry, link: string) {
    this.#registry = registry;
    this.#link = link;
  }

  /** A digest that is stored without a key counts too. `keep` adds its keyed form, and drops it after the grace time. */
  has(digest: string): boolean {
    return this.#neededAt.has(this.#storedForm(digest)) || this.#neededAt.has(digest);
  }

  #storedForm(digest: string): string {
    if (this.#secret === null) return digest;
    return (
      this.#storedForms.get(digest) ??
      createHmac("sha256", this.#secret).update(digest).digest("base64url").slice(0, digestChars)
    );
  }

  async #loadSecret(signal: AbortSignal): Promise<void> {
    this.#storedForms.clear();
    try {
      const { tags } = await this.#registry.instance(secretOf(this.#link), {
        consistency: "linearizable",
        signal,
      });
      this.#secret = tags[0] ?? null;
    } catch (error) {
      unlessNoSecret(error);
    }
  }

  async load(now: number, signal: AbortSignal): Promise<void> {
    await this.#loadSecret(signal);
    const { body } = await this.#registry.call<ServiceList>({
      method: "GET",
      path: instancesPath(linksNamespace, ledgerService(this.#link)),
      query: "?consistency=linearizable&status=any",
      signal,
    });
    const text = body.instances.flatMap(({ tags }) => tags).join("");
    const digests = text.match(new RegExp(`.{${digestChars}}`, "g")) ?? [];
    this.#neededAt = new Map(digests.map((digest) => [digest, now]));
  }

  /** Adds these digests, and drops those that have not been needed for a while. */
  async keep(digests: readonly string[], now: number, signal: AbortSignal): Promise<void> {
    if (this.#secret === null && now >= this.#secretRetryAt) {
      const tags = [randomBytes(32).toString("base64url")];
      await createPermanently(this.#registry, secretOf(this.#link), { tags }, signal).then(
        () => this.#loadSecret(signal),
        unlessNoSecret,
      );
      this.#secretRetryAt = now + secretRetryMs;
    }
    this.#storedForms = new Map(digests.map((digest) => [digest, this.#storedForm(digest)]));
    const needed = [...this.#storedForms.values()];
    const added = needed.filter((digest) => !this.#neededAt.has(digest));
    for (const digest of needed) if (this.#neededAt.has(digest)) this.#neededAt.set(digest, now);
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
      await storePermanently(
        this.#registry,
        { service: ledgerService(this.#link), id },
        { tags },
        { signal },
      );
    }
    for (const digest of dropped) this.#neededAt.delete(digest);
    for (const digest of added) this.#neededAt.set(digest, now);
  }
}

function pageOf(digest: string): string {
  return `page-${digest[0]}`;
}
