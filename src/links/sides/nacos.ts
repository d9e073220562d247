/** The instances in one namespace of Nacos, through its HTTP API v1: https://nacos.io/en/docs/v1/open-api/ */

import { z } from "zod";
import { inParallel } from "../tasks.ts";
import { clock, sleep } from "../../client/clock.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import { joinNames } from "../../base/lib/names.ts";
import {
  foreignEntry,
  foreignMarks,
  givenMetadata,
  type InstanceEntry,
  type LinkedInstance,
} from "../instances.ts";
import { bodyOf, isSuccess, refusalOf, unexpected, type Remote } from "../remote.ts";
import {
  copyTtlMs,
  digestOf,
  type Copy,
  type Listener,
  type Put,
  type Refusal,
  type Target,
} from "../side.ts";
import { NacosApi } from "./nacos-api.ts";

const host = z.object({
  ip: z.string(),
  port: z.number(),
  valid: z.boolean().nullish(),
  healthy: z.boolean().nullish(),
  enabled: z.boolean().nullish(),
  weight: z.number().nullish(),
  metadata: z.record(z.string(), z.coerce.string()).nullish(),
});
const catalog = z.array(
  z.object({
    serviceName: z.string(),
    groupName: z.string(),
    clusterMap: z.record(z.string(), z.object({ hosts: z.array(host).nullish() })).nullish(),
  }),
);

const defaultGroup = "DEFAULT_GROUP";
const defaultCluster = "DEFAULT";
const weightMax = 10_000;

export class NacosSide implements Target<LinkedInstance> {
  readonly name = "nacos";
  readonly #api: NacosApi;
  readonly #mark: string;
  readonly #pollMs: number;
  #pageSize = 1_000;

  constructor(remote: Remote, mark: string, pollMs: number) {
    this.#api = new NacosApi(remote);
    this.#mark = mark;
    this.#pollMs = pollMs;
  }

