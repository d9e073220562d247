/**
 * Follows Consul's catalog with one blocking query: for the list of nodes with their services and checks, which Consul's
 * own UI reads. No documented query says which service has changed, and one query for each service would exceed Consul's
 * limit of connections.
 *
 * Where that list is not served, two documented queries report every change. The query for checks names the service.
 * After a change of the catalog all services are read again, because an instance may have no checks.
 */

import { hash } from "node:crypto";
import { z } from "zod";
import { clock, sleep } from "../../client/lib/clock.ts";
import { joinNames, splitNames } from "../../base/lib/names.ts";
import { unreadableServiceId, type InstanceEntry, type LinkedInstance } from "../instances.ts";
import { bodyOf, isSuccess, TooLarge, unexpected } from "../remote.ts";
import type { Listener } from "../side.ts";
import { inParallel } from "../../client/lib/in-parallel.ts";
import { Bell, untilFirstEnds } from "../tasks.ts";
import type { ConsulApi } from "./consul-api.ts";

const catalog = z.record(z.string(), z.unknown());
const check = z.object({
  Node: z.string(),
  CheckID: z.string(),
  Status: z.string(),
  ServiceID: z.string().default(""),
  ServiceName: z.string().default(""),
});
const checks = z.array(check);
const texts = z
  .record(z.string(), z.string())
  .nullish()
  .transform((given) => given ?? {});
const node = z.object({
  ID: z.string().default(""),
  Node: z.string(),
  Address: z.string(),
  TaggedAddresses: texts,
  Meta: texts,
  Locality: z
    .object({ Region: z.string().default(""), Zone: z.string().default("") })
    .nullish()
    .transform((given) => given ?? undefined),
});
/** The gateway's translation reads the other fields. */
const service = z.looseObject({
  ID: z.string(),
  Service: z.string(),
  Kind: z.string().nullish(),
  Address: z.string().nullish(),
  Port: z.number().nullish(),
  Meta: texts,
});
const health = z.array(z.object({ Node: node, Service: service, Checks: checks }));
const wholeNodes = z.array(
  node.extend({
    PeerName: z.string().nullish(),
    Services: z.array(service).nullish(),
    Checks: checks.nullish(),
  }),
);

export type Health = z.output<typeof health>;

type Check = z.output<typeof check>;
/** The id of each entry begins with its node. */
type Translate = (name: string, found: Health) => readonly InstanceEntry[];

interface Service {
  /** A digest of Consul's response. */
  readonly digest: string;
  readonly entries: readonly InstanceEntry[];
  /** Why it could not be read. */
  readonly fault?: string;
}

const noService: Service = { digest: "", entries: [] };

/** Changes of checks are read between such parts of the catalog. */
const servicesPerPart = 25;

export class ConsulCatalog {
  readonly #api: ConsulApi;
  readonly #translate: Translate;
  readonly #listener: Listener<LinkedInstance>;
  readonly #known = new Map<string, Service>();
  /** Null until the first response. */
  #names: readonly string[] | null = null;
  #checks: ReadonlyMap<string, Check> | null = null;
  /** The services whose checks have changed. */
  readonly #changed = new Set<string>();
  readonly #bells = { catalog: new Bell(), checks: new Bell() };
  #lastRead = Promise.resolve();
  #isListed = false;

  constructor(api: ConsulApi, translate: Translate, listener: Listener<LinkedInstance>) {
    this.#api = api;
    this.#translate = translate;
    this.#listener = listener;
  }

  async follow(signal: AbortSignal): Promise<void> {
    await this.#followNodes(signal);
    await untilFirstEnds(signal, [
      (over) => this.#api.watch("catalog/services", catalog, over, (all) => this.#catalogChanged(all)),
      (over) => this.#api.watch("health/state/any", checks, over, (all) => this.#checksChanged(all)),
      (over) => this.#readAll(over),
      (over) => this.#readChanged(over),
    ]);
  }

