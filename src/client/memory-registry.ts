/**
 * A registry in this process, which speaks the part of the API that the client uses. It stands in for a
 * cluster where there is none: for fixed addresses, for programs that run alone, and for tests.
 *
 * It has no leases: nothing expires unless a test says so.
 */

import { randomUUID } from "node:crypto";
import { EventEmitter } from "node:events";
import { PassThrough } from "node:stream";
import { instancePath, servicePath } from "./cluster/paths.ts";
import { RegistryError } from "./errors.ts";
import { clearInterval, clearTimeout, setInterval, setTimeout } from "./lib/timers.ts";
import type { MemberRequest, MemberResponse, StreamResponse, Transport } from "./cluster/transport.ts";
import type { DeclarationChange, Instance, WatchEvent } from "./types.ts";

type Json = Readonly<Record<string, unknown>>;

interface Stored {
  readonly instance: Instance;
  readonly session: unknown;
}

interface Outcome {
  readonly status: number;
  readonly body: Json;
}

/** Addresses by service: one URL, or several. */
export type Addresses = Readonly<Record<string, string | readonly string[]>>;

const syncEveryMs = 2_000;
const resultsMax = 1_000;
const eventsMax = 1_000;

export class MemoryRegistry implements Transport {
  /** Distinguishes revisions of this registry from those of another one. */
  readonly clusterId = randomUUID();
  /** The response to a renewal asks for the next one after this time, milliseconds. */
  renewAfterMs = 10_000;
  /** How far behind each member says it is, milliseconds. For tests. */
  readonly staleMs = new Map<string, number>();
  revision = 0;
  readonly #instances = new Map<string, Stored>();
  readonly #serviceRevisions = new Map<string, number>();
  /** The newest changes, one for each revision. */
  readonly #events: WatchEvent[] = [];
  /** Results by idempotency key: a repeated write gets the first one again. */
  readonly #results = new Map<string, Outcome>();
  /** Reports every change. */
  readonly #changes = new EventEmitter<{ change: [event: WatchEvent] }>().setMaxListeners(0);

  constructor(addresses: Addresses = {}) {
    for (const [service, urls] of Object.entries(addresses)) {
      for (const url of [urls].flat()) {
        const { hostname, port, protocol, host, pathname } = new URL(url);
        if (pathname !== "/")
          throw new RegistryError(
            "invalid_argument",
            `The address of ${service} has the path ${pathname}. Leave it out, and put it in front of the path of each call`,
          );
        const scheme = protocol.slice(0, -1);
        const declaration = { host: hostname, port: Number(port) || (scheme === "https" ? 443 : 80), scheme };
        this.put(service, host.replaceAll(/[^A-Za-z0-9._:-]/g, ""), declaration);
      }
    }
  }

  /** Registers an instance as another process would. */
  put(service: string, id: string, declaration: DeclarationChange = {}): Instance {
    return this.#put("default", service, id, { ...declaration }, randomUUID()).instance;
  }

  get(service: string, id: string): Instance | undefined {
    return this.#instances.get(instancePath({ namespace: "default", service, id }))?.instance;
  }

  /** Removes an instance as the end of its lease would. */
  expire(service: string, id: string): void {
    this.#remove("default", service, id, "expired");
  }