  /** Nacos pushes only services that a client names, so new ones must be polled for anyway. */
  async follow(listener: Listener<LinkedInstance>, signal: AbortSignal): Promise<void> {
    for (;;) {
      listener.listed(await this.#list(signal));
      await sleep(clock, this.#pollMs, signal);
    }
  }

  /**
   * The list for clients hides disabled instances, and may call failing ones healthy. Pages are offsets into a set that
   * changes, so this asks for one page that holds everything.
   */
  async #list(signal: AbortSignal): Promise<readonly InstanceEntry[]> {
    for (; ; this.#pageSize *= 4) {
      const page = { withInstances: "true", pageNo: "1", pageSize: String(this.#pageSize) };
      const asked = await this.#api.ask(
        "GET",
        "ns/catalog/services",
        { ...page, ...this.#namespace },
        { signal },
      );
      const services = bodyOf(...asked, catalog);
      if (services.length >= this.#pageSize) continue;
      return services.flatMap(({ serviceName, groupName, clusterMap }) => {
        const name = serviceName.slice(serviceName.indexOf("@@") < 0 ? 0 : serviceName.indexOf("@@") + 2);
        const service = groupName === defaultGroup ? name : `${groupName}@@${name}`;
        return Object.entries(clusterMap ?? {}).flatMap(([cluster, { hosts }]) =>
          (hosts ?? []).map((one) => this.#entryOf(service, cluster, one)),
        );
      });
    }
  }

  #entryOf(service: string, cluster: string, given: z.output<typeof host>): InstanceEntry {
    const { version, ...metadata } = given.metadata ?? {};
    const address = { host: given.ip, port: given.port };
    const isHealthy = given.valid ?? given.healthy ?? true;
    const instance: LinkedInstance = {
      service,
      id: hostAndPort(address),
      ...address,
      zone: cluster === defaultCluster ? undefined : cluster,
      version: version || undefined,
      // 0.5 must not become 0, which gets no calls.
      weight: Math.ceil(given.weight ?? 1),
      tags: [],
      metadata,
      status: given.enabled === false ? "draining" : isHealthy ? "up" : "down",
    };
    const entry = foreignEntry("", instance, this.#mark);
    // Nacos lists an address once for each client, so an original can stand beside a copy.
    return { ...entry, id: idOf(instance, entry.owner) };
  }

  fit(original: LinkedInstance): Copy<LinkedInstance> {
    const { service, host, port, version } = original;
    const given = Object.entries(givenMetadata(original)).filter(([key]) => !key.startsWith("preserved."));
    const value = {
      service,
      id: hostAndPort(original),
      host,
      port,
      zone: /^[0-9A-Za-z-]+$/.test(original.zone ?? "") ? original.zone : undefined,
      weight: Math.min(original.weight, weightMax),
      tags: [],
      metadata: { ...Object.fromEntries(given), ...(version && { version }) },
      // A heartbeat would make an unhealthy copy healthy again, so it is disabled instead.
      status: original.status === "up" ? "up" : "draining",
    } as const;
    return { id: idOf(value, "this link"), value, digest: digestOf(value) };
  }

  /** It registers for changes too: metadata of Nacos' update call would outlive the instance. */
  async put(puts: readonly Put<LinkedInstance>[], signal: AbortSignal): Promise<readonly Refusal[]> {
    const taken = await this.#takenAddresses(signal);
    return inParallel(puts, async ({ copy: { value, digest } }) => {
      if (taken.has(idOf(value, ""))) return "Nacos has another registration for this address";
      const metadata = {
        ...value.metadata,
        ...foreignMarks(this.#mark, digest),
        "preserved.heart.beat.timeout": String(copyTtlMs),
        "preserved.ip.delete.timeout": String(copyTtlMs),
      };
      const fields = {
        weight: String(value.weight),
        enabled: String(value.status === "up"),
        metadata: JSON.stringify(metadata),
      };
      return refusalOf(
        ...(await this.#api.ask("POST", "ns/instance", { ...this.#nameOf(value), ...fields }, { signal })),
      );
    });
  }

  async remove(copies: readonly InstanceEntry[], signal: AbortSignal): Promise<readonly Refusal[]> {
    // A provider that registers over HTTP replaces the copy at its address. One that uses gRPC stands beside it.
    const present = new Set((await this.#list(signal)).map(({ id }) => id));
    return inParallel(copies, async ({ id, value }) =>
      present.has(id)
        ? refusalOf(...(await this.#api.ask("DELETE", "ns/instance", this.#nameOf(value), { signal })))
        : null,
    );
  }

  /** A heartbeat without the instance never registers it, so it cannot bring back a removed copy. */
  async keepAlive(copies: readonly InstanceEntry[], signal: AbortSignal): Promise<void> {
    await inParallel(copies, async ({ value }) => {
      const asked = await this.#api.ask("PUT", "ns/instance/beat", this.#nameOf(value), { signal });
      if (!isSuccess(asked[1])) throw unexpected(...asked);
    });
  }

  close(): void {
    this.#api.close();
  }

  /** Nacos has no conditional writes, so this looks just before it writes. */
  async #takenAddresses(signal: AbortSignal): Promise<ReadonlySet<string>> {
    const others = (await this.#list(signal)).filter(({ owner }) => owner !== "this link");
    return new Set(others.map(({ value }) => idOf(value, "")));
  }

  get #namespace(): Record<string, string> {
    return { namespaceId: this.#api.namespace || "public" };
  }

  #nameOf({ service, host, port, zone = defaultCluster }: LinkedInstance): Record<string, string> {
    const serviceName = service.includes("@@") ? service : `${defaultGroup}@@${service}`;
    const groupName = serviceName.slice(0, serviceName.indexOf("@@"));
    return {
      ...this.#namespace,
      serviceName,
      groupName,
      clusterName: zone,
      ip: host,
      port: String(port),
      ephemeral: "true",
    };
  }
}

function idOf({ service, id }: LinkedInstance, owner: string): string {
  return joinNames(service, id) + (owner === "" || owner === "original" ? "" : ` (copy of ${owner})`);
}
