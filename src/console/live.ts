/**
 * Live data from the member: the watch of one namespace, and the state of the cluster.
 *
 * ```
 *   GET /v1/watch    ─▶ registry ─┐
 *   GET /v1/cluster  ─▶ cluster  ─┴▶ onChange ─▶ the page is drawn again
 * ```
 */

import type { Cluster, Json, RecentEvent, ServiceSettings } from "../api/types.ts";
import { servicePath, servicesPath } from "../client/cluster/paths.ts";
import { parseGrants, type Grant } from "../base/lib/access-token.ts";
import { backoffMs } from "../base/lib/backoff.ts";
import { ApiError, ask, isTemporary, send } from "./api.ts";
import { WatchedRegistry, type Departure } from "./registry.ts";

/**
 * The member sends something at least every 2 s. After this much silence, milliseconds, the page takes it for gone.
 */
const silentMsMax = 7_000;
const clusterEveryMs = 2_000;
const readOnceMs = 30_000;
const reconnectBounds = { firstMs: 300, maxMs: 3_000 };

export type Access = Omit<Json<"caller">, "grants" | "rights"> & { readonly grants: readonly Grant[] };

export interface RequestFailure {
  /** Since when, by this browser's clock. */
  readonly sinceMs: number;
  readonly error: ApiError;
}

export class Live {
  readonly namespace: string;
  readonly #onChange: () => void;
  /** Services that seem to have been stopped just now. */
  readonly #emptied = new Set<string>();
  readonly #end = new AbortController();
  /** A snapshot ends the requests that complete the one before it. */
  #completing = new AbortController();
  #clusterId = "";
  readonly registry: WatchedRegistry;
  cluster: Cluster | null = null;
  /** By member: its last contact that `cluster` has ever reported, by this browser's clock. */
  readonly contacts = new Map<string, number>();
  /** The rights of this page; null while unknown. */
  access: Access | null = null;
  /** How old the member's data may be, milliseconds. */
  staleMs = 0;
  /** Null while the member responds. */
  failure: RequestFailure | null = null;
  /** When something came from the member, by this browser's clock. */
  heardMs = Date.now();

  constructor(namespace: string, onChange: () => void) {
    this.namespace = namespace;
    this.registry = new WatchedRegistry(namespace);
    this.#onChange = onChange;
    void this.#watch();
    void this.#followCluster();
  }

  stop(): void {
    this.#end.abort();
  }

  /** Resolves when the page knows everything up to this revision. */
  async reached(revision: number): Promise<void> {
    while (this.registry.revision < revision && !this.#isOver) await pause(30);
  }

  /** Whether the token has this right on some resource of the kind. */
  may(right: Grant["right"], kind: Grant["on"]): boolean {
    return this.access?.grants.some((grant) => grant.right === right && grant.on === kind) === true;
  }

  /** Whether the token may read some service of the namespace. */
  mayReadIn(namespace: string): boolean {
    return this.readableNamespaces.some((one) => one === null || one === namespace);
  }

  /** The namespace of each grant to read services. Null stands for all. */
  get readableNamespaces(): readonly (string | null)[] {
    const grants = this.access?.grants.filter(({ right, on }) => right === "read" && on === "services");
    return grants?.map(({ namespace }) => namespace) ?? [];
  }

  get #isOver(): boolean {
    return this.#end.signal.aborted;
  }

