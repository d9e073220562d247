/** The instances in one namespace of Nacos, through its HTTP API. */

import { z } from "zod";
import { inParallel } from "../../client/lib/in-parallel.ts";
import { clock, sleep } from "../../client/lib/clock.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import { linkMarks } from "../../base/lib/link-marks.ts";
import { joinNames } from "../../base/lib/names.ts";
import {
  defaultCluster,
  facts,
  generatedId,
  heartbeatTimes,
  hostFrom,
  registrationOf,
} from "../../protocols/nacos/naming/instances.ts";
import {
  groupedName,
  readService,
  registryServiceName,
  type NacosService,
} from "../../protocols/nacos/names.ts";
import {
  foreignEntry,
  foreignMarks,
  sorted,
  takesCalls,
  type InstanceEntry,
  type LinkedInstance,
  type Metadata,
} from "../instances.ts";
import { isSuccess, refusalOf, unexpected, type Remote } from "../remote.ts";
import {
  digestOf,
  keepAliveMs,
  type Copy,
  type Listener,
  type Put,
  type Refusal,
  type Target,
} from "../side.ts";
import { dataOf, isAbsent, NacosApi, onePage, wholePage } from "./nacos-api.ts";

const listedHost = z.object({
  ip: z.string(),
  port: z.number(),
  valid: z.boolean().nullish(),
  healthy: z.boolean().nullish(),
  enabled: z.boolean().nullish(),
  // Nacos also takes "NaN", which its Java client counts as 1.
  weight: z.number().nullish().catch(1),
  metadata: z.record(z.string(), z.coerce.string()).nullish(),
  // The catalog of version 1 leaves these details out.
  ephemeral: z.boolean().optional(),
  instanceId: z.string().nullish(),
});
const hostList = z.array(listedHost);
const listedService = z.object({
  serviceName: z.string(),
  groupName: z.string(),
  clusterMap: z.record(z.string(), z.object({ hosts: hostList.nullish() })).nullish(),
});
const catalog = [z.array(listedService), wholePage(listedService)] as const;
const clusterDetails = [z.object({ list: hostList }).transform(({ list }) => list), hostList] as const;

interface Cluster {
  readonly service: NacosService;
  readonly name: string;
  readonly hosts: readonly z.output<typeof listedHost>[];
}

interface Written {
  /** Null for a removal. */
  readonly digest: string | null;
  readonly at: number;
  wasListed?: true;
}

const weightMax = 10_000;
/** Of all keys and values of an instance. */
const metadataCharsMax = 1_024;
/** Nacos drops a silent HTTP client after this time, whatever the timeouts of its instances are. */
const silenceMsMax = 180_000;
const timeoutKeys = ["preserved.heart.beat.timeout", "preserved.ip.delete.timeout"];
/** Begins the digest of a copy that was written as unhealthy. Another copy is unhealthy only for lack of heartbeats. */
const unhealthySign = "!";
/** Begins the digest of a healthy copy that was written as disabled, or with the weight 0. */
const drainedSign = "~";
/** Nacos lists a write after about a second. */
const listedWithinMs = 3_000;
/** Nacos keeps an update for a minute after its instance has gone, and a little longer until it cleans up. */
const updateKeptMs = 90_000;
/** Before writes to more services than this, the whole catalog is cheaper than one request for each. */
const singleReadsMax = 8;

export class NacosSide implements Target<LinkedInstance> {
  readonly name = "nacos";
  readonly durability = "volatile";
  /** For copies that have no room for longer timeouts. Nacos' default is 15 s. */
  readonly keepAliveMs = 3_000;
  readonly #api: NacosApi;
  readonly #mark: string;
  readonly #pollMs: number;
  /** The entries of each cluster, by the digest of what the catalog says of it. */
  #clusters = new Map<string, readonly InstanceEntry[]>();
  /** The copies in the last list. */
  #copies = new Map<string, InstanceEntry>();
  #renewedAt = new Map<string, number>();
  /** Recent removals, and the registrations that no list has confirmed. */
  readonly #written = new Map<string, Written>();
  /** The ids of the copies that somebody has updated. See `#unmarkUpdate`. */
  readonly #updated = new Set<string>();

  constructor(remote: Remote, mark: string, pollMs: number) {
    this.#api = new NacosApi(remote);
    this.#mark = mark;
    this.#pollMs = pollMs;
  }

