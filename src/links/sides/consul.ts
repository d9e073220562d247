/** The instances in Consul's catalog: https://developer.hashicorp.com/consul/api-docs/catalog */

import { inParallel } from "../../client/lib/in-parallel.ts";
import { joinNames } from "../../base/lib/names.ts";
import { fromConsul, toConsul } from "../../protocols/consul/translation/copies.ts";
import {
  foreignEntry,
  foreignMarks,
  sorted,
  takesCalls,
  type InstanceEntry,
  type LinkedInstance,
} from "../instances.ts";
import { reasonOf } from "../link-error.ts";
import type { Remote } from "../remote.ts";
import { digestOf, type Copy, type Listener, type Put, type Refusal, type Target } from "../side.ts";
import { ConsulApi } from "./consul-api.ts";
import { ConsulCatalog, type Health } from "./consul-catalog.ts";

/** Consul's limits for `Meta`, less the two marks. */
const metaPairsMax = 62;
const metaValueBytesMax = 512;
const metaKey = /^(?!consul-)[\w-]{1,128}$/;

export function consulNodeOf(mark: string): string {
  return `rollcall-${mark.replaceAll(/[^A-Za-z0-9-]/g, "-")}`;
}

const noMesh = "a proxy or gateway of Consul's service mesh is not copied";

export class ConsulSide implements Target<LinkedInstance> {
  readonly name = "consul";
  readonly #api: ConsulApi;
  readonly #mark: string;
  /** Copies are on a node without an agent. An agent would remove services that it does not know. */
  readonly #node: string;
  /** Fields that this Consul is too old for. It would refuse them from the provider too, so no consumer misses them. */
  readonly #unknownFields = new Set<string>();

  constructor(remote: Remote, mark: string) {
    this.#api = new ConsulApi(remote);
    this.#mark = mark;
    this.#node = consulNodeOf(mark);
  }

  follow(listener: Listener<LinkedInstance>, signal: AbortSignal): Promise<void> {
    return new ConsulCatalog(this.#api, (service, found) => this.#entriesOf(service, found), listener).follow(
      signal,
    );
  }

  #entriesOf(service: string, body: Health): readonly InstanceEntry[] {
    // Consul ignores the case of the name.
    const own = body.filter(({ Service }) => Service.Service === service);
    return own.map(({ Node, Service, Checks }) => {
      const failing = Checks.filter(({ Status }) => Status === "critical");
      const isInMaintenance = failing.some(({ CheckID }) => /^_(?:node|service)_maintenance/.test(CheckID));
      const isWarning = Checks.some(({ Status }) => Status === "warning");
      const instance: LinkedInstance = {
        service,
        id: Node.Node === this.#node ? Service.ID : `${Service.ID}@${Node.Node}`,
        ...translated(Node, Service, isWarning),
        status: isInMaintenance ? "draining" : failing.length > 0 ? "down" : "up",
      };
      const entry = foreignEntry(joinNames(Node.Node, Service.ID), instance, this.#mark);
      const isElsewhere = entry.owner === "this link" && Node.Node !== this.#node;
      return isElsewhere ? { ...entry, owner: "another link" } : entry;
    });
  }

  fit(original: LinkedInstance): Copy<LinkedInstance> | { unsupported: string } {
    if (original.service === "consul") return { unsupported: "Consul keeps the name consul for its servers" };
    const id = joinNames(original.service, original.id).replace("/", ":");
    const value = { ...original, id, status: takesCalls(original) ? "up" : "down" } as const;
    const { Service, Status, omitted } = registrationOf(value);
    if (Service.Kind !== undefined) return { unsupported: noMesh };
    return { id: joinNames(this.#node, id), value, digest: digestOf(Service, Status), omitted };
  }

  put(puts: readonly Put<LinkedInstance>[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inParallel(puts, ({ copy }) => this.#register(copy, signal));
  }

  async #register(copy: Copy<LinkedInstance>, signal: AbortSignal): Promise<Refusal> {
    const { Service, Status } = registrationOf(copy.value);
    const sent = Object.fromEntries(
      Object.entries(Service).filter(([name]) => !this.#unknownFields.has(name)),
    );
    const body = {
      Node: this.#node,
      // Consul requires it. Every copy has an address of its own.
      Address: "127.0.0.1",
      NodeMeta: { "external-node": "true", "external-probe": "false" },
      Service: { ...sent, Meta: { ...Service.Meta, ...foreignMarks(this.#mark, copy.digest) } },
      Check: { CheckID: `service:${Service.ID}`, Name: "Status in Rollcall", ServiceID: Service.ID, Status },
    };
    const request = { method: "PUT", path: this.#api.path("catalog/register"), body, signal } as const;
    const refusal = await this.#api.http.write(request);
    const unknown = /unknown field "(Locality|SocketPath)"/.exec(refusal ?? "")?.[1];
    if (unknown === undefined || !(unknown in sent)) return refusal;
    this.#unknownFields.add(unknown);
    return this.#register(copy, signal);
  }

  remove(copies: readonly InstanceEntry[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inParallel(copies, ({ value }) => this.#deregister({ ServiceID: value.id }, signal));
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

/** The fields that the gateway would store for this service. */
function translated(node: Health[number]["Node"], service: Health[number]["Service"], isWarning: boolean) {
  const place = { host: service.Address || node.Address, port: service.Port ?? 0 };
  const untranslated = { ...place, weight: 1, tags: [], metadata: service.Meta };
  if (service.Kind && service.Kind !== "typical") return { ...untranslated, unsupported: noMesh };
  try {
    return fromConsul(node, service, isWarning);
  } catch (error) {
    return { ...untranslated, unsupported: `Rollcall cannot hold it: ${reasonOf(error)}` };
  }
}

/** The service and the status of its check in Consul, and what that leaves out. */
function registrationOf(copy: LinkedInstance) {
  const { definition, hasNodeLabels, isWarning } = toConsul({ ...copy, weight: Math.max(copy.weight, 1) });
  const pairs = Object.entries(sorted(Object.entries(definition.Meta)));
  const isValid = ([key, text]: [string, string]) =>
    metaKey.test(key) && Buffer.byteLength(text) <= metaValueBytesMax;
  const Meta = Object.fromEntries(pairs.filter(isValid).slice(0, metaPairsMax));
  const lost = pairs.map(([key]) => key).filter((key) => !Object.hasOwn(Meta, key));
  const omissions = [
    ...(lost.length > 0 ? [`Consul cannot hold the metadata ${lost.join(", ")}`] : []),
    ...(hasNodeLabels ? ["the copy lacks the metadata and the tagged addresses of its node"] : []),
  ];
  return {
    Service: { ID: copy.id, Service: copy.service, ...definition, Meta },
    Status: copy.status !== "up" ? "critical" : isWarning ? "warning" : "passing",
    omitted: omissions.join(", and ") || undefined,
  };
}
