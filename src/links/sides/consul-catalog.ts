/**
 * Follows Consul's catalog. Two blocking queries report every change. The query for checks names the service, and the
 * query for the catalog covers instances without checks. One query for each service would exceed Consul's limit of
 * connections.
 */

import { hash } from "node:crypto";
import { z } from "zod";
import { clock, sleep } from "../../client/clock.ts";
import { joinNames, splitNames } from "../../base/lib/names.ts";
import type { InstanceEntry, LinkedInstance } from "../instances.ts";
import { bodyOf } from "../remote.ts";
import type { Listener } from "../side.ts";
import { Bell, inParallel, untilFirstEnds } from "../tasks.ts";
import type { ConsulApi } from "./consul-api.ts";

const catalog = z.record(z.string(), z.unknown());
const check = z.object({
  Node: z.string(),
  CheckID: z.string(),
  Status: z.string(),
  ServiceName: z.string().default(""),
});
const checks = z.array(check);
const health = z.array(
  z.object({
    Node: z.object({ Node: z.string(), Address: z.string() }),
    Service: z.object({
      ID: z.string(),
      Service: z.string(),
      Kind: z.string().nullish(),
      Address: z.string().nullish(),
      Port: z.number().nullish(),
      Tags: z.array(z.string()).nullish(),
      Meta: z.record(z.string(), z.string()).nullish(),
      Weights: z.object({ Passing: z.number(), Warning: z.number() }).nullish(),
      Locality: z.object({ Zone: z.string().nullish() }).nullish(),
    }),
    Checks: checks,
  }),
);

export type Health = z.output<typeof health>;

type Check = z.output<typeof check>;
/** The id of each entry begins with its node. */
type Translate = (service: string, found: Health) => readonly InstanceEntry[];

interface Service {
  /** A digest of Consul's response. */
  readonly digest: string;
  readonly entries: readonly InstanceEntry[];
}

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

  follow(signal: AbortSignal): Promise<void> {
    return untilFirstEnds(signal, [
      (over) => this.#api.watch("catalog/services", catalog, over, (all) => this.#catalogChanged(all)),
      (over) => this.#api.watch("health/state/any", checks, over, (all) => this.#checksChanged(all)),
      (over) => this.#readAll(over),
      (over) => this.#readChanged(over),
    ]);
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
      for (const [service, { digest }] of this.#known) if (digest === "") this.#known.delete(service);
      if (!this.#isListed) this.#list();
      this.#isListed = true;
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
      const read = await inParallel(services, async (name) => ({
        name,
        before: this.#known.get(name),
        now: await this.#service(name, signal),
      }));
      const changed = read.filter(({ before, now }) => now !== before);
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
    });
    return this.#lastRead;
  }

  #list(): void {
    this.#listener.listed([...this.#known.values()].flatMap(({ entries }) => entries));
  }

  /** A token that may not read nodes gets an empty list for every service, and no error. */
  async #service(name: string, signal: AbortSignal): Promise<Service> {
    const { http } = this.#api;
    const request = { path: this.#api.path(`health/service/${encodeURIComponent(name)}`), signal };
    // The service may come or go between the two responses, but hardly twice.
    for (let attempt = 1; attempt <= 2; attempt += 1) {
      const response = await http.ask(request);
      const [known, digest] = [this.#known.get(name), hash("sha256", response.body)];
      // Every change of the catalog has all services read again, and nearly all are as before.
      if (known?.digest === digest) return known;
      const found = bodyOf(request, response, health);
      if (found.length > 0) return { digest, entries: this.#translate(name, found) };
      const listed = await http.read({ path: this.#api.path("catalog/services"), signal }, catalog);
      if (!namesIn(listed.body).includes(name)) return { digest: "", entries: [] };
    }
    throw new Error(
      `Consul lists the service ${name} without instances. The token may lack the right to read nodes`,
    );
  }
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