  /** Resolves if the list is not served, is too large, or has no service. The other queries then take over. */
  async #followNodes(signal: AbortSignal): Promise<void> {
    const unusable = new Error("Consul no longer lists its nodes with their services");
    try {
      await this.#api.watchResponses("internal/ui/nodes", {}, signal, (request, response) => {
        if (!isSuccess(response) && response.status < 500 && ![408, 429].includes(response.status))
          throw unusable;
        const byService = servicesOn(bodyOf(request, response, wholeNodes));
        // Consul's servers are on every list, unless the token may not read them.
        if (!byService.delete("consul")) throw unusable;
        const names = new Set([...byService.keys(), ...this.#known.keys()]);
        this.#report([...names].map((name) => [name, this.#serviceOf(name, byService.get(name))]));
        this.#endPass();
      });
    } catch (error) {
      if ((error !== unusable && !(error instanceof TooLarge)) || this.#isListed) throw error;
    }
  }

  #serviceOf(name: string, found: Health | undefined): Service {
    if (found === undefined) return noService;
    const [known, digest] = [this.#known.get(name), hash("sha256", JSON.stringify(found))];
    return known?.digest === digest ? known : { digest, entries: this.#translate(name, found) };
  }

  #catalogChanged(services: z.output<typeof catalog>): void {
    this.#names = namesIn(services);
    this.#bells.catalog.ring();
  }

  #checksChanged(all: readonly Check[]): void {
    const before = this.#checks;
    const now = new Map(
      all.map((one) => [joinNames(one.Node, one.CheckID, one.ServiceName, one.Status), one]),
    );
    this.#checks = now;
    // The first response may be newer than the first read of a service.
    if (before === null) return this.#bells.catalog.ring();
    const nodes = new Set<string>();
    for (const key of new Set(now.keys()).symmetricDifference(before)) {
      const { Node, ServiceName } = (now.get(key) ?? before.get(key))!;
      if (ServiceName === "") nodes.add(Node);
      else if (isCopied(ServiceName)) this.#changed.add(ServiceName);
    }
    for (const [service, { entries }] of nodes.size > 0 ? this.#known : [])
      if (entries.some(({ id }) => nodes.has(splitNames(id)[0]!))) this.#changed.add(service);
    this.#bells.checks.ring();
  }

  async #readAll(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#bells.catalog.wait(Number.POSITIVE_INFINITY, signal);
      if (this.#names === null) continue;
      const startedAt = clock.now();
      const [listed, known] = [new Set(this.#names), new Set(this.#known.keys())];
      const staying = [...listed.intersection(known)];
      // All services that are gone at once, so that a mass loss is recognized.
      await this.#read([...listed.symmetricDifference(known)], signal);
      while (staying.length > 0) await this.#read(staying.splice(0, servicesPerPart), signal);
      this.#endPass();
      // So that these reads do not keep Consul busy.
      await sleep(clock, Math.min(2 * (clock.now() - startedAt), 5_000), signal);
    }
  }

  async #readChanged(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#bells.checks.wait(Number.POSITIVE_INFINITY, signal);
      const services = [...this.#changed];
      this.#changed.clear();
      await this.#read(services, signal);
    }
  }

