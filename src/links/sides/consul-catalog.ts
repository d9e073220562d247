/**
 * Follows Consul's catalog. Two blocking queries tell of every change: that of the checks names the service, and that of
 * the catalog covers instances without checks. One query for each service would exceed Consul's limit of connections.
 */

import { z } from "zod";
import { clock, sleep } from "../../client/clock.ts";
import { joinNames, splitNames } from "../../lib/names.ts";
import type { InstanceEntry, LinkedInstance } from "../instances.ts";
import { inTurns } from "../remote.ts";
import type { Follower } from "../side.ts";
import { Bell, untilFirstEnds } from "../tasks.ts";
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

/** Changes of checks are read between such parts of the catalog. */
const servicesPerPart = 25;

export class ConsulCatalog {
  readonly #api: ConsulApi;
  readonly #translate: Translate;
  readonly #follower: Follower<LinkedInstance>;
  readonly #known = new Map<string, readonly InstanceEntry[]>();
  /** Null until the first response. */
  #names: readonly string[] | null = null;
  #checks: ReadonlyMap<string, Check> | null = null;
  /** The services whose checks have changed. */
  readonly #changed = new Set<string>();
  readonly #bells = { catalog: new Bell(), checks: new Bell() };
  #lastRead = Promise.resolve();
  #isListed = false;

  constructor(api: ConsulApi, translate: Translate, follower: Follower<LinkedInstance>) {
    this.#api = api;
    this.#translate = translate;
    this.#follower = follower;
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
    for (const [service, entries] of nodes.size > 0 ? this.#known : [])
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
      for (const [service, { length }] of this.#known) if (length === 0) this.#known.delete(service);
      if (!this.#isListed) this.#follower.listed([...this.#known.values()].flat());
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
      const lists = await inTurns(services, async (service) =>
        this.#translate(service, await this.#healthOf(service, signal)),
      );
      const ids = new Set(lists.flat().map(({ id }) => id));
      const lost = services
        .flatMap((service) => this.#known.get(service) ?? [])
        .filter(({ id }) => !ids.has(id));
      const emptied = services.filter(
        (service, i) => lists[i]?.length === 0 && this.#known.get(service)?.length,
      );
      for (const [i, service] of services.entries()) this.#known.set(service, lists[i]!);
      if (!this.#isListed) return;
      // A token may have lost its rights for some services. Several seldom empty at once for another reason.
      if (emptied.length > 1) return this.#follower.listed([...this.#known.values()].flat());
      const lostIds = lost.map(({ id }) => id);
      this.#follower.changed(lists.flat(), lostIds);
    });
    return this.#lastRead;
  }

  /** A token that may not read nodes gets an empty list for every service, and no error. */
  async #healthOf(service: string, signal: AbortSignal): Promise<Health> {
    const { http } = this.#api;
    // The service may come or go between the two responses, but hardly twice.
    for (let attempt = 1; attempt <= 2; attempt += 1) {
      const path = this.#api.path(`health/service/${encodeURIComponent(service)}`);
      const { body } = await http.read({ path, signal }, health);
      if (body.length > 0) return body;
      const listed = await http.read({ path: this.#api.path("catalog/services"), signal }, catalog);
      if (!namesIn(listed.body).includes(service)) return [];
    }
    throw new Error(
      `Consul lists the service ${service} without instances. The token may lack the right to read nodes`,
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
