/** The instances of one namespace in a Rollcall cluster: the link's own, or that of another region. */

import { isReserved } from "../../base/lib/reserved.ts";
import type { Json } from "../../api/types.ts";
import { clock, sleep } from "../../client/lib/clock.ts";
import { behindMsMax } from "../../client/cluster/cluster-client.ts";
import { RegistryError } from "../../client/errors.ts";
import { exactServicesPath } from "../../client/cluster/paths.ts";
import { Registry } from "../../client/registry.ts";
import type { Instance } from "../../client/types.ts";
import { linkMarks } from "../../base/lib/link-marks.ts";
import { joinNames } from "../../base/lib/names.ts";
import { copyMarkOf } from "../../protocols/consul/translation/copies.ts";
import { persistenceOf, providerFacts } from "../../protocols/nacos/naming/instances.ts";
import { httpUrls } from "../address.ts";
import { ownerOf, sorted, type InstanceEntry, type LinkedInstance } from "../instances.ts";
import { reasonOf } from "../link-error.ts";
import type { Remote } from "../remote.ts";
import {
  copyTtlMs,
  digestOf,
  type Copy,
  type Listener,
  type Put,
  type Refusal,
  type Target,
} from "../side.ts";
import { untilFirstEnds } from "../tasks.ts";

export interface RollcallSettings {
  readonly name: string;
  readonly registry: Registry;
  /** Undefined: that of the token. */
  readonly namespace: string | undefined;
  /** The name of the link; null in another region, where it has no copies. */
  readonly link: string | null;
}

/** A watch confirms every 2 s that it is current. */
const silenceMs = 5_000;
const batchCharsMax = 500_000;
const renewalsMax = 1_000;
const timeouts = { timeoutMs: 15_000, attemptTimeoutMs: 10_000 };

export function regionClient(link: string, { address, tls, secret }: Remote): Registry {
  return new Registry(
    {
      servers: httpUrls(address),
      token: async () => (await secret()) ?? undefined,
      tls,
      clientName: `link ${link}`,
      deregisterOnExit: false,
    },
    // The token and the namespace in the environment are those of this cluster.
    { variables: {} },
  );
}

export class RollcallSide implements Target<LinkedInstance> {
  readonly name: string;
  readonly isHome: boolean;
  readonly #settings: RollcallSettings;

  constructor(settings: RollcallSettings) {
    this.name = settings.name;
    this.isHome = settings.link !== null;
    this.#settings = settings;
  }