  async request(exchange: MemberRequest): Promise<MemberResponse> {
    const { status, body } = await this.#once(exchange);
    return { status, headers: this.#headers(exchange), body: JSON.stringify(body) };
  }

  /** A watch, or a connection that shows presence. */
  async stream(exchange: MemberRequest): Promise<StreamResponse> {
    const { path, body, signal } = exchange;
    const stream = new PassThrough();
    signal?.addEventListener("abort", () => stream.destroy(signal.reason as Error));
    const url = new URL(path, "http://memory");
    if (url.pathname === "/v1/presence")
      this.#present(stream, JSON.parse(String(body ?? "{}")) as Json, signal);
    else this.#watch(stream, url.searchParams, exchange.server);
    return { status: 200, headers: this.#headers(exchange), body: stream };
  }

  close(): void {}

  #headers({ server }: MemberRequest): Record<string, string> {
    return {
      "rollcall-cluster": this.clusterId,
      "rollcall-member": server,
      "rollcall-leader": server,
      "rollcall-term": "1",
      "rollcall-revision": String(this.revision),
      "rollcall-stale-ms": String(this.staleMs.get(server) ?? 0),
    };
  }

  async #once(exchange: MemberRequest): Promise<Outcome> {
    const key = exchange.headers["idempotency-key"];
    const known = key === undefined ? undefined : this.#results.get(key);
    if (known !== undefined) return known;
    const outcome = await this.#response(exchange);
    if (key === undefined) return outcome;
    this.#results.set(key, outcome);
    const [oldest = ""] = this.#results.keys();
    if (this.#results.size > resultsMax) this.#results.delete(oldest);
    return outcome;
  }

  async #response({ method, path, headers, body, signal }: MemberRequest): Promise<Outcome> {
    const url = new URL(path, "http://memory");
    const given = JSON.parse(String(body ?? "{}")) as Json;
    if (url.pathname === "/v1/renewals") return this.#renewals(given);
    const { namespace, service, id, isDrain } = instanceIn(url.pathname);
    if (service === undefined) return problem(404, "not_found", `a registry in memory has no ${path}`);
    if (id === undefined) return this.#list(namespace, service, url.searchParams, signal);
    const stored = this.#instances.get(instancePath({ namespace, service, id }));
    if (method === "PUT") {
      if (stored !== undefined && headers["if-none-match"] === "*") {
        return problem(412, "precondition_failed", `${id} is registered already`);
      }
      // Nothing runs checks here.
      const { session, checks: _, ...declaration } = given;
      const { instance, created, changed } = this.#put(namespace, service, id, declaration, session);
      const { renewAfterMs } = this;
      const response = { instance, revision: instance.revision, created, changed, renewAfterMs };
      return { status: created ? 201 : 200, body: response };
    }
    if (stored === undefined) return problem(404, "not_registered", `${id} is not registered`);
    const incarnation = url.searchParams.get("incarnation");
    if (incarnation !== null && stored.instance.incarnation > Number(incarnation)) {
      return problem(409, "superseded", `${id} is held by another process`);
    }
    switch (method) {
      case "PATCH":
      case "POST": {
        const change = isDrain ? { status: "draining" } : given;
        const metadata = { ...stored.instance.metadata, ...(change as DeclarationChange).metadata };
        const instance = { ...stored.instance, ...change, metadata, revision: this.revision + 1 };
        this.#store({ ...stored, instance });
        return { status: 200, body: { instance, revision: this.revision, changed: true, propagated: true } };
      }
      case "DELETE":
        this.#remove(namespace, service, id, "deregistered");
        return { status: 200, body: { revision: this.revision } };
      case "GET": {
        const { instance } = stored;
        const shown = { ...instance, expiresInMs: instance.ttlMs };
        return { status: 200, body: { instance: shown, revision: instance.revision } };
      }
    }
  }

