/** The instances in Consul's catalog: https://developer.hashicorp.com/consul/api-docs/catalog */

import { inParallel } from "../tasks.ts";
import { joinNames } from "../../base/lib/names.ts";
import {
  foreignEntry,
  foreignMarks,
  givenMetadata,
  takesCalls,
  type InstanceEntry,
  type LinkedInstance,
} from "../instances.ts";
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

export class ConsulSide implements Target<LinkedInstance> {
  readonly name = "consul";
  readonly #api: ConsulApi;
  readonly #mark: string;
  /** Copies are on a node without an agent. An agent would remove services that it does not know. */
  readonly #node: string;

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

  fit(original: LinkedInstance): Copy<LinkedInstance> | { unsupported: string } {
    const { service, host, port, tags, weight } = original;
    if (service === "consul") return { unsupported: "Consul keeps the name consul for its servers" };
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
    return inParallel(puts, ({ copy: { value, digest } }) => {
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
