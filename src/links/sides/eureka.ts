/** The instances in Eureka: https://github.com/Netflix/eureka/wiki/Eureka-REST-operations */

import { randomUUID } from "node:crypto";
import { z } from "zod";
import { inParallel } from "../../client/lib/in-parallel.ts";
import { clock, sleep } from "../../client/lib/clock.ts";
import { joinNames, splitNames } from "../../base/lib/names.ts";
import { fromEureka, hashcodeOfCounts, idInEureka, toEureka } from "../../protocols/eureka/copies.ts";
import {
  foreignEntry,
  foreignMarks,
  sorted,
  takesCalls,
  type InstanceEntry,
  type LinkedInstance,
  type Metadata,
} from "../instances.ts";
import { reasonOf } from "../link-error.ts";
import { bodyOf, isSuccess, refusalOf, RemoteHttp, type Remote } from "../remote.ts";
import {
  copyTtlMs,
  digestOf,
  type Copy,
  type Listener,
  type Put,
  type Refusal,
  type Target,
  type Unsupported,
} from "../side.ts";

/** Older servers write a list of one as that one. */
const listOf = <Item extends z.ZodType>(item: Item) =>
  z.preprocess((value) => (Array.isArray(value) ? value : value ? [value] : []), z.array(item));
const texts = z.record(z.string(), z.coerce.string()).nullish();

/** The gateway's translation reads the other fields. */
const wellFormed = z.looseObject({
  instanceId: z.string().nullish(),
  app: z.string(),
  hostName: z.string(),
  status: z.string(),
  actionType: z.string().nullish(),
  dataCenterInfo: z.looseObject({ name: z.string(), metadata: texts }).nullish(),
  metadata: texts,
});
/** One odd registration must not void the list. */
const instance = wellFormed.or(
  z
    .object({
      app: z.string().catch(""),
      instanceId: z.coerce.string().nullish(),
      hostName: z.string().catch(""),
      status: z.string().catch("UNKNOWN"),
      actionType: z.string().nullish(),
    })
    .transform((known): Instance => ({ ...known, isMalformed: true })),
);
const oneInstance = z.object({ instance });
const lease = z.object({ renewalIntervalInSecs: z.number().positive() });
const applications = z.object({
  applications: z.object({
    apps__hashcode: z.string().nullish(),
    application: listOf(z.object({ instance: listOf(instance) })),
  }),
});

type Instance = z.output<typeof wellFormed>;

/** Eureka's cached list by the ids of its entries. */
type List = Map<
  string,
  { readonly entry: InstanceEntry; readonly status: string; readonly renewalMs: number | undefined }
>;

/** Eureka keeps changes for three minutes, and caches them for 30 s. */
const changesKeptMs = 120_000;
/**
 * Eureka expects a renewal of every instance each 30 s, whatever its lease. Below 85 % of these it evicts nobody. A server
 * that expects more does not say so, but its providers then declare a shorter interval.
 */
const renewalMs = { usual: 30_000, min: 1_000 };
const markerService = "rollcall-link-removal";
/** How long `allCopies` waits for Eureka's cache. */
const cachedMsMax = 120_000;

/** Instances that one poll reads singly. The others wait for the next poll. */
const confirmedMax = 500;

export class EurekaSide implements Target<LinkedInstance> {
  readonly name = "eureka";
  readonly durability = "volatile";
  keepAliveMs = renewalMs.usual;
  #renewalMs = renewalMs.usual;
  readonly #http: RemoteHttp;
  readonly #root: string;
  readonly #mark: string;
  readonly #pollMs: number;
  /** What has been confirmed. It outlasts one `follow`, because the first list of the next may be older. */
  #known: Map<string, InstanceEntry> | undefined;
  #rivals: readonly string[] = [];
  /** Written since the last poll began. */
  readonly #written = new Set<string>();