  #renewals(body: Json): Outcome {
    const renewals = body["renewals"] as readonly (Omit<Instance, "namespace"> & { namespace?: string })[];
    const results = renewals.map(({ namespace = "default", service, id, incarnation }) => {
      const stored = this.#instances.get(instancePath({ namespace, service, id }))?.instance;
      if (stored === undefined || stored.incarnation < incarnation)
        return { ok: false, code: "not_registered" };
      if (stored.incarnation > incarnation) return { ok: false, code: "superseded" };
      return { ok: true, expiresInMs: stored.ttlMs };
    });
    return { status: 200, body: { results, renewAfterMs: this.renewAfterMs } };
  }

  #put(
    namespace: string,
    service: string,
    id: string,
    declaration: Json,
    session: unknown,
  ): { readonly instance: Instance; readonly created: boolean; readonly changed: boolean } {
    const before = this.#instances.get(instancePath({ namespace, service, id }));
    if (before !== undefined && before.session === session) {
      return { instance: before.instance, created: false, changed: false };
    }
    const revision = this.revision + 1;
    const instance: Instance = {
      host: "127.0.0.1",
      port: 80,
      weight: 1,
      tags: [],
      metadata: {},
      status: "up",
      ttlMs: 30_000,
      registeredAt: new Date().toISOString(),
      ...declaration,
      namespace,
      service,
      id,
      incarnation: revision,
      revision,
    };
    this.#store({ instance, session });
    return { instance, created: before === undefined, changed: true };
  }

  #store(stored: Stored): void {
    const { instance } = stored;
    this.#instances.set(instancePath(instance), stored);
    this.#changed(instance, { type: "put", revision: instance.revision, instance });
  }

  #remove(namespace: string, service: string, id: string, reason: "deregistered" | "expired"): void {
    if (!this.#instances.delete(instancePath({ namespace, service, id }))) return;
    const revision = this.revision + 1;
    this.#changed({ namespace, service }, { type: "delete", revision, namespace, service, id, reason });
  }

  #changed({ namespace, service }: Pick<Instance, "namespace" | "service">, event: WatchEvent): void {
    this.revision = event.revision;
    this.#serviceRevisions.set(servicePath(namespace, service), event.revision);
    this.#events.push(event);
    if (this.#events.length > eventsMax) this.#events.shift();
    this.#changes.emit("change", event);
  }

  #listed(namespace: string, service: string): readonly Instance[] {
    const all = [...this.#instances.values()].map(({ instance }) => instance);
    return all.filter((one) => one.namespace === namespace && one.service === service);
  }

  async #list(
    namespace: string,
    service: string,
    query: URLSearchParams,
    signal: AbortSignal | undefined,
  ): Promise<Outcome> {
    const after = this.#revisionIn(query.get("afterRevision"));
    const revision = (): number => this.#serviceRevisions.get(servicePath(namespace, service)) ?? 0;
    if (after !== null && revision() <= after) {
      await this.#until(() => revision() > after, Number(query.get("waitMs") ?? 0), signal);
    }
    const status = query.getAll("status");
    const wanted = status.length === 0 ? ["up"] : status;
    const instances = this.#listed(namespace, service).filter(
      (instance) => wanted.includes("any") || wanted.includes(instance.status),
    );
    return { status: 200, body: { namespace, service, revision: revision(), protected: false, instances } };
  }

  #until(isMet: () => boolean, timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        clearTimeout(timer);
        this.#changes.off("change", check);
        signal?.removeEventListener("abort", finish);
        resolve();
      };
      const check = (): void => {
        if (isMet()) finish();
      };
      const timer = setTimeout(finish, timeoutMs);
      timer.unref();
      this.#changes.on("change", check);
      signal?.addEventListener("abort", finish);
    });
  }

  /** Null without a revision, or for one of another registry. */
  #revisionIn(text: string | null): number | null {
    const [, cluster, revision] = /^(?:(.+):)?(\d+)$/.exec(text ?? "") ?? [];
    return revision === undefined || (cluster ?? this.clusterId) !== this.clusterId ? null : Number(revision);
  }

  #watch(stream: PassThrough, query: URLSearchParams, server: string): void {
    const namespace = query.get("namespace") ?? "default";
    const services = query.getAll("service");
    const isAbout = (event: WatchEvent): boolean => {
      const about = event.type === "put" ? event.instance : event.type === "delete" ? event : undefined;
      if (about === undefined || about.namespace !== namespace) return false;
      return services.length === 0 || services.includes(about.service);
    };
    const send = (event: object): void => void stream.write(`${JSON.stringify(event)}\n`);
    const sync = (): void =>
      send({ type: "sync", revision: this.revision, staleMs: this.staleMs.get(server) ?? 0 });
    const change = (event: WatchEvent): void => {
      if (isAbout(event)) send(event);
    };
    const after = this.#revisionIn(query.get("afterRevision"));
    if (after !== null && after >= this.revision - this.#events.length) {
      for (const event of this.#events) if (event.revision > after) change(event);
      sync();
    } else {
      const names =
        services.length > 0
          ? services
          : [...new Set([...this.#instances.values()].map(({ instance }) => instance.service))];
      const listed = Object.fromEntries(names.map((name) => [name, this.#listed(namespace, name)]));
      send({ type: "snapshot", revision: this.revision, services: listed });
    }
    const timer = setInterval(sync, syncEveryMs);
    timer.unref();
    this.#changes.on("change", change);
    stream.once("close", () => {
      clearInterval(timer);
      this.#changes.off("change", change);
    });
  }

  /** A real registry waits a few seconds for the client to come back. */
  #present(stream: PassThrough, body: Json, signal: AbortSignal | undefined): void {
    const instances = (body["instances"] as readonly Instance[]).map((one) => ({
      ...one,
      namespace: one.namespace ?? "default",
    }));
    const isCurrent = (of: Instance): boolean =>
      this.#instances.get(instancePath(of))?.instance.incarnation === of.incarnation;
    stream.write(`${JSON.stringify({ type: "attached", attached: instances.map(isCurrent) })}\n`);
    signal?.addEventListener("abort", () => {
      for (const one of instances)
        if (isCurrent(one)) this.#remove(one.namespace, one.service, one.id, "expired");
    });
  }
}

/** The names in an encoded path. `service` is undefined unless it is the path of a list or an instance. */
export function instanceIn(path: string) {
  const pattern = /^\/v1(?:\/namespaces\/([^/]+))?\/services\/([^/]+)\/instances(?:\/([^/]+)(\/drain)?)?$/;
  const [, namespace = "default", service, id, drain] =
    pattern.exec(path)?.map((part) => part && decodeURIComponent(part)) ?? [];
  return { namespace, service, id, isDrain: drain !== undefined };
}

export function problem(status: number, code: string, detail: string): Outcome {
  const retryable = status >= 500;
  return {
    status,
    body: { type: `/errors/${code}`, title: code, status, code, detail, retryable, outcome: "not_applied" },
  };
}