  /** The client resumes a broken watch at its revision, so an outage ends with the missed changes, not with a list. */
  async follow(listener: Listener<LinkedInstance>, signal: AbortSignal): Promise<void> {
    const { registry, namespace } = this.#settings;
    // The list must not be older than the writes of the link that worked before.
    const consistency = this.isHome ? "linearizable" : "local";
    const query = `?limit=1&consistency=${consistency}`;
    const path = exactServicesPath(namespace);
    const { source } = await registry.call({ method: "GET", path, query, signal });
    let heardAt = clock.now();
    const watch = async (over: AbortSignal): Promise<void> => {
      let isCaughtUp = false;
      const entries = new Map<string, InstanceEntry>();
      for await (const event of registry.watch({ namespace, signal: over })) {
        if (event.type === "sync" && event.staleMs > behindMsMax) continue;
        heardAt = clock.now();
        const instances = event.type === "snapshot" ? Object.values(event.services).flat() : [];
        const added = (event.type === "put" ? [event.instance] : instances).map((one) => this.#entryOf(one));
        const removed = event.type === "delete" ? [joinNames(event.service, event.id)] : [];
        if (isCaughtUp) {
          if (event.type === "snapshot") listener.listed(added);
          else listener.changed(added, removed);
          continue;
        }
        if (event.type === "snapshot") entries.clear();
        for (const entry of added) entries.set(entry.id, entry);
        for (const id of removed) entries.delete(id);
        isCaughtUp = event.revision >= source.revision;
        if (!isCaughtUp) continue;
        listener.listed([...entries.values()]);
        entries.clear();
      }
    };
    const noticeSilence = async (over: AbortSignal): Promise<void> => {
      for (;;) {
        await sleep(clock, 1_000, over);
        if (clock.now() - heardAt > silenceMs) listener.failed("no member with current data responds");
      }
    };
    await untilFirstEnds(signal, [watch, noticeSilence]);
  }

  #entryOf(instance: Instance): InstanceEntry {
    const { service, id, host, port, weight, tags, status, incarnation, revision } = instance;
    const {
      [linkMarks.origin]: origin,
      [linkMarks.copy]: digest,
      [linkMarks.failover]: rank,
      [linkMarks.source]: source,
    } = instance.metadata;
    const isWarning = instance.checks?.some((check) => check.status === "warning") === true;
    const value = {
      service,
      id,
      host,
      port,
      scheme: instance.scheme ?? undefined,
      version: instance.version ?? undefined,
      zone: instance.zone ?? undefined,
      weight,
      tags,
      metadata: travelling({
        metadata: { ...instance.metadata, ...persistenceOf(instance), ...copyMarkOf(instance, isWarning) },
      }),
      status,
      isSuspect: instance.suspect,
      failoverRank: rank === undefined ? undefined : Number(rank),
      source,
    };
    return {
      id: joinNames(service, id),
      value,
      // A link of another cluster writes through a gateway, and leaves no digest under this key.
      owner: ownerOf(origin, (digest !== undefined && this.#settings.link) || "\0"),
      digest: digest ?? "",
      version: `${incarnation} ${revision}`,
    };
  }

  fit(original: LinkedInstance): Copy<LinkedInstance> {
    const value = { ...original, metadata: travelling(original), isSuspect: undefined };
    return { id: joinNames(value.service, value.id), value, digest: digestOf(value) };
  }

  put(puts: readonly Put<LinkedInstance>[], signal: AbortSignal): Promise<readonly Refusal[]> {
    const { namespace, link } = this.#settings;
    const operations = puts.map(({ copy: { value, digest }, present }) => {
      const { isSuspect: _, failoverRank, source, tags, metadata, ...fields } = value;
      return {
        op: "register",
        namespace,
        ...fields,
        tags: tags.filter((tag) => tag !== ""),
        metadata: {
          ...metadata,
          [linkMarks.origin]: link,
          [linkMarks.copy]: digest,
          ...(source !== undefined && { [linkMarks.source]: source }),
          ...(failoverRank !== undefined && { [linkMarks.failover]: String(failoverRank) }),
        },
        ttlMs: copyTtlMs,
        ...(present === undefined ? { ifAbsent: true } : { ifRevision: numbersOf(present).revision }),
      };
    });
    return this.#apply(operations, signal);
  }

  remove(copies: readonly InstanceEntry[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return this.#apply(
      copies.map((copy) => ({ op: "deregister", ...this.#nameOf(copy) })),
      signal,
    );
  }

  async keepAlive(copies: readonly InstanceEntry[], signal: AbortSignal): Promise<void> {
    for (let start = 0; start < copies.length; start += renewalsMax) {
      const renewals = copies.slice(start, start + renewalsMax).map((copy) => this.#nameOf(copy));
      await this.#settings.registry.call({
        method: "POST",
        path: "/v1/renewals",
        body: { renewals },
        ...timeouts,
        signal,
      });
    }
  }

  close(): void {
    if (!this.isHome) void this.#settings.registry.close();
  }

  #nameOf(copy: InstanceEntry) {
    const { service, id } = copy.value;
    return { namespace: this.#settings.namespace, service, id, incarnation: numbersOf(copy).incarnation };
  }

  /** Every operation is conditional, so it can be repeated. One invalid operation fails its whole batch. */
  async #apply(operations: readonly object[], signal: AbortSignal): Promise<readonly Refusal[]> {
    const inHalves = async (): Promise<readonly Refusal[]> => {
      const middle = Math.ceil(operations.length / 2);
      const first = await this.#apply(operations.slice(0, middle), signal);
      return [...first, ...(await this.#apply(operations.slice(middle), signal))];
    };
    if (operations.length > 1 && JSON.stringify(operations).length > batchCharsMax) return inHalves();
    try {
      const call = { method: "POST", path: "/v1/batch", body: { operations }, ...timeouts, signal } as const;
      const { body } = await this.#settings.registry.call<Json<"batchResults">>(call);
      const isSettled = (status: number): boolean => [404, 409, 412].includes(status);
      return body.results.map((result) =>
        "detail" in result && !isSettled(result.status) ? result.detail : null,
      );
    } catch (error) {
      if (!(error instanceof RegistryError) || ![400, 413].includes(error.status ?? 0)) throw error;
      if (operations.length > 1) return inHalves();
      const [field] = error.errors;
      return [field ? `${field.pointer.replace("/operations/0/", "")} ${field.detail}` : reasonOf(error)];
    }
  }
}

/** Rollcall's own keys describe one registration in one cluster. Only the protocols' own fields describe the provider. */
function travelling({ metadata }: Pick<LinkedInstance, "metadata">): LinkedInstance["metadata"] {
  const isLocal = (key: string): boolean =>
    (isReserved(key) || key.startsWith("rollcall-")) &&
    !key.startsWith("rollcall.eureka.") &&
    key !== linkMarks.consul &&
    !providerFacts.includes(key);
  return sorted(Object.entries(metadata).filter(([key]) => !isLocal(key)));
}

function numbersOf({ version }: InstanceEntry): { readonly incarnation: number; readonly revision: number } {
  const [incarnation = 0, revision = 0] = version.split(" ").map(Number);
  return { incarnation, revision };
}
