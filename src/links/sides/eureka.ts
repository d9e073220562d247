/** The instances in Eureka: https://github.com/Netflix/eureka/wiki/Eureka-REST-operations */

import { z } from "zod";
import { inParallel } from "../tasks.ts";
import { clock, sleep } from "../../client/clock.ts";
import type { InstanceStatus } from "../../client/types.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import { joinNames, splitNames } from "../../base/lib/names.ts";
import {
  foreignEntry,
  foreignMarks,
  givenMetadata,
  takesCalls,
  type InstanceEntry,
  type LinkedInstance,
} from "../instances.ts";
import { bodyOf, refusalOf, RemoteHttp, unexpected, type Remote } from "../remote.ts";
import {
  copyTtlMs,
  digestOf,
  type Copy,
  type Listener,
  type Put,
  type Refusal,
  type Target,
  type Unsupported,
} from "../side.ts";

/** Older servers write a list of one as that one. */
const listOf = <Item extends z.ZodType>(item: Item) =>
  z.preprocess((value) => (Array.isArray(value) ? value : value ? [value] : []), z.array(item));
const text = z.string().nullish();
const port = z.object({ $: z.coerce.number(), "@enabled": z.coerce.string() }).nullish();

/** The fields that only Eureka's clients read. Rollcall keeps them as metadata with this prefix. */
const fieldPrefix = "rollcall.eureka.";
const ownFields = {
  ipAddr: text,
  homePageUrl: text,
  statusPageUrl: text,
  healthCheckUrl: text,
  vipAddress: text,
  secureVipAddress: text,
};
const ownFieldNames = Object.keys(ownFields) as (keyof typeof ownFields)[];

const instance = z.object({
  instanceId: text,
  app: z.string(),
  hostName: z.string(),
  status: z.string(),
  port,
  securePort: port,
  metadata: z.record(z.string(), z.coerce.string()).nullish(),
  ...ownFields,
});
const applications = z.object({
  applications: z.object({ application: listOf(z.object({ instance: listOf(instance) })) }),
});

const statuses: Readonly<Record<string, InstanceStatus>> = {
  UP: "up",
  STARTING: "starting",
  OUT_OF_SERVICE: "draining",
};

/** Instances that one poll reads singly. The others wait for the next poll. */
const confirmedMax = 500;

export class EurekaSide implements Target<LinkedInstance> {
  readonly name = "eureka";
  readonly #http: RemoteHttp;
  readonly #root: string;
  readonly #mark: string;
  readonly #pollMs: number;
  /** What has been confirmed. It outlasts one `follow`, because the first list of the next may be older. */
  #known: Map<string, InstanceEntry> | undefined;
  #rivals: readonly string[] = [];
  /** Written since the last poll began. */
  readonly #written = new Set<string>();