  constructor(remote: Remote, mark: string, pollMs: number) {
    this.#http = new RemoteHttp(remote, async () => {
      const password = await remote.secret();
      return password === null
        ? {}
        : { authorization: `Basic ${Buffer.from(`${remote.user}:${password}`).toString("base64")}` };
    });
    this.#root = `/${remote.address.path || "eureka"}/apps`;
    this.#mark = mark;
    this.#pollMs = pollMs;
  }

  /**
   * Eureka caches its list for up to 30 s, but responds for a single instance with the truth. So the list only tells
   * where to look: every difference is confirmed before it counts.
   */
  async follow(listener: Listener<LinkedInstance>, signal: AbortSignal): Promise<void> {
    const list: List = new Map();
    for (let asked = 0, polledAt = Number.NEGATIVE_INFINITY; ;) {
      const startedAt = clock.now();
      await this.#update(list, startedAt - polledAt < changesKeptMs, signal);
      polledAt = startedAt;
      this.#renewalMs = usualRenewalMs(list) ?? this.#renewalMs;
      this.keepAliveMs = Math.min(this.keepAliveMs, this.#renewalMs);
      const listed = new Map(list.entries().map(([id, { entry }]) => [id, entry]));
      const known = (this.#known ??= new Map(listed));
      const ids = new Set([...known.keys(), ...listed.keys()]);
      const differing = [...ids].filter((id) => known.get(id)?.version !== listed.get(id)?.version);
      const missing = differing.filter((id) => !listed.has(id) && known.get(id)?.owner === "original");
      // All at once: a mass loss that was reported in parts would not be recognized.
      const others = [...new Set([...differing, ...this.#rivals])];
      const start = others.length <= confirmedMax ? 0 : (asked += confirmedMax) % others.length;
      const unsure = [
        ...new Set([...missing, ...this.#written, ...others.slice(start, start + confirmedMax)]),
      ];
      this.#written.clear();
      const found = await inParallel(unsure, async (id) => {
        const entry = isAddressable(id) ? await this.#read(id, signal) : "unreadable";
        return typeof entry === "string" ? listed.get(id) : entry;
      });
      for (const [i, id] of unsure.entries()) {
        if (found[i]) known.set(id, found[i]);
        else known.delete(id);
      }
      listener.listed([...known.values()]);
      await sleep(clock, this.#pollMs, signal);
    }
  }

  watchClosely(ids: readonly string[]): void {
    this.#rivals = ids;
  }

  /**
   * The list may be too old to have all copies. So this registers one more, of a service that nobody calls, and waits
   * until the list has it.
   */
  async allCopies(signal: AbortSignal): Promise<readonly InstanceEntry[]> {
    const place = { service: markerService, id: randomUUID(), host: "invalid", port: 0 };
    const marker = this.#copyOf({ ...place, weight: 1, tags: [], metadata: {}, status: "down" });
    const [refusal] = await this.put([{ copy: marker, present: undefined }], signal);
    if (refusal) throw new Error(`${marker.id} at eureka: ${refusal}`);
    const list: List = new Map();
    const givenUpAt = clock.now() + cachedMsMax;
    await this.#update(list, false, signal);
    while (!list.has(marker.id) && clock.now() < givenUpAt) {
      await sleep(clock, Math.min(this.#pollMs, 5_000), signal);
      await this.#update(list, false, signal);
    }
    await this.#delete(marker.id, signal);
    if (!list.has(marker.id)) throw new Error(`Eureka's list is over ${cachedMsMax / 1_000} s old`);
    const entries = [...list.values()].map(({ entry }) => entry);
    return entries.filter(({ owner, value }) => owner === "this link" && value.service !== markerService);
  }

  /** As Eureka's own client: it applies the recent changes, and reads everything if the hash code then differs. */
  async #update(list: List, hasRecentList: boolean, signal: AbortSignal): Promise<void> {
    if (hasRecentList) {
      const request = { path: `${this.#root}/delta`, signal };
      // A server may have switched them off.
      const response = await this.#http.ask(request);
      const changes = isSuccess(response) ? bodyOf(request, response, applications) : null;
      if (changes !== null && this.#apply(list, changes) === changes.applications.apps__hashcode) return;
    }
    const { body } = await this.#http.read({ path: this.#root, signal }, applications);
    list.clear();
    for (const one of instancesIn(body)) this.#add(list, one);
  }

  /** Returns the hash code of the result. */
  #apply(list: List, changes: z.output<typeof applications>): string {
    for (const one of instancesIn(changes)) {
      if (one.actionType === "DELETED") list.delete(entryIdOf(one));
      else this.#add(list, one);
    }
    const counts = new Map<string, number>();
    for (const { status } of list.values()) counts.set(status, (counts.get(status) ?? 0) + 1);
    return hashcodeOfCounts(counts);
  }

  #add(list: List, one: Instance): void {
    const entry = this.#entryOf(one);
    const seconds =
      entry.owner === "original" ? lease.safeParse(one["leaseInfo"]).data?.renewalIntervalInSecs : undefined;
    list.set(entry.id, { entry, status: one.status, renewalMs: seconds && seconds * 1_000 });
  }

  /** A string says why Eureka refuses to show this one instance. */
  async #read(id: string, signal: AbortSignal): Promise<InstanceEntry | string | null> {
    const request = { path: this.#pathOf(id), signal };
    const response = await this.#http.ask(request);
    if (response.status === 404) return null;
    return refusalOf(request, response) ?? this.#entryOf(bodyOf(request, response, oneInstance).instance);
  }

  #entryOf(given: Instance): InstanceEntry {
    return foreignEntry(entryIdOf(given), translated(given), this.#mark);
  }

  fit(original: LinkedInstance): Copy<LinkedInstance> | Unsupported {
    return isAddressable(joinNames(original.service, original.id))
      ? this.#copyOf(original)
      : { unsupported: "Eureka cannot address a name with / \\ ; or %" };
  }

  #copyOf(original: LinkedInstance): Copy<LinkedInstance> {
    // A registration cannot change UP to OUT_OF_SERVICE or back. It can change UP to DOWN and back.
    const value = { ...original, status: takesCalls(original) ? "up" : "down" } as const;
    const { body, lost } = registrationOf(value);
    const omitted = lost.length === 0 ? undefined : `Eureka cannot hold the metadata ${lost.join(", ")}`;
    return { id: joinNames(value.service.toLowerCase(), value.id), value, digest: digestOf(body), omitted };
  }

  put(puts: readonly Put<LinkedInstance>[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inParallel(puts, ({ copy: { id, value, digest } }) =>
      this.#unlessTaken(id, signal, () => {
        const { body } = registrationOf(value);
        const marked = { ...body, metadata: { ...body.metadata, ...foreignMarks(this.#mark, digest) } };
        const path = `${this.#root}/${encodeURIComponent(body.app)}`;
        return this.#http.write({ method: "POST", path, body: { instance: marked }, signal });
      }),
    );
  }

  remove(copies: readonly InstanceEntry[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inParallel(copies, ({ id }) => this.#delete(id, signal));
  }

  #delete(id: string, signal: AbortSignal): Promise<Refusal> {
    return this.#unlessTaken(id, signal, async () => {
      const request = { method: "DELETE", path: this.#pathOf(id), signal } as const;
      const response = await this.#http.ask(request);
      return response.status === 404 ? null : refusalOf(request, response);
    });
  }

  async keepAlive(copies: readonly InstanceEntry[], signal: AbortSignal): Promise<void> {
    const startedAt = clock.now();
    const refusals = await inParallel(copies, async ({ id }) => {
      const refusal = await this.#http.write({ method: "PUT", path: this.#pathOf(id), signal });
      // It may have expired.
      if (refusal !== null) this.#written.add(id);
      return refusal;
    });
    this.keepAliveMs = Math.max(renewalMs.min, this.#renewalMs - (clock.now() - startedAt));
    if (!refusals.includes(null)) throw new Error(`every renewal was ${refusals[0]}`);
  }

  close(): void {
    this.#http.close();
  }

  /** Eureka has no conditional writes, so this looks just before it writes. */
  async #unlessTaken(id: string, signal: AbortSignal, write: () => Promise<Refusal>): Promise<Refusal> {
    const present = await this.#read(id, signal);
    if (typeof present === "string") return present;
    const refusal = present === null || present.owner === "this link" ? await write() : null;
    this.#written.add(id);
    return refusal;
  }

  #pathOf(entryId: string): string {
    const [service = "", id = ""] = splitNames(entryId);
    return `${this.#root}/${encodeURIComponent(service.toUpperCase())}/${encodeURIComponent(id)}`;
  }
}

/** The median of the providers' intervals. Undefined without providers. */
function usualRenewalMs(list: List): number | undefined {
  const all = [...list.values()].flatMap((one) => one.renewalMs ?? []).sort((left, right) => left - right);
  const median = all[Math.floor(all.length / 2)];
  return median && Math.max(renewalMs.min, Math.min(median, renewalMs.usual));
}

function instancesIn(list: z.output<typeof applications>): readonly Instance[] {
  return list.applications.application.flatMap((app) => app.instance);
}

function entryIdOf(given: Instance): string {
  return joinNames(given.app.toLowerCase(), idInEureka(given));
}

/** The instance that the gateway would store. */
function translated(given: Instance): LinkedInstance {
  const service = given.app.toLowerCase();
  try {
    if (given["isMalformed"] === true) throw new Error("a field is missing, or has the wrong type");
    return fromEureka(given, service);
  } catch (error) {
    const place = { service, id: idInEureka(given), host: given.hostName, port: 0 };
    const unsupported = `Rollcall cannot hold it: ${reasonOf(error)}`;
    return { ...place, weight: 1, tags: [], metadata: given.metadata ?? {}, status: "down", unsupported };
  }
}

/** What to post for a copy, and the keys of the metadata that it lacks. */
function registrationOf(copy: LinkedInstance) {
  const lost: string[] = [];
  const valid = (metadata: Metadata): Metadata => {
    // Eureka also writes its lists as XML, with each key as the name of an element.
    const isValid = (key: string): boolean => /^[A-Za-z_][\w.-]*$/.test(key);
    lost.push(...Object.keys(metadata).filter((key) => !isValid(key)));
    return sorted(Object.entries(metadata).filter(([key]) => isValid(key)));
  };
  const { dataCenterInfo, metadata, ...fields } = toEureka(copy, copyTtlMs);
  const body = {
    ...fields,
    dataCenterInfo: {
      ...dataCenterInfo,
      metadata: dataCenterInfo.metadata && valid(dataCenterInfo.metadata),
    },
    metadata: valid(metadata),
    leaseInfo: { durationInSecs: copyTtlMs / 1_000 },
    lastUpdatedTimestamp: undefined,
    // If two registrations have one id, Eureka keeps the one where this time is later. So an original always wins.
    lastDirtyTimestamp: "1",
  };
  return { body, lost };
}

/** Servlet containers refuse some characters in a path, or end the name at them. An entry's id has % for / too. */
function isAddressable(entryId: string): boolean {
  return !/[\\;%]/.test(entryId);
}
