/**
 * Keeps a link's name with its registry. The record has the hosts at which that registry is known. A standby may name
 * other hosts, and most registries have no id. So an unknown host is recognized by what it lists.
 */

import { hostAndPort } from "../base/lib/host-and-port.ts";
import { isUnder } from "../base/lib/link-prefixes.ts";
import { RegistryError } from "../client/errors.ts";
import { clock, sleep } from "../client/lib/clock.ts";
import { hostsOf, parseAddress } from "./address.ts";
import type { LinkContext } from "./context.ts";
import type { LinkedInstance } from "./instances.ts";
import { isPersistent, type Key } from "./keys.ts";
import { LinkError } from "./link-error.ts";
import { readRecord, storeHosts, type StoredRecord } from "./record.ts";
import type { LinkSettings } from "./settings.ts";
import type { Entry } from "./side.ts";
import type { Wiring } from "./wiring.ts";

/**
 * - `same`: it is the link's registry.
 * - `free`: it may become that. The link has none yet, or has nothing to lose, or an operator says that it has moved.
 */
type Verdict = "same" | "free" | "other" | "not listed";

/** The copies of a link that has just begun need a while, and Eureka's list shows them 30 s later. */
const patienceMs = { warning: 2_000, refusal: 60_000 };
const lookMs = 500;
const hostsMax = 64;
/** Two environments share many of their settings. */
const equalKeysMin = 0.9;

export class KnownRegistry {
  readonly #context: LinkContext;
  readonly #settings: LinkSettings;
  readonly #wiring: Wiring;

  /** The sides of `wiring` must be followed. */
  constructor(context: LinkContext, settings: LinkSettings, wiring: Wiring) {
    this.#context = context;
    this.#settings = settings;
    this.#wiring = wiring;
  }

  /** For a dry run. Throws a LinkError for another registry. */
  async check(signal: AbortSignal): Promise<void> {
    const { verdict, stored } = await this.#look(signal);
    if (verdict === "other") throw this.#refusal(stored);
  }

  async mayWork(signal: AbortSignal): Promise<boolean> {
    return ["same", "free"].includes((await this.#look(signal)).verdict);
  }

  /** Throws a LinkError if the URL keeps showing another registry. */
  async untilRecognized(signal: AbortSignal): Promise<void> {
    for (let since = clock.now(), hasWarned = false; ; await sleep(clock, lookMs, signal)) {
      const { verdict, stored } = await this.#look(signal);
      if (verdict === "same" || verdict === "free") return;
      if (verdict === "not listed") since = clock.now();
      if (clock.now() - since >= patienceMs.refusal) throw this.#refusal(stored);
      if (hasWarned || clock.now() - since < patienceMs.warning) continue;
      this.#context.logger.warn({ reason: this.#refusal(stored).message }, "registry is not recognized");
      hasWarned = true;
    }
  }

  /** Stores this process' hosts, so that it can later take over without a proof. Runs until the signal aborts. */
  async remember(isWorking: () => boolean, signal: AbortSignal): Promise<void> {
    for (;;) {
      // A mistyped URL never responds, and must not claim the name.
      while (!this.#isListed) await sleep(clock, 50, signal);
      const isStored = await this.#store(isWorking, signal).catch((error: unknown) => {
        if (error instanceof RegistryError) return false;
        throw error;
      });
      await sleep(clock, isStored ? 20 * lookMs : lookMs, signal);
    }
  }

  async #store(isWorking: () => boolean, signal: AbortSignal): Promise<boolean> {
    const { verdict, stored } = await this.#look(signal);
    if (stored === null || !(verdict === "same" || (verdict === "free" && isWorking()))) return false;
    const kept = verdict === "same" ? stored.hosts : [];
    const added = hostsOf(this.#settings.url).filter((host) => !kept.includes(host));
    const { registry, name } = this.#context;
    if (added.length > 0) await storeHosts(registry, name, [...kept, ...added].slice(-hostsMax), signal);
    return true;
  }

  get #isListed(): boolean {
    return this.#wiring.sides.every(({ listing }) => listing.entries !== null);
  }

  async #look(signal: AbortSignal) {
    const stored = await readRecord(this.#context.registry, this.#context.name, signal);
    return { stored, verdict: await this.#verdict(stored, signal) };
  }

  async #verdict(stored: StoredRecord | null, signal: AbortSignal): Promise<Verdict> {
    if (stored === null || stored.hosts.length === 0) return "free";
    const { url, movedFrom } = this.#settings;
    const isKnown = (one: string): boolean => hostsOf(one).some((host) => stored.hosts.includes(host));
    if (isKnown(url)) return "same";
    if (movedFrom !== undefined && isKnown(movedFrom)) return "free";
    if (!this.#isListed) return "not listed";
    const isSame = hasSameProviders(this.#wiring) ?? hasSameKeys(this.#wiring, stored.settings);
    if (isSame !== null) return isSame ? "same" : "other";
    for (const flow of this.#wiring.markedFlows(() => true))
      if ((await flow.preview(signal))?.puts.length !== 0) return "other";
    return "free";
  }

  #refusal(stored: StoredRecord | null): LinkError {
    const { url } = this.#settings;
    const known = `${parseAddress(url).kind}://${stored?.hosts[0]}`;
    return new LinkError(
      `The link ${this.#context.name} belongs to the registry at ${known}, and ${url} does not list what the link has copied. For another registry, choose another name. If the registry has moved, add: --moved-from ${known}`,
    );
  }
}

/** Whether the other side has copies of this link, or most originals of the copies here. Null without any copies. */
function hasSameProviders({ sides }: Wiring): boolean | null {
  type Any = Entry<LinkedInstance | Key>;
  const entriesAt = (isHome: boolean): readonly Any[] =>
    sides
      .filter(({ side }) => (side.isHome === true) === isHome)
      .flatMap(({ listing }): Any[] => [...(listing.entries?.values() ?? [])]);
  const isCopy = ({ owner }: Any): boolean => owner === "this link";
  const placeOf = ({ value }: Any): string =>
    "host" in value ? `${value.service} ${hostAndPort(value)}` : `${value.name} ${value.provider?.address}`;
  const [copies, there] = [entriesAt(true).filter(isCopy), entriesAt(false)];
  if (there.some(isCopy)) return true;
  if (copies.length === 0) return null;
  const places = new Set(there.map(placeOf));
  return copies.filter((copy) => places.has(placeOf(copy))).length > copies.length / 2;
}

/** Whether nearly all copied keys that both sides have are equal. Null if neither has any. */
function hasSameKeys({ homeKeys, old }: Wiring, { url, keys }: LinkSettings): boolean | null {
  const { kind } = parseAddress(url);
  const [here = [], there = []] = [homeKeys, old.keys].map((side) =>
    [...(side?.listing.entries?.values() ?? [])].filter(
      ({ id, value }) => isPersistent(value) && value.bytes.length > 0 && isUnder(kind, keys, id),
    ),
  );
  if (here.length + there.length === 0) return null;
  const digests = new Map(there.map(({ id, digest }) => [id, digest]));
  const shared = here.filter(({ id }) => digests.has(id));
  const equal = shared.filter(({ id, digest }) => digests.get(id) === digest);
  return equal.length > 0 && equal.length >= equalKeysMin * shared.length;
}