  /** Nacos pushes only services that a client names, so new ones must be polled for anyway. */
  async follow(listener: Listener<LinkedInstance>, signal: AbortSignal): Promise<void> {
    for (let before: readonly string[] | null = null; ;) {
      const entries = await this.#list(signal);
      const ids = new Set(entries.map(({ id }) => id));
      const copies = entries.filter(({ owner }) => owner === "this link");
      // New copies come first. Otherwise a provider that leaves just after its successor's start looks like a mass loss.
      const added = copies.filter(({ id }) => !this.#copies.has(id));
      // One entry is no mass loss either, even if it was the only one.
      const gone = before?.filter((id) => !ids.has(id)) ?? [];
      if (before !== null) listener.changed(added, gone.length === 1 ? gone : []);
      before = [...ids];
      this.#noticeUpdates(copies);
      listener.listed(entries);
      await sleep(clock, this.#pollMs, signal);
    }
  }

  /** Reads the details only of clusters that have changed. */
  async #list(signal: AbortSignal): Promise<readonly InstanceEntry[]> {
    const known = new Map<string, readonly InstanceEntry[]>();
    const lists = await inParallel(await this.#catalog("", signal), async (cluster) => {
      const digest = digestOf(cluster);
      const entries = this.#clusters.get(digest) ?? (await this.#detailedEntries(cluster, signal));
      if (entries.length === cluster.hosts.length) known.set(digest, entries);
      return entries;
    });
    this.#clusters = known;
    // Nacos lists an address once for each client, so an original can stand beside a copy. An original that stands alone
    // has the id of the copy, so that the copy is written as soon as the original has gone.
    const isCopy = ({ owner }: InstanceEntry): number => Number(owner === "this link");
    return [...Map.groupBy(lists.flat(), ({ id }) => id).values()].flatMap((twins) =>
      twins
        .toSorted((left, right) => isCopy(right) - isCopy(left))
        .map((entry, i) => (i === 0 ? entry : { ...entry, id: `${entry.id} (${i + 1})` })),
    );
  }