  constructor(remote: Remote, mark: string, pollMs: number) {
    this.#http = new RemoteHttp(remote, async () => {
      const password = await remote.secret();
      return password === null
        ? {}
        : { authorization: `Basic ${Buffer.from(`${remote.user}:${password}`).toString("base64")}` };
    });
    this.#root = `/${remote.address.path || "eureka"}/apps`;
    this.#mark = mark;
    this.#pollMs = pollMs;
  }

  /**
   * Eureka caches its list for up to 30 s, but responds for a single instance with the truth. So the list only tells
   * where to look: every difference is confirmed before it counts.
   */
  async follow(listener: Listener<LinkedInstance>, signal: AbortSignal): Promise<void> {
    for (let asked = 0; ;) {
      const listed = await this.#list(signal);
      const known = (this.#known ??= new Map(listed));
      const ids = new Set([...known.keys(), ...listed.keys()]);
      const differing = [...ids].filter((id) => known.get(id)?.version !== listed.get(id)?.version);
      const missing = differing.filter((id) => !listed.has(id) && known.get(id)?.owner === "original");
      // All at once: a mass loss that was reported in parts would not be recognized.
      const others = [...new Set([...differing, ...this.#rivals])];
      const start = others.length <= confirmedMax ? 0 : (asked += confirmedMax) % others.length;
      const unsure = [
        ...new Set([...missing, ...this.#written, ...others.slice(start, start + confirmedMax)]),
      ];
      this.#written.clear();
      const found = await inParallel(unsure, async (id) =>
        isAddressable(id) ? this.#read(id, signal) : listed.get(id),
      );
      for (const [i, id] of unsure.entries()) {
        if (found[i]) known.set(id, found[i]);
        else known.delete(id);
      }
      listener.listed([...known.values()]);
      await sleep(clock, this.#pollMs, signal);
    }
  }

  watchClosely(ids: readonly string[]): void {
    this.#rivals = ids;
  }

  async #list(signal: AbortSignal): Promise<Map<string, InstanceEntry>> {
    const { body } = await this.#http.read({ path: this.#root, signal }, applications);
    const entries = body.applications.application.flatMap((app) =>
      app.instance.map((one) => this.#entryOf(one)),
    );
    return new Map(entries.map((entry) => [entry.id, entry]));
  }

  async #read(id: string, signal: AbortSignal): Promise<InstanceEntry | null> {
    const request = { path: this.#pathOf(id), signal };
    const response = await this.#http.ask(request);
    return response.status === 404
      ? null
      : this.#entryOf(bodyOf(request, response, z.object({ instance })).instance);
  }

  #entryOf(given: z.output<typeof instance>): InstanceEntry {
    const isSecure = given.port?.["@enabled"] !== "true" && given.securePort?.["@enabled"] === "true";
    const { "@class": _, zone, version, ...metadata } = given.metadata ?? {};
    const fields = ownFieldNames.flatMap((name) =>
      given[name] ? [[fieldPrefix + name, given[name]] as const] : [],
    );
    const value: LinkedInstance = {
      service: given.app.toLowerCase(),
      id: given.instanceId || given.hostName,
      host: given.hostName,
      port: (isSecure ? given.securePort : given.port)?.$ ?? 0,
      scheme: isSecure ? "https" : undefined,
      zone: zone || undefined,
      version: version || undefined,
      weight: 1,
      tags: [],
      metadata: { ...metadata, ...Object.fromEntries(fields) },
      status: Object.hasOwn(statuses, given.status) ? statuses[given.status]! : "down",
    };
    return foreignEntry(joinNames(value.service, value.id), value, this.#mark);
  }

  fit(original: LinkedInstance): Copy<LinkedInstance> | Unsupported {
    const { service, id, host, port, zone, version } = original;
    if (!isAddressable(joinNames(service, id)))
      return { unsupported: "Eureka cannot address a name with / \\ ; or %" };
    const scheme = original.scheme === "https" ? "https" : undefined;
    const pairs = Object.entries({
      ...givenMetadata(original),
      ...(zone && { zone }),
      ...(version && { version }),
    });
    // Eureka also writes its lists as XML, with each key as the name of an element.
    const lost = pairs.map(([key]) => key).filter((key) => !/^[A-Za-z_][\w.-]*$/.test(key));
    const usual = {
      ipAddr: host,
      homePageUrl: `${scheme ?? "http"}://${hostAndPort(original)}/`,
      vipAddress: service,
      secureVipAddress: service,
    } as Partial<Record<string, string>>;
    const fields = ownFieldNames.flatMap((name) => {
      const field = original.metadata[fieldPrefix + name] ?? usual[name];
      return field === undefined ? [] : [[fieldPrefix + name, field] as const];
    });
    const metadata = Object.fromEntries([...pairs.filter(([key]) => !lost.includes(key)), ...fields]);
    // A registration cannot change UP to OUT_OF_SERVICE or back. It can change UP to DOWN and back.
    const status = takesCalls(original) ? "up" : "down";
    const value = {
      service: service.toLowerCase(),
      id,
      host,
      port,
      scheme,
      weight: 1,
      tags: [],
      metadata,
      status,
    } as const;
    const omitted = lost.length === 0 ? undefined : `Eureka cannot hold the metadata ${lost.join(", ")}`;
    return { id: joinNames(value.service, id), value, digest: digestOf(value), omitted };
  }

  put(puts: readonly Put<LinkedInstance>[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inParallel(puts, ({ copy: { id, value, digest } }) =>
      this.#unlessTaken(id, signal, () => {
        const isSecure = value.scheme === "https";
        const body = {
          instanceId: value.id,
          app: value.service.toUpperCase(),
          hostName: value.host,
          ...Object.fromEntries(ownFieldNames.map((name) => [name, value.metadata[fieldPrefix + name]])),
          status: value.status.toUpperCase(),
          port: { $: isSecure ? 80 : value.port, "@enabled": String(!isSecure) },
          securePort: { $: isSecure ? value.port : 443, "@enabled": String(isSecure) },
          dataCenterInfo: {
            "@class": "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo",
            name: "MyOwn",
          },
          leaseInfo: { durationInSecs: copyTtlMs / 1_000 },
          metadata: { ...givenMetadata(value), ...foreignMarks(this.#mark, digest) },
          // If two registrations have one id, Eureka keeps the one where this time is later. So an original always wins.
          lastDirtyTimestamp: "1",
        };
        const path = `${this.#root}/${encodeURIComponent(body.app)}`;
        return this.#http.write({ method: "POST", path, body: { instance: body }, signal });
      }),
    );
  }

  remove(copies: readonly InstanceEntry[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inParallel(copies, ({ id }) =>
      this.#unlessTaken(id, signal, async () => {
        const request = { method: "DELETE", path: this.#pathOf(id), signal } as const;
        const response = await this.#http.ask(request);
        return response.status === 404 ? null : refusalOf(request, response);
      }),
    );
  }

  async keepAlive(copies: readonly InstanceEntry[], signal: AbortSignal): Promise<void> {
    await inParallel(copies, async ({ id }) => {
      const request = { method: "PUT", path: this.#pathOf(id), signal } as const;
      const response = await this.#http.ask(request);
      if (response.status === 404) this.#written.add(id);
      else if (response.status !== 200) throw unexpected(request, response);
    });
  }

  close(): void {
    this.#http.close();
  }

  /** Eureka has no conditional writes, so this looks just before it writes. */
  async #unlessTaken(id: string, signal: AbortSignal, write: () => Promise<Refusal>): Promise<Refusal> {
    const present = await this.#read(id, signal);
    const refusal = present === null || present.owner === "this link" ? await write() : null;
    this.#written.add(id);
    return refusal;
  }

  #pathOf(entryId: string): string {
    const [service = "", id = ""] = splitNames(entryId);
    return `${this.#root}/${encodeURIComponent(service.toUpperCase())}/${encodeURIComponent(id)}`;
  }
}

/** Servlet containers refuse some characters in a path, or end the name at them. An entry's id has % for / too. */
function isAddressable(entryId: string): boolean {
  return !/[\\;%]/.test(entryId);
}
