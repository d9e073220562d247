/** The instances in Consul's catalog: https://developer.hashicorp.com/consul/api-docs/catalog */

import { z } from "zod";
import { clock, sleep } from "../../client/clock.ts";
import { joinNames } from "../../lib/names.ts";
import {
  foreignEntry,
  foreignMarks,
  givenMetadata,
  takesCalls,
  type InstanceEntry,
  type LinkedInstance,
} from "../instances.ts";
import { inTurns, type Remote } from "../remote.ts";
import { digestOf, type Copy, type Follower, type Put, type Refusal, type Target } from "../side.ts";
import { Bell, untilFirstEnds } from "../tasks.ts";
import { ConsulApi } from "./consul-api.ts";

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

type Health = z.output<typeof health>;

/** Consul's limits for `Meta`, less the two marks. */
const metaPairsMax = 62;
const metaValueBytesMax = 512;
const metaKey = /^(?!consul-)[\w-]{1,128}$/;

export class ConsulSide implements Target<LinkedInstance> {
  readonly name = "consul";
  readonly #api: ConsulApi;
  readonly #mark: string;
  /** Copies are on a node without an agent. An agent would remove services that it does not know. */
  readonly #node: string;

  constructor(remote: Remote, mark: string) {
    this.#api = new ConsulApi(remote);
    this.#mark = mark;
    this.#node = `rollcall-${mark.replaceAll(/[^A-Za-z0-9-]/g, "-")}`;
  }