  /**
   * The services whose name contains `part`. The list for clients hides disabled instances, and may call failing ones
   * healthy.
   */
  async #catalog(part: string, signal: AbortSignal): Promise<readonly Cluster[]> {
    const parameters = { withInstances: "true", ...onePage, ...this.#namespace, serviceNameParam: part };
    const services = dataOf(await this.#api.ask("services", parameters, { signal }), ...catalog);
    return services.flatMap(({ serviceName, groupName, clusterMap }) =>
      Object.entries(clusterMap ?? {}).map(([name, { hosts }]) => ({
        service: readService(serviceName, groupName),
        name,
        hosts: hosts ?? [],
      })),
    );
  }

  /** Without the instances that have gone since the catalog was read. */
  async #detailedEntries(cluster: Cluster, signal: AbortSignal): Promise<readonly InstanceEntry[]> {
    const asListed = () => cluster.hosts.map((host) => this.#entryOf(cluster, host));
    if (cluster.hosts.every(({ ephemeral }) => ephemeral !== undefined)) return asListed();
    const name = { ...this.#namespace, serviceName: groupedName(cluster.service), clusterName: cluster.name };
    const asked = await this.#api.ask("instances", { ...name, ...onePage }, { signal });
    // Nacos refuses some names that it has stored, and groups that the user may only list. The catalog has what calls need.
    if ([400, 403].includes(asked[1].status)) return asListed();
    const list = isAbsent(asked[1]) ? [] : dataOf(asked, ...clusterDetails);
    const details = new Map(list.map((one) => [`${one.ip} ${one.port}`, one]));
    return cluster.hosts.flatMap((host) => {
      const found = details.get(`${host.ip} ${host.port}`);
      return found === undefined ? [] : this.#entryOf(cluster, host, found);
    });
  }

  #entryOf({ service, name }: Cluster, host: Cluster["hosts"][number], details = host): InstanceEntry {
    const isGenerated = details.instanceId === generatedId(host.ip, host.port, name, service);
    const fields = registrationOf({
      ...host,
      metadata: this.#withUsualMarks(host.metadata ?? {}),
      healthy: host.valid ?? host.healthy,
      clusterName: name,
      instanceId: isGenerated ? null : details.instanceId,
    });
    const instance = {
      service: registryServiceName(service),
      id: hostAndPort(fields),
      ...fields,
      tags: [],
      metadata: { ...fields.metadata, ...(details.ephemeral === false && { [facts.persistent]: "true" }) },
    };
    const entry = foreignEntry(idOf(instance), instance, this.#mark);
    // Nacos probes a persistent copy, so `keepAlive` cannot make it unhealthy.
    if (entry.owner === "this link" && details.ephemeral === false && getsUnwantedCalls(entry))
      return { ...entry, warning: "an edit in Nacos keeps it online, although its original takes no calls" };
    return entry.owner === "another link" ? { ...entry, id: `${entry.id} (copy of another link)` } : entry;
  }

  /** Nacos itself changes only the health of a copy, and every write of the link changes the digest. */
  #noticeUpdates(copies: readonly InstanceEntry[]): void {
    const updatable = ({ value }: InstanceEntry): string => {
      const { weight, enabled, metadata } = nacosHost(value);
      return digestOf(weight, enabled, sorted(Object.entries(metadata)));
    };
    for (const copy of copies) {
      const before = this.#copies.get(copy.id);
      const hasChanged = before?.digest === copy.digest && before.version !== copy.version;
      if (hasChanged && updatable(before) !== updatable(copy)) this.#updated.add(copy.id);
    }
    this.#copies = new Map(copies.map((copy) => [copy.id, copy]));
    for (const id of this.#updated) if (!this.#copies.has(id)) this.#updated.delete(id);
    for (const [id, written] of this.#written) {
      const { digest = null } = this.#copies.get(id) ?? {};
      if (clock.now() - written.at > updateKeptMs || (digest !== null && digest === written.digest))
        this.#written.delete(id);
      else if (digest === written.digest) written.wasListed = true;
    }
  }

  fit(original: LinkedInstance): Copy<LinkedInstance> {
    const host = nacosHost(original);
    const { ip, port, ephemeral, healthy } = host;
    const clusterName = /^[0-9A-Za-z-]{1,64}$/.test(host.clusterName) ? host.clusterName : defaultCluster;
    const isIdChosen = host.instanceId !== generatedId(ip, port, host.clusterName, serviceOf(original));
    const lacks = [
      ...(clusterName === host.clusterName ? [] : [`the cluster name ${host.clusterName}`]),
      ...(host.weight > weightMax ? [`a weight above ${weightMax}`] : []),
      ...(isIdChosen ? ["an instance id that the provider chose"] : []),
    ];
    const fields = registrationOf({
      ...host,
      instanceId: null,
      clusterName,
      weight: Math.min(host.weight, weightMax),
      // Nacos probes a persistent copy, and would find it healthy whenever its port is open.
      enabled: host.enabled && (healthy || ephemeral),
      metadata: this.#withTimeouts(host.metadata),
    });
    const metadata = { ...fields.metadata, ...(!ephemeral && { [facts.persistent]: "true" }) };
    const value = {
      service: original.service,
      id: hostAndPort(fields),
      ...fields,
      tags: [],
      metadata: sorted(Object.entries(metadata)),
    };
    const omitted = lacks.length === 0 ? undefined : `Nacos does not take ${lacks.join(", or ")}`;
    const sign = healthy ? (takesCalls(value) ? "" : drainedSign) : unhealthySign;
    return { id: idOf(value), value, digest: sign + digestOf(value), omitted };
  }

  /** Long timeouts let a copy outlive its link. If they do not fit, only those that the original has are raised. */
  #withTimeouts(metadata: Metadata): Metadata {
    const raised = (keys: readonly string[]): Metadata => {
      const short = keys.filter((key) => !(Number(metadata[key]) >= silenceMsMax));
      return { ...metadata, ...Object.fromEntries(short.map((key) => [key, String(silenceMsMax)])) };
    };
    const hasRoom = fits(this.#marked(raised(timeoutKeys), unhealthySign + digestOf()));
    return raised(hasRoom ? timeoutKeys : timeoutKeys.filter((key) => Object.hasOwn(metadata, key)));
  }

  /** If the usual marks do not fit, there is only one: `NAME@START_OF_CLUSTER_ID#DIGEST`. */
  #marked(metadata: Metadata, digest: string): Metadata {
    const marked = { ...metadata, ...foreignMarks(this.#mark, digest) };
    return fits(marked) ? marked : { ...metadata, [linkMarks.origin]: `${shortened(this.#mark)}#${digest}` };
  }

  #withUsualMarks(metadata: Metadata): Metadata {
    const [origin = "", digest] = metadata[linkMarks.origin]?.split("#") ?? [];
    if (digest === undefined) return metadata;
    return { ...metadata, ...foreignMarks(origin === shortened(this.#mark) ? this.#mark : origin, digest) };
  }

  /** It registers for changes too: metadata of Nacos' update call would outlive the instance. */
  async put(puts: readonly Put<LinkedInstance>[], signal: AbortSignal): Promise<readonly Refusal[]> {
    const listed = await this.#listedAt(
      puts.map(({ copy }) => copy),
      signal,
    );
    return inParallel(puts, async ({ copy: { id, value, digest }, present }) => {
      const owners = listed.get(id)?.map(({ owner }) => owner) ?? [];
      if (owners.includes("this link")) {
        if (present !== undefined && this.#isUpdated(id, digest)) return this.#unmarkUpdate(present, signal);
      } else if (owners.includes("another link")) return "another link has a copy at this address";
      else if (owners.includes("original")) return null;
      const refusal = await this.#register(value, digest, signal);
      if (refusal === null) this.#noteWrite(id, digest);
      return refusal;
    });
  }

  /** In Nacos, a service is ephemeral or persistent as a whole. So the copy takes the kind of its service. */
  async #register(value: LinkedInstance, digest: string, signal: AbortSignal): Promise<Refusal> {
    const { weight, enabled, healthy, ephemeral, metadata } = nacosHost(value);
    const fields = {
      ...this.#nameOf(value),
      weight: String(weight),
      enabled: String(enabled),
      healthy: String(healthy),
      metadata: JSON.stringify(this.#marked(metadata, digest)),
    };
    const register = async (changes: object): Promise<Refusal> =>
      refusalOf(...(await this.#api.ask("register", { ...fields, ...changes }, { signal })));
    const refusal = await register({});
    if (!/can't register (?:ephemeral|persistent) instance/.test(refusal ?? "")) return refusal;
    return register({ ephemeral: String(!ephemeral), enabled: String(enabled && healthy) });
  }

  async remove(copies: readonly InstanceEntry[], signal: AbortSignal): Promise<readonly Refusal[]> {
    const listed = await this.#listedAt(copies, signal);
    return inParallel(copies, async (copy) => {
      const { id, value } = copy;
      // A provider that registers over HTTP replaces the copy at its address. One that uses gRPC stands beside it.
      if (listed.get(idOf(value))?.some(({ owner }) => owner === "this link") !== true) return null;
      if (this.#isUpdated(id, null)) return this.#unmarkUpdate(copy, signal);
      // The list lags behind the removal, or the provider has returned. It is too early to tell.
      if (this.#written.get(id)?.digest === null) return null;
      const asked = await this.#api.ask("deregister", this.#nameOf(value), { signal });
      if (isSuccess(asked[1])) this.#noteWrite(id, null);
      return refusalOf(...asked);
    });
  }

  /** A heartbeat without the instance never registers it, so it cannot bring back a removed copy. */
  async keepAlive(copies: readonly InstanceEntry[], signal: AbortSignal): Promise<void> {
    this.#renewedAt = new Map(copies.map(({ id }) => [id, this.#renewedAt.get(id) ?? -Infinity]));
    const due = copies.filter((copy) => {
      const { id, value } = copy;
      const { ephemeral, metadata } = nacosHost(value);
      const { instanceHeartBeatTimeOut, ipDeleteTimeout } = heartbeatTimes(metadata);
      const isShort = Math.min(instanceHeartBeatTimeOut, ipDeleteTimeout) < silenceMsMax;
      const isOld = clock.now() - this.#renewedAt.get(id)! >= keepAliveMs;
      return ephemeral && (isShort || isOld || getsUnwantedCalls(copy));
    });
    const { healthy = [], unhealthy = [] } = Object.groupBy(due, (copy) =>
      mustBeUnhealthy(copy) ? "unhealthy" : "healthy",
    );
    await inParallel(healthy, async ({ id, value }) => {
      const asked = await this.#api.ask("heartbeat", this.#nameOf(value), { signal });
      if (isSuccess(asked[1]) || isAbsent(asked[1])) this.#renewedAt.set(id, clock.now());
      // These concern one copy, which stays due. For example, the server that is responsible for it has failed.
      else if (![400, 500].includes(asked[1].status)) throw unexpected(...asked);
    });
    const updated = copies.filter(({ id }) => this.#updated.has(id));
    await inParallel(updated, (copy) => this.#unmarkUpdate(copy, signal));
    // A heartbeat would make an unhealthy copy healthy, so that one is registered again.
    const listed = await this.#listedAt(unhealthy, signal);
    await inParallel(unhealthy, async ({ id, value, digest }) => {
      if (this.#written.has(id) || listed.get(id)?.some((one) => one.digest === digest) !== true) return;
      const refusal = await this.#register({ ...value, status: "down" }, digest, signal);
      // It may have overtaken another write, which must then be repeated.
      this.#written.delete(id);
      if (refusal === null) this.#renewedAt.set(id, clock.now());
    });
  }

  close(): void {
    this.#api.close();
  }

  #noteWrite(id: string, digest: string | null): void {
    if (this.#written.get(id)?.digest !== digest) this.#written.set(id, { digest, at: clock.now() });
  }

  /** Whether the marks at this id are in an update. They are if this same write was made before, and has not changed them. */
  #isUpdated(id: string, digest: string | null): boolean {
    const written = this.#written.get(id);
    if (written?.digest !== digest) return this.#updated.has(id);
    return written.wasListed === true || clock.now() - written.at > listedWithinMs;
  }

  /**
   * Nacos' console sends the whole metadata of a copy back as an update. Nacos lays that over the next registration at the
   * address, so a provider would look like the copy. This takes the link's keys out of the update, and leaves those of a
   * registration. It is only for an update that exists: otherwise Nacos creates one, which resets the weight.
   */
  async #unmarkUpdate({ id, value }: InstanceEntry, signal: AbortSignal): Promise<Refusal> {
    const { ip, port, clusterName, ephemeral } = nacosHost(value);
    const keys = [...Object.keys(foreignMarks("", "")), ...timeoutKeys];
    const parameters = {
      ...this.#nameOf(value),
      consistencyType: ephemeral ? "ephemeral" : "persist",
      instances: JSON.stringify([{ ip, port, clusterName, ephemeral }]),
      metadata: JSON.stringify(Object.fromEntries(keys.map((key) => [key, ""]))),
    };
    const asked = await this.#api.ask("removeMetadata", parameters, { signal });
    this.#updated.delete(id);
    this.#written.delete(id);
    return refusalOf(...asked);
  }

  /** What Nacos lists for the services of these copies, by address. It has no conditional writes, so writes look first. */
  async #listedAt(
    copies: readonly { readonly value: LinkedInstance }[],
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, readonly InstanceEntry[]>> {
    // Nacos reads the part as a regular expression, so it is the end of the name that needs no escapes.
    const parts = [...new Set(copies.map(({ value }) => /[\w.:-]*$/.exec(serviceOf(value).name)![0]))];
    const lists = await inParallel(parts.length > singleReadsMax ? [""] : parts, (part) =>
      this.#catalog(part, signal),
    );
    const entries = lists.flat().flatMap((one) => one.hosts.map((host) => this.#entryOf(one, host)));
    return Map.groupBy(entries, ({ value }) => idOf(value));
  }

  get #namespace(): Record<string, string> {
    return { namespaceId: this.#api.namespace || "public" };
  }

  #nameOf(value: LinkedInstance): Record<string, string> {
    const { serviceName, clusterName, ip, port, ephemeral } = nacosHost(value);
    return {
      ...this.#namespace,
      serviceName,
      groupName: serviceOf(value).group,
      clusterName,
      ip,
      port: String(port),
      ephemeral: String(ephemeral),
    };
  }
}

/** The instance as Rollcall shows it to Nacos clients. */
function nacosHost(instance: LinkedInstance) {
  const { zone = null, version = null, metadata, status } = instance;
  return hostFrom({ ...instance, zone, version, metadata: Object.entries(metadata) }, serviceOf(instance), {
    healthy: status === "up" || status === "draining",
    ephemeral: metadata[facts.persistent] === undefined,
  });
}

function getsUnwantedCalls(copy: InstanceEntry): boolean {
  return takesCalls(copy.value) && mustBeUnhealthy(copy);
}

/**
 * After an update in Nacos, its `enabled` and its weight beat those of every registration. Only the health can then keep
 * calls away from the copy of a drained provider. An update by the link would outlive the copy.
 */
function mustBeUnhealthy({ digest, value }: InstanceEntry): boolean {
  if (!digest.startsWith(drainedSign)) return digest.startsWith(unhealthySign);
  const { enabled, weight } = nacosHost(value);
  return enabled && weight > 0;
}

function fits(metadata: Metadata): boolean {
  return Object.entries(metadata).flat().join("").length <= metadataCharsMax;
}

function shortened(mark: string): string {
  return mark.slice(0, mark.indexOf("@") + 9);
}

function serviceOf({ service }: LinkedInstance): NacosService {
  return readService(service, "");
}

function idOf({ service, id }: LinkedInstance): string {
  return joinNames(service, id);
}