  /** One read at a time, so that an older response never follows a newer one. */
  #read(services: readonly string[], signal: AbortSignal): Promise<void> {
    this.#lastRead = this.#lastRead.then(async () => {
      this.#report(
        await inParallel(services, async (name) => [name, await this.#service(name, signal)] as const),
      );
    });
    return this.#lastRead;
  }

  #report(read: readonly (readonly [string, Service])[]): void {
    const changed = read
      .map(([name, now]) => ({ name, now, before: this.#known.get(name) }))
      .filter(({ before, now }) => now !== before);
    for (const { name, now } of changed) this.#known.set(name, now);
    if (!this.#isListed) return;
    // A token may have lost its rights for some services. Several seldom empty at once for another reason.
    const emptied = changed.filter(({ before, now }) => now.entries.length === 0 && before?.entries.length);
    if (emptied.length > 1) return this.#list();
    const entries = changed.flatMap(({ now }) => now.entries);
    const ids = new Set(entries.map(({ id }) => id));
    const idsBefore = changed.flatMap(({ before }) => before?.entries.map(({ id }) => id) ?? []);
    const lost = idsBefore.filter((id) => !ids.has(id));
    this.#listener.changed(entries, lost);
  }

  /** After all services were read. */
  #endPass(): void {
    for (const [name, known] of this.#known) if (known === noService) this.#known.delete(name);
    const faults = [...this.#known.values()].map(({ fault }) => fault);
    if (faults.length > 0 && !faults.includes(undefined)) throw new Error(faults[0]);
    if (!this.#isListed) this.#list();
    this.#isListed = true;
  }

  #list(): void {
    this.#listener.listed([...this.#known.values()].flatMap(({ entries }) => entries));
  }

  /** A token that may not read nodes gets an empty list for every service, and no error. */
  async #service(name: string, signal: AbortSignal): Promise<Service> {
    const { http } = this.#api;
    // Consul ignores the parameter. If the other side is a Rollcall, its traffic split must not get into the copies.
    const path = this.#api.path(`health/service/${encodeURIComponent(name)}`, { "stored-weights": "true" });
    const request = { path, signal };
    // The service may come or go between the two responses, but hardly twice.
    for (let attempt = 1; attempt <= 2; attempt += 1) {
      const response = await http.ask(request).catch((error: unknown) => {
        if (error instanceof TooLarge) return null;
        throw error;
      });
      if (response === null)
        return unreadable(name, `Consul's response for the service ${name} is too large`);
      if ([400, 403, 414].includes(response.status))
        return unreadable(name, unexpected(request, response).message);
      const [known, digest] = [this.#known.get(name), hash("sha256", response.body)];
      // Every change of the catalog has all services read again, and nearly all are as before.
      if (known?.digest === digest) return known;
      const found = bodyOf(request, response, health);
      if (found.length > 0) return { digest, entries: this.#translate(name, found) };
      const listed = await http.read({ path: this.#api.path("catalog/services"), signal }, catalog);
      if (!namesIn(listed.body).includes(name)) return noService;
    }
    return unreadable(
      name,
      `Consul lists the service ${name} without instances. The token may lack the right to read nodes`,
    );
  }
}

/** One entry stands for all its instances. It is reported, and their copies stay. */
function unreadable(name: string, fault: string): Service {
  const place = { service: name, id: "", host: "", port: 0, weight: 1, tags: [], metadata: {} };
  const value = { ...place, status: "down", unsupported: fault } as const;
  const entry = {
    id: unreadableServiceId(name),
    value,
    owner: "original",
    digest: "",
    version: fault,
  } as const;
  return { digest: "", entries: [entry], fault };
}

/** The instances of each service, as the health API has them. Without the nodes of peers. */
function servicesOn(nodes: z.output<typeof wholeNodes>): Map<string, Health> {
  const instances = nodes.flatMap(({ PeerName, Services, Checks, ...Node }) => {
    const byService = Map.groupBy(Checks ?? [], ({ ServiceID }) => ServiceID);
    const checksOf = (id: string) => [...(byService.get("") ?? []), ...(byService.get(id) ?? [])];
    return ((!PeerName && Services) || []).map((Service) => ({
      Node,
      Service,
      Checks: checksOf(Service.ID),
    }));
  });
  return Map.groupBy(instances, ({ Service }) => Service.Service);
}

/** Consul always lists its own servers, except to a token without rights. */
function namesIn(services: z.output<typeof catalog>): readonly string[] {
  const names = Object.keys(services);
  if (names.length > 0) return names.filter(isCopied);
  throw new Error("Consul lists no service, not even itself. The token may lack the right to read services");
}

/** No URL can name a service called `..` or `a//b`. */
function isCopied(service: string): boolean {
  return service !== "consul" && !/(?:^|\/)\.{0,2}(?:\/|$)/.test(service);
}