  async #watch(): Promise<void> {
    let failures = 0;
    while (!this.#isOver) {
      await becomesVisible();
      try {
        this.access ??= await whoAmI();
        if (!this.mayReadIn(this.namespace)) return this.#onChange();
        await this.#readStream(() => (failures = 0));
      } catch (error) {
        this.#failed(error);
      }
      failures += 1;
      await pause(backoffMs(failures, reconnectBounds));
    }
  }

  async #readStream(onLine: () => void): Promise<void> {
    const giveUp = new AbortController();
    const signal = AbortSignal.any([this.#end.signal, giveUp.signal]);
    let timer = setTimeout(() => giveUp.abort(), silentMsMax);
    const onData = (): void => {
      clearTimeout(timer);
      timer = setTimeout(() => giveUp.abort(), silentMsMax);
    };
    const hide = (): void => giveUp.abort();
    document.addEventListener("visibilitychange", hide);
    try {
      const query = this.place;
      if (this.registry.isLoaded) query.set("afterRevision", this.#cursor);
      const response = await send(`/v1/watch?${query}`, { accept: "application/x-ndjson", signal });
      this.#clusterId = response.headers.get("rollcall-cluster") ?? "";
      for await (const line of linesOf(response, onData)) {
        onLine();
        this.#received(JSON.parse(line) as Json<"watchEvent">);
      }
    } finally {
      document.removeEventListener("visibilitychange", hide);
      clearTimeout(timer);
    }
  }

  /** The services that this page may see, as parameters of a query. */
  get place(): URLSearchParams {
    const prefix = this.access?.servicePrefix ?? null;
    return new URLSearchParams({ namespace: this.namespace, ...(prefix !== null && { prefix }) });
  }

  /** With the name of the cluster, because another one may be at the same address later. */
  get #cursor(): string {
    return `${this.#clusterId}:${this.registry.revision}`;
  }

  #received(event: Json<"watchEvent">): void {
    this.registry.apply(event, Date.now());
    this.#heard();
    if (event.type === "sync") this.staleMs = event.staleMs;
    if (event.type === "delete" && this.registry.services.get(event.service)?.isStopped === true)
      this.#emptied.add(event.service);
    if (event.type === "snapshot") void this.#complete();
    this.#onChange();
  }

  /** Requests what the watch leaves out: protected and empty services, and instances that left earlier. */
  async #complete(): Promise<void> {
    this.#completing.abort();
    this.#completing = new AbortController();
    const signal = AbortSignal.any([this.#end.signal, this.#completing.signal]);
    for (let failures = 1; !signal.aborted; failures += 1) {
      try {
        return await this.#askForRest(AbortSignal.any([signal, AbortSignal.timeout(readOnceMs)]));
      } catch (error) {
        if (!isTemporary(error)) return;
      }
      await pause(backoffMs(failures, reconnectBounds));
      await becomesVisible();
    }
  }

  async #askForRest(signal: AbortSignal): Promise<void> {
    const { events } = await ask<Json<"recentEvents">>(
      `/v1/history?${this.place}&type=expired&type=deregistered&limit=200`,
      { signal },
    );
    this.registry.addDepartures(events.map(departureOf));
    await addList(this.registry, this.place, this.#cursor, signal);
    this.#onChange();
  }

  /** A watch reports a broken connection as a deregistration. Only the list of services tells them apart. */
  async #askWhyEmpty(): Promise<void> {
    const signal = AbortSignal.timeout(clusterEveryMs);
    for (const name of this.#emptied) {
      const query = new URLSearchParams({ prefix: name, limit: "1" });
      const {
        services: [found],
      } = await ask<Json<"services">>(`${servicesPath(this.namespace)}?${query}`, { signal });
      this.#emptied.delete(name);
      const service = this.registry.services.get(name);
      if (found?.name === name && service !== undefined && found.revision >= service.revision)
        service.lastInstance = found.lastInstance;
    }
  }

  /** For the services that were empty at the snapshot, and have instances now. */
  async #askForSplits(): Promise<void> {
    const signal = AbortSignal.timeout(clusterEveryMs);
    for (const service of this.registry.services.values()) {
      if (service.trafficSplit !== null || service.instances.size === 0) continue;
      const path = `${servicePath(this.namespace, service.name)}/settings`;
      const { settings } = await ask<ServiceSettings>(path, { signal });
      // The watch may have reported a newer one meanwhile.
      service.trafficSplit ??= settings.trafficSplit;
    }
  }

  async #followCluster(): Promise<void> {
    while (!this.#isOver) {
      // The members go on while a hidden tab does not ask.
      if (document.hidden) this.contacts.clear();
      await becomesVisible();
      try {
        this.cluster = await ask<Cluster>("/v1/cluster", { signal: AbortSignal.timeout(silentMsMax) });
        for (const { id, lastContactMs } of this.cluster.members)
          if (lastContactMs !== null) this.contacts.set(id, Date.now() - lastContactMs);
        this.#heard();
        await this.#askWhyEmpty().catch(() => {});
        await this.#askForSplits().catch(() => {});
      } catch (error) {
        this.#failed(error);
      }
      this.#onChange();
      await pause(clusterEveryMs);
    }
  }

  #heard(): void {
    this.heardMs = Date.now();
    this.failure = null;
  }

  #failed(error: unknown): void {
    // When a stream breaks, the next request shows whether the member is still there.
    if (this.#isOver || document.hidden || !(error instanceof ApiError)) return;
    this.failure = { sinceMs: this.failure?.sinceMs ?? Date.now(), error };
    this.#onChange();
  }
}

