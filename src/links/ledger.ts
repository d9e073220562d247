/**
 * The digests of the persistent keys that a link may replace, each over name and value. They are stored in Rollcall before
 * the keys are written, so that a standby or a restarted link can go on. `key-reconciler.ts` decides which they are.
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
import type { KeysDirection } from "../api/diagnosis/links.ts";
import { inParallel } from "../client/lib/in-parallel.ts";
import type { KnownValues } from "./key-reconciler.ts";
import { digestWithExtras, type KeyEntry } from "./keys.ts";
import { digestOf } from "./side.ts";
import { createPermanently, readRecord, storeForced, storePermanently } from "./record.ts";

/**
 * Each page is an instance, and holds the digests that begin with one character: about 11,000 of them. All 64 pages
 * hold more keys than the keyspace does.
 */
const digestsPerTag = 1_000;
const digestChars = 11;
/** The metadata of a page. Without it, the page is of an earlier release, and also has values that were never shared. */
const exactPage = { exact: "true" };
/** Until all members are upgraded, they may refuse the secret. The digests have no key meanwhile. */
const secretRetryMs = 30_000;

export function secretOf(link: string): InstanceName & { readonly namespace: string } {
  return { namespace: linkSecretsNamespace, service: ledgerService(link), id: "secret" };
}

/** Throws the error, unless it says that the secret does not exist, or that the members cannot store one yet. */
export function unlessNoSecret(error: unknown): void {
  if (!(error instanceof RegistryError && (error.status === 404 || error.status === 403))) throw error;
}

async function pagesOf(registry: Registry, link: string, signal: AbortSignal) {
  const [path, query] = [
    instancesPath(linksNamespace, ledgerService(link)),
    "?consistency=linearizable&status=any",
  ];
  return (await registry.call<ServiceList>({ method: "GET", path, query, signal })).body.instances;
}

function isInexact({ metadata }: ServiceList["instances"][number]): boolean {
  return metadata["exact"] !== exactPage.exact;
}

/**
 * The command of an earlier release does not say that it has forced a reversal. So a reversal counts as forced unless a link
 * has written its ledger since. Call this before the process changes the record.
 */
export async function doubtEarlierReversal(
  registry: Registry,
  link: string,
  signal: AbortSignal,
): Promise<void> {
  const record = await readRecord(registry, link, signal);
  if (record?.keysDirection !== "out" || record.wasForced) return;
  const pages = await pagesOf(registry, link, signal);
  if (pages.some(isInexact) && pages.every(({ revision }) => revision < record.revision))
    await storeForced(registry, link, signal);
}

export class Ledger {
  readonly #registry: Registry;
  readonly #link: string;
  readonly #direction: KeysDirection;
  /** Null before the first digest. */
  #secret: string | null = null;
  #stored = new Set<string>();
  /** The pages that may differ from `#stored`. */
  readonly #outdated = new Set<string>();
  /** The stored form of the digests that were needed last. Every plan asks for them again. */
  #storedForms = new Map<string, string>();
  #secretRetryAt = -Infinity;

  constructor(registry: Registry, link: string, direction: KeysDirection) {
    this.#registry = registry;
    this.#link = link;
    this.#direction = direction;
  }

  /** Whether the link may replace this key of the target. A digest that is stored without a key counts too. */
  has({ digest, value }: KeyEntry): boolean {
    return [digest, ...(value.extras === undefined ? [] : [digestWithExtras(value)])]
      .flatMap((one) => [one, this.#storedForm(one)])
      .some((form) => this.#stored.has(form) || this.#stored.has(this.#expectedForm(form)));
  }

  /** A digest of values that others may see. Null until there is a secret. */
  keyed(digest: string): string | null {
    return this.#secret === null ? null : this.#storedForm(digest);
  }

  /** It stays on the page of its digest, so that one write turns an expected value into a shared one. */
  #expectedForm(form: string): string {
    return form[0] + digestOf(this.#direction, form).slice(1);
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

  async load(signal: AbortSignal): Promise<void> {
    await this.#loadSecret(signal);
    const all = await pagesOf(this.#registry, this.#link, signal);
    const inexact = all.filter(isInexact);
    for (const { id } of inexact) this.#outdated.add(id);
    // After a forced reversal, a value that was never copied would pass for a copy.
    const isForced = inexact.length > 0 && (await readRecord(this.#registry, this.#link, signal))?.wasForced;
    const pages = all.filter((page) => !isForced || !inexact.includes(page));
    const text = pages.flatMap(({ tags }) => tags).join("");
    this.#stored = new Set(text.match(new RegExp(`.{${digestChars}}`, "g")));
  }

  /**
   * Replaces all digests. `isBusy`: writes only the pages with a new expected value, and leaves the others for a later
   * call. Otherwise a first copy would write all pages again for each batch of keys.
   */
  async store(
    { shared, expected }: KnownValues,
    { now, isBusy = false, signal }: { now: number; isBusy?: boolean; signal: AbortSignal },
  ): Promise<void> {
    if (this.#secret === null && now >= this.#secretRetryAt) {
      const tags = [randomBytes(32).toString("base64url")];
      await createPermanently(this.#registry, secretOf(this.#link), { tags }, signal).then(
        () => this.#loadSecret(signal),
        unlessNoSecret,
      );
      this.#secretRetryAt = now + secretRetryMs;
    }
    this.#storedForms = new Map([...shared, ...expected].map((digest) => [digest, this.#storedForm(digest)]));
    const expectedForms = expected.map((digest) => this.#expectedForm(this.#storedForm(digest)));
    const needed = new Set([...shared.map((digest) => this.#storedForm(digest)), ...expectedForms]);
    for (const form of needed.symmetricDifference(this.#stored)) this.#outdated.add(pageOf(form));
    const urgent = expectedForms.filter((form) => !this.#stored.has(form)).map(pageOf);
    const due = new Set(isBusy ? urgent : this.#outdated);
    const pages = Map.groupBy(due.size === 0 ? [] : needed, pageOf);
    await inParallel([...due], async (id) => {
      const text = (pages.get(id) ?? []).join("");
      const tags = text.match(new RegExp(`.{1,${digestChars * digestsPerTag}}`, "g")) ?? [];
      const page = { service: ledgerService(this.#link), id };
      await storePermanently(this.#registry, page, { tags, metadata: exactPage }, { signal });
    });
    for (const id of due) this.#outdated.delete(id);
    this.#stored = needed;
  }
}

function pageOf(digest: string): string {
  return `page-${digest[0]}`;
}
