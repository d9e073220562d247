/** Follows the watch of one namespace into `registry.ts`, and reconnects. It lasts as long as the rights of the page. */

import type { Json, ServiceSettings } from "../api/types.ts";
import { servicePath, servicesPath } from "../client/cluster/paths.ts";
import { backoffMs } from "../base/lib/backoff.ts";
import { ApiError, ask, isTemporary, noAnswer, send } from "./api.ts";
import { WatchedRegistry } from "./registry.ts";
import { patienceMs, silentMsMax, type Failure, type Session } from "./session.ts";

const detailsEveryMs = 2_000;
const readOnceMs = 30_000;
const reconnectBounds = { firstMs: 300, maxMs: 3_000 };

export class Live {
  readonly namespace: string;
  readonly #session: Session;
  readonly #onChange: () => void;
  /** Services whose last instance has left just now. */
  readonly #emptied = new Set<string>();
  readonly #end = new AbortController();
  /** A snapshot ends the requests that complete the one before it. */
  #completing = new AbortController();
  #clusterId = "";
  readonly registry: WatchedRegistry;
  /** Why the member does not serve this namespace. The page does not ask again. */
  refusal: ApiError | null = null;
  /** Null while the watch delivers. The times are by this browser's clock. */
  #broken: { readonly sinceMs: number; readonly error: ApiError } | null = null;
  #heardMs: number | null = null;

  constructor(session: Session, namespace: string, onChange: () => void) {
    this.namespace = namespace;
    this.registry = new WatchedRegistry(namespace);
    this.#session = session;
    this.#onChange = onChange;
    if (!session.mayReadIn(namespace)) return;
    void this.#watch();
    void this.#followDetails();
  }

  /** Only the watch itself ends its failure. */
  get failure(): Failure | null {
    if (this.#broken === null || Date.now() - this.#broken.sinceMs < patienceMs) return null;
    return { error: this.#broken.error, dataMs: this.#heardMs };
  }

  stop(): void {
    this.#end.abort();
  }

  /** Resolves when the page knows everything up to this revision, or says that its data is old. */
  async reached(revision: number): Promise<void> {
    while (this.registry.revision < revision && !this.#isOver && this.failure === null) await pause(30);
  }

  get #isOver(): boolean {
    return this.#end.signal.aborted;
  }

  async #watch(): Promise<void> {
    let failures = 0;
    while (!this.#isOver) {
      let error: unknown = null;
      try {
        await this.#readStream(() => (failures = 0));
      } catch (thrown) {
        error = thrown;
      }
      if (error instanceof ApiError && !isTemporary(error)) {
        this.refusal = error;
        // The rights may have changed. Then another `Live` takes over.
        await this.#session.confirmAccess();
        return this.#onChange();
      }
      await becomesVisible();
      const sinceMs = this.#broken?.sinceMs ?? Date.now();
      this.#broken = { sinceMs, error: error instanceof ApiError ? error : noAnswer() };
      failures += 1;
      await pause(backoffMs(failures, reconnectBounds));
      // Under other grants, a watch that resumes would leave out services, or keep forbidden ones.
      if (!this.#isOver) await this.#session.confirmAccess();
    }
  }

  async #readStream(onLine: () => void): Promise<void> {
    await becomesVisible();
    const giveUp = new AbortController();
    const signal = AbortSignal.any([this.#end.signal, giveUp.signal]);
    // The member sends something at least every 2 s.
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
    const prefix = this.#session.access?.servicePrefix ?? null;
    return new URLSearchParams({ namespace: this.namespace, ...(prefix !== null && { prefix }) });
  }

  /** With the name of the cluster, because another one may be at the same address later. */
  get #cursor(): string {
    return `${this.#clusterId}:${this.registry.revision}`;
  }

  #received(event: Json<"watchEvent">): void {
    this.registry.apply(event, Date.now());
    if (event.type !== "goaway") [this.#heardMs, this.#broken] = [Date.now(), null];
    if (event.type === "delete" && this.registry.services.get(event.service)?.instances.size === 0)
      this.#emptied.add(event.service);
    if (event.type === "snapshot") void this.#complete();
    this.#onChange();
  }

  /** Requests what the watch leaves out: protected and empty services. */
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
    await addList(this.registry, this.place, this.#cursor, signal);
    this.#onChange();
  }

  /** A watch does not say when an instance left, and reports a broken connection as a deregistration. The list of services has both. */
  async #askWhyEmpty(): Promise<void> {
    const signal = AbortSignal.timeout(detailsEveryMs);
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
    const signal = AbortSignal.timeout(detailsEveryMs);
    for (const service of this.registry.services.values()) {
      if (service.trafficSplit !== null || service.instances.size === 0) continue;
      const path = `${servicePath(this.namespace, service.name)}/settings`;
      const { settings } = await ask<ServiceSettings>(path, { signal });
      // The watch may have reported a newer one meanwhile.
      service.trafficSplit ??= settings.trafficSplit;
    }
  }

  /** A request that fails is repeated the next time. */
  async #followDetails(): Promise<void> {
    while (!this.#isOver) {
      await this.#askWhyEmpty().catch(() => {});
      await this.#askForSplits().catch(() => {});
      await pause(detailsEveryMs);
      await becomesVisible();
    }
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