  /**
   * Two blocking queries tell of every change: that of the checks names the service, and that of the catalog covers
   * instances without checks. One query for each service would exceed Consul's limit of connections.
   */
  async follow(follower: Follower<LinkedInstance>, signal: AbortSignal): Promise<void> {
    const known = new Map<string, readonly InstanceEntry[]>();
    const changed = new Set<string>();
    const [catalogBell, checksBell] = [new Bell(), new Bell()];
    let turn = Promise.resolve();
    /** One read at a time for each service, so that an older response never follows a newer one. */
    const inOrder = (work: () => Promise<void>): Promise<void> => (turn = turn.then(work));
    let isListed = false;

    const reread = async (services: readonly string[], over: AbortSignal): Promise<void> => {
      const lists = await this.#instancesOf(services, over);
      const ids = new Set(lists.flat().map(({ id }) => id));
      const lost = services.flatMap((service) => known.get(service) ?? []).filter(({ id }) => !ids.has(id));
      for (const [i, service] of services.entries()) known.set(service, lists[i]!);
      if (!isListed) return;
      // A token may have lost its rights for some services. Several seldom empty at once for another reason.
      const emptied = new Set(
        lost.map(({ value }) => value.service).filter((name) => known.get(name)?.length === 0),
      );
      if (emptied.size > 1) follower.listed([...known.values()].flat());
      else
        follower.changed(
          lists.flat(),
          lost.map(({ id }) => id),
        );
    };

    let names: readonly string[] | null = null;
    const watchCatalog = (over: AbortSignal): Promise<void> =>
      this.#api.watch("catalog/services", catalog, over, (services) => {
        if (services === null) return isListed ? follower.changed([], []) : undefined;
        names = namesIn(services);
        catalogBell.ring();
      });
    const readCatalog = async (over: AbortSignal): Promise<void> => {
      for (;;) {
        await catalogBell.wait(Number.POSITIVE_INFINITY, over);
        if (names === null) continue;
        const startedAt = clock.now();
        const [listed, unlisted] = [new Set(names), new Set(known.keys())];
        // Services that are new or gone come first. The others are read in parts, between which changes of checks pass.
        const [same, different] = [listed.intersection(unlisted), listed.symmetricDifference(unlisted)];
        const parts = [[...different], ...partsOf([...same], 50)];
        for (const part of parts) await inOrder(() => reread(part, over));
        for (const [service, { length }] of known) if (length === 0) known.delete(service);
        if (!isListed) follower.listed([...known.values()].flat());
        isListed = true;
        // Consul spends a third of the time on these reads at most.
        await sleep(clock, Math.min(2 * (clock.now() - startedAt), 5_000), over);
      }
    };

    let before: ReadonlyMap<string, z.output<typeof check>> | null = null;
    const watchChecks = (over: AbortSignal): Promise<void> =>
      this.#api.watch("health/state/any", checks, over, (all) => {
        if (all === null) return;
        const now = new Map(
          all.map((one) => [joinNames(one.Node, one.CheckID, one.ServiceName, one.Status), one]),
        );
        const differing = [...new Set(now.keys()).symmetricDifference(before ?? now)].map(
          (key) => (now.get(key) ?? before?.get(key))!,
        );
        // The first response may be newer than the first read of a service.
        if (before === null) catalogBell.ring();
        before = now;
        const nodes = new Set(
          differing.filter(({ ServiceName }) => ServiceName === "").map(({ Node }) => Node),
        );
        for (const { ServiceName } of differing)
          if (!["", "consul"].includes(ServiceName)) changed.add(ServiceName);
        for (const [service, entries] of nodes.size > 0 ? known : [])
          if (entries.some(({ id }) => nodes.has(nodeIn(id)))) changed.add(service);
        checksBell.ring();
      });
    const readChanged = async (over: AbortSignal): Promise<void> => {
      for (;;) {
        await checksBell.wait(Number.POSITIVE_INFINITY, over);
        const services = [...changed];
        changed.clear();
        if (services.length > 0) await inOrder(() => reread(services, over));
      }
    };
    await untilFirstEnds(signal, [watchCatalog, readCatalog, watchChecks, readChanged]);
  }

  /** A token that may not read nodes gets an empty list for every service, and no error. */
  async #instancesOf(
    services: readonly string[],
    signal: AbortSignal,
  ): Promise<(readonly InstanceEntry[])[]> {
    const read = async (service: string): Promise<Health> => {
      const path = this.#api.path(`health/service/${encodeURIComponent(service)}`);
      return (await this.#api.http.read({ path, signal }, health)).body;
    };
    let inCatalog: Promise<readonly string[]> | undefined;
    const readCatalog = async () =>
      namesIn(
        (await this.#api.http.read({ path: this.#api.path("catalog/services"), signal }, catalog)).body,
      );
    return inTurns(services, async (service) => {
      let found = await read(service);
      // The service may be new, or gone, since the other response.
      if (found.length === 0 && (await (inCatalog ??= readCatalog())).includes(service)) {
        found = await read(service);
        if (found.length === 0 && (await readCatalog()).includes(service))
          throw new Error(
            `Consul lists the service ${service} without instances. The token may lack the right to read nodes`,
          );
      }
      return this.#entriesOf(service, found);
    });
  }

  #entriesOf(service: string, body: Health): readonly InstanceEntry[] {
    // Consul ignores the case of the name. A kind is a proxy or gateway of the mesh.
    const own = body.filter(({ Service }) => Service.Service === service && !Service.Kind);
    return own.map(({ Node, Service, Checks }) => {
      const failing = Checks.filter(({ Status }) => Status === "critical");
      const isInMaintenance = failing.some(({ CheckID }) => /^_(?:node|service)_maintenance/.test(CheckID));
      const isWarning = Checks.some(({ Status }) => Status === "warning");
      const instance: LinkedInstance = {
        service,
        id: Node.Node === this.#node ? Service.ID : `${Service.ID}@${Node.Node}`,
        host: Service.Address || Node.Address,
        port: Service.Port ?? 0,
        zone: Service.Locality?.Zone || undefined,
        weight: (isWarning ? Service.Weights?.Warning : Service.Weights?.Passing) ?? 1,
        tags: Service.Tags ?? [],
        metadata: Service.Meta ?? {},
        status: isInMaintenance ? "draining" : failing.length > 0 ? "down" : "up",
      };
      const entry = foreignEntry(joinNames(Node.Node, Service.ID), instance, this.#mark);
      const isElsewhere = entry.owner === "this link" && Node.Node !== this.#node;
      return isElsewhere ? { ...entry, owner: "another link" } : entry;
    });
  }

  fit(original: LinkedInstance): Copy<LinkedInstance> | { unfit: string } {
    const { service, host, port, tags, weight } = original;
    if (service === "consul") return { unfit: "Consul keeps the name consul for its servers" };
    const pairs = Object.entries(givenMetadata(original));
    const isValid = ([key, text]: [string, string]) =>
      metaKey.test(key) && Buffer.byteLength(text) <= metaValueBytesMax;
    const metadata = Object.fromEntries(pairs.filter(isValid).slice(0, metaPairsMax));
    const lost = pairs.map(([key]) => key).filter((key) => !Object.hasOwn(metadata, key));
    const status = takesCalls(original) ? "up" : "down";
    const id = joinNames(service, original.id).replace("/", ":");
    const value = { service, id, host, port, tags, weight: Math.max(weight, 1), metadata, status } as const;
    const omitted = lost.length === 0 ? undefined : `Consul cannot hold the metadata ${lost.join(", ")}`;
    return { id: joinNames(this.#node, id), value, digest: digestOf(value), omitted };
  }

  put(puts: readonly Put<LinkedInstance>[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inTurns(puts, ({ copy: { value, digest } }) => {
      const body = {
        Node: this.#node,
        // Consul requires it. Every copy has an address of its own.
        Address: "127.0.0.1",
        NodeMeta: { "external-node": "true", "external-probe": "false" },
        Service: {
          ID: value.id,
          Service: value.service,
          Address: value.host,
          Port: value.port,
          Tags: value.tags,
          Weights: { Passing: value.weight, Warning: 1 },
          Meta: { ...value.metadata, ...foreignMarks(this.#mark, digest) },
        },
        Check: {
          CheckID: `service:${value.id}`,
          Name: "Status in Rollcall",
          ServiceID: value.id,
          Status: value.status === "up" ? "passing" : "critical",
        },
      };
      return this.#api.http.write({ method: "PUT", path: this.#api.path("catalog/register"), body, signal });
    });
  }

  remove(copies: readonly InstanceEntry[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inTurns(copies, ({ value }) => this.#deregister({ ServiceID: value.id }, signal));
  }

  async cleanUp(signal: AbortSignal): Promise<void> {
    await this.#deregister({}, signal);
  }

  close(): void {
    this.#api.http.close();
  }

  /** Without a service, it removes the link's node. */
  #deregister(service: { readonly ServiceID?: string }, signal: AbortSignal): Promise<Refusal> {
    const body = { Node: this.#node, ...service };
    return this.#api.http.write({ method: "PUT", path: this.#api.path("catalog/deregister"), body, signal });
  }
}

/** Consul always lists its own servers, except to a token without rights. */
function namesIn(services: z.output<typeof catalog>): readonly string[] {
  const names = Object.keys(services);
  if (names.length === 0)
    throw new Error(
      "Consul lists no service, not even itself. The token may lack the right to read services",
    );
  // No URL can name a service called ".." or "a//b".
  return names.filter((name) => name !== "consul" && !/(?:^|\/)\.{0,2}(?:\/|$)/.test(name));
}

function nodeIn(entryId: string): string {
  return decodeURIComponent(entryId.slice(0, entryId.indexOf("/")));
}

function partsOf<Item>(items: readonly Item[], size: number): Item[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, i) =>
    items.slice(i * size, (i + 1) * size),
  );
}
