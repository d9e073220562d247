/** Chosen services as Kubernetes Services without a selector, with EndpointSlices that the link writes. */

import { hash } from "node:crypto";
import { BlockList, isIP, SocketAddress } from "node:net";
import { z } from "zod";
import { inParallel } from "../../client/lib/in-parallel.ts";
import { queryString } from "../../client/cluster/paths.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import { joinNames } from "../../base/lib/names.ts";
import { takesCalls, type InstanceEntry, type LinkedInstance } from "../instances.ts";
import { bodyOf, isSuccess, refusalOf, type Remote, type Request } from "../remote.ts";
import {
  digestOf,
  type Copy,
  type Listener,
  type Put,
  type Refusal,
  type Target,
  type Unsupported,
} from "../side.ts";
import { KubernetesApi, labels, manager, objectMeta, type Slice } from "./kubernetes-api.ts";

const linkLabel = "rollcall-link";
/** A slice gives its own port for this name, so instances need not share a port. */
const portName = "main";
/** As Kubernetes' own controller: every node receives a whole slice for each change. */
const endpointsMax = 100;

/** One of these makes Kubernetes refuse the whole slice. */
const refusedAddresses = new BlockList();
for (const subnet of [
  "0.0.0.0/32",
  "127.0.0.0/8",
  "169.254.0.0/16",
  "224.0.0.0/24",
  "::/96",
  "fe80::/10",
  "ff02::/16",
]) {
  const [address = "", bits] = subnet.split("/");
  refusedAddresses.addSubnet(address, Number(bits), address.includes(":") ? "ipv6" : "ipv4");
}

const kubernetesService = z.object({
  metadata: objectMeta,
  spec: z.object({ selector: z.record(z.string(), z.string()).nullish() }),
});
type Service = z.output<typeof kubernetesService>;
type ServiceMeta = z.output<typeof objectMeta>;

interface Change {
  readonly instance: LinkedInstance;
  readonly isRemoval: boolean;
}

export class KubernetesExport implements Target<LinkedInstance> {
  readonly name = "kubernetes exports";
  readonly #api: KubernetesApi;
  readonly #link: string;
  readonly #exported: ReadonlySet<string>;

  /** `exported`: the names of the Services. They stay while they are empty, and so keep their cluster IP. */
  constructor(remote: Remote, mark: string, exported: ReadonlySet<string>) {
    this.#api = new KubernetesApi(remote);
    // A label has no @, and 63 characters at most.
    this.#link = `${mark.split("@", 1)[0]}.${hash("sha256", mark).slice(0, 8)}`;
    this.#exported = exported;
  }