/** The services of a namespace as they are now, without following them. `place` is as `Live.place`. */
export async function readOnce(place: URLSearchParams, end: AbortSignal): Promise<WatchedRegistry> {
  const registry = new WatchedRegistry(place.get("namespace")!);
  const leave = new AbortController();
  const signal = AbortSignal.any([end, AbortSignal.timeout(readOnceMs)]);
  try {
    const request = { accept: "application/x-ndjson", signal: AbortSignal.any([signal, leave.signal]) };
    for await (const line of linesOf(await send(`/v1/watch?${place}`, request), () => {})) {
      registry.apply(JSON.parse(line) as Json<"watchEvent">, Date.now());
      if (registry.isLoaded) break;
    }
  } finally {
    leave.abort();
  }
  if (!registry.isLoaded) throw new Error("the watch ended before its snapshot");
  await addList(registry, place, String(registry.revision), signal);
  return registry;
}

/** `minRevision`: that of the watch, because a load balancer may choose a member that is behind it. */
async function addList(
  registry: WatchedRegistry,
  place: URLSearchParams,
  minRevision: string,
  signal: AbortSignal,
): Promise<void> {
  const path = servicesPath(place.get("namespace")!);
  for (let next: string | undefined = ""; next !== undefined;) {
    const query = new URLSearchParams({ limit: "1000", prefix: place.get("prefix") ?? "", minRevision });
    if (next !== "") query.set("cursor", next);
    const page: Json<"services"> = await ask(`${path}?${query}`, { signal });
    registry.addListed(page);
    next = page.next;
  }
}

async function whoAmI(): Promise<Access> {
  const access = await ask<Json<"caller">>("/v1/whoami");
  return { ...access, grants: parseGrants(access.grants) ?? [] };
}

function departureOf({ revision, at, type, service, id = "" }: RecentEvent): Departure {
  return { revision, service, id, atMs: Date.parse(at), isExpired: type === "expired" };
}

async function* linesOf({ body }: Response, onData: () => void): AsyncGenerator<string> {
  if (body === null) return;
  /** The beginning of a line. The first one has the whole namespace, and comes in many parts. */
  let parts: string[] = [];
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    onData();
    const lines = value.split("\n");
    const last = lines.pop() ?? "";
    for (const line of lines) {
      yield parts.join("") + line;
      parts = [];
    }
    parts.push(last);
  }
}

/**
 * Browsers allow six connections to a member. So a hidden tab closes its connection, and resumes when it is visible
 * again.
 */
function becomesVisible(): Promise<void> {
  if (!document.hidden) return Promise.resolve();
  return new Promise((resolve) =>
    document.addEventListener("visibilitychange", () => resolve(), { once: true }),
  );
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