  get #selector(): string {
    return `${linkLabel}=${this.#link}`;
  }

  /** If a Service gets a selector, Kubernetes writes slices of its own, and gives them the Service's labels. */
  get #ownSlices(): string {
    return `${this.#selector},${labels.managedBy}=${manager}`;
  }

  follow(listener: Listener<LinkedInstance>, signal: AbortSignal): Promise<void> {
    const entriesOf = (service: string, slices: readonly Slice[]): readonly InstanceEntry[] =>
      slices.flatMap(({ ports, endpoints }) =>
        endpoints.map(({ addresses: [host = ""], conditions, zone }) => {
          const place = { host, port: ports[0]?.port ?? 0, zone: zone || undefined };
          const copy = copyOf(service, place, conditions?.ready !== false);
          return { ...copy, owner: "this link", version: copy.digest };
        }),
      );
    return this.#api.follow(this.#ownSlices, entriesOf, listener, signal);
  }

  fit(original: LinkedInstance): Copy<LinkedInstance> | Unsupported {
    const { service, port, zone } = original;
    const host = canonical(original.host);
    const family = isIP(host);
    if (family === 0) return { unsupported: `Kubernetes needs an IP address, and ${host} is a host name` };
    if (port === 0 || refusedAddresses.check(host, family === 4 ? "ipv4" : "ipv6"))
      return { unsupported: `Kubernetes refuses the address ${hostAndPort(original)}` };
    return copyOf(service, { host, port, zone }, takesCalls(original));
  }

  put(puts: readonly Put<LinkedInstance>[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return this.#apply(
      puts.map(({ copy }) => ({ instance: copy.value, isRemoval: false })),
      signal,
    );
  }

  remove(copies: readonly InstanceEntry[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return this.#apply(
      copies.map(({ value }) => ({ instance: value, isRemoval: true })),
      signal,
    );
  }

  async cleanUp(signal: AbortSignal): Promise<void> {
    const path = this.#api.servicesPath + queryString({ labelSelector: this.#selector });
    const { body } = await this.#api.http.read(
      { path, signal },
      z.object({ items: z.array(kubernetesService) }),
    );
    for (const service of body.items) {
      const refusal = await this.#deleteService(service, signal);
      if (refusal !== null) throw new Error(`the Service ${service.metadata.name} stays: ${refusal}`);
    }
  }

  close(): void {
    this.#api.http.close();
  }

  async #apply(changes: readonly Change[], signal: AbortSignal): Promise<readonly Refusal[]> {
    const byService = [...Map.groupBy(changes, ({ instance }) => instance.service)];
    const refusals = await inParallel(byService, ([name, own]) => this.#applyTo(name, own, signal));
    const refusalFor = new Map(byService.map(([name], i) => [name, refusals[i] ?? null]));
    return changes.map(({ instance }) => refusalFor.get(instance.service) ?? null);
  }

  /** It reads the slices anew, because the watch may not show the last write yet. */
  async #applyTo(name: string, changes: readonly Change[], signal: AbortSignal): Promise<Refusal> {
    const added = changes.filter(({ isRemoval }) => !isRemoval).map(({ instance }) => instance);
    const owner = await this.#service(name, added[0]?.port, signal);
    const { slices } = await this.#api.list(`${this.#ownSlices},${labels.service}=${name}`, signal);
    const drafts = slices.map((slice) => ({
      ...slice,
      metadata: slice.metadata as ServiceMeta | null,
      isChanged: false,
    }));
    for (const { instance, isRemoval } of changes) {
      const { host, port, zone, status } = instance;
      const addressType = `IPv${isIP(host)}`;
      const alike = drafts.filter(
        (draft) => draft.addressType === addressType && draft.ports[0]?.port === port,
      );
      let draft = alike.find(({ endpoints }) => endpoints.some(({ addresses }) => addresses[0] === host));
      // Without its Service the link adds no endpoint. Those that it has written still get calls, so it keeps them true.
      if (draft === undefined && (isRemoval || typeof owner === "string")) continue;
      draft ??= alike.find(({ endpoints }) => endpoints.length < endpointsMax);
      if (draft === undefined)
        drafts.push(
          (draft = {
            metadata: null,
            addressType,
            ports: [{ name: portName, port }],
            endpoints: [],
            isChanged: true,
          }),
        );
      draft.endpoints = draft.endpoints.filter(({ addresses }) => addresses[0] !== host);
      if (!isRemoval)
        draft.endpoints.push({ addresses: [host], zone, conditions: { ready: status === "up" } });
      draft.isChanged = true;
    }

    const { slicesPath } = this.#api;
    for (const { isChanged, metadata, ...content } of drafts) {
      if (!isChanged) continue;
      const body = { metadata: metadata ?? this.#newSlice(name, owner as Service), ...content };
      const refusal =
        metadata === null
          ? await this.#write({ method: "POST", path: slicesPath, body, signal })
          : content.endpoints.length === 0
            ? await this.#delete(slicesPath, metadata, signal)
            : await this.#write({ method: "PUT", path: `${slicesPath}/${metadata.name}`, body, signal });
      if (refusal !== null) return refusal;
    }
    if (typeof owner === "string") return added.length > 0 ? owner : null;
    const isUnused = !this.#exported.has(name) && drafts.every(({ endpoints }) => endpoints.length === 0);
    return isUnused ? this.#deleteService(owner, signal) : null;
  }

  /** A Service that somebody has given a selector serves pods now, and stays. */
  async #deleteService({ metadata, spec }: Service, signal: AbortSignal): Promise<Refusal> {
    return spec.selector ? null : this.#delete(this.#api.servicesPath, metadata, signal);
  }

  /** The link's own Service, or why there is none. With a port, it creates a missing one. It never changes one. */
  async #service(name: string, port: number | undefined, signal: AbortSignal): Promise<Service | string> {
    let request: Request = { path: `${this.#api.servicesPath}/${name}`, signal };
    let response = await this.#api.http.ask(request);
    if (response.status === 404 && port !== undefined) {
      const body = {
        metadata: { name, labels: { [linkLabel]: this.#link } },
        spec: { ports: [{ name: portName, port }] },
      };
      request = { method: "POST", path: this.#api.servicesPath, body, signal };
      response = await this.#api.http.ask(request);
    }
    if (!isSuccess(response)) return refusalOf(request, response) ?? "";
    const service = bodyOf(request, response, kubernetesService);
    return service.metadata.labels[linkLabel] === this.#link
      ? service
      : `Kubernetes has another Service named ${name}`;
  }

  #newSlice(name: string, { metadata: { uid } }: Service): object {
    return {
      generateName: `${name}-`,
      labels: { [labels.service]: name, [labels.managedBy]: manager, [linkLabel]: this.#link },
      ownerReferences: [{ apiVersion: "v1", kind: "Service", name, uid }],
    };
  }

  #delete(
    collection: string,
    { name, uid, resourceVersion }: ServiceMeta,
    signal: AbortSignal,
  ): Promise<Refusal> {
    const body = { preconditions: { uid, resourceVersion } };
    return this.#write({ method: "DELETE", path: `${collection}/${name}`, body, signal });
  }

  async #write(request: Request): Promise<Refusal> {
    const response = await this.#api.http.ask(request);
    const hasLostRace = request.method !== "POST" && [404, 409].includes(response.status);
    return hasLostRace ? null : refusalOf(request, response);
  }
}

/** Kubernetes refuses a whole slice for one address in another spelling: `fd00:0:0:0:0:0:0:1`, `::ffff:10.0.0.1`. */
function canonical(host: string): string {
  if (isIP(host) !== 6) return host;
  const { address } = new SocketAddress({ address: host.replace(/%.*/, ""), family: "ipv6" });
  return address.replace(/^::ffff:(?=\d+\.)/, "");
}

function copyOf(
  service: string,
  place: Pick<LinkedInstance, "host" | "port" | "zone">,
  isReady: boolean,
): Copy<LinkedInstance> {
  const id = hostAndPort(place);
  const value = {
    service,
    id,
    ...place,
    weight: 1,
    tags: [],
    metadata: {},
    status: isReady ? "up" : "down",
  } as const;
  return { id: joinNames(service, id), value, digest: digestOf(value) };
}
