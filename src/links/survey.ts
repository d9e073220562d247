/**
 * Looks at the whole old registry once, whatever the link's filters: all namespaces, keys and sessions. It reads with
 * sides of its own, so nothing in the result is older than the question. What it cannot read is named, never left out.
 */

import { z } from "zod";
import type { Survey } from "../api/diagnosis/links.ts";
import { parseAddress } from "./address.ts";
import { isShared, type Key } from "./keys.ts";
import { reasonOf } from "./link-error.ts";
import { whenListed } from "./list-once.ts";
import type { LinkRecord } from "./record.ts";
import { cut, fitted, leftIn, nothingLeft, remainsFrom, together, type Left } from "./remains.ts";
import { bodyOf, type Remote } from "./remote.ts";
import { deniedAtConsul } from "./rights.ts";
import { isUnder, type LinkSettings } from "./settings.ts";
import type { Entry } from "./side.ts";
import { ConsulApi } from "./sides/consul-api.ts";
import { NacosApi } from "./sides/nacos-api.ts";
import { inParallel } from "./tasks.ts";
import { Wiring, type LinkContext } from "./wiring.ts";

export async function survey(context: LinkContext, record: LinkRecord, signal: AbortSignal): Promise<Survey> {
  const surveyor = new Surveyor(context, record, signal);
  await surveyor.run();
  const left = together(surveyor.found);
  return fitted((itemsMax) => ({
    left: remainsFrom(left, itemsMax),
    unknown: surveyor.unknown.slice(0, Math.max(1, itemsMax)).map(cut),
  }));
}

const consulSessions = z.array(z.object({ ID: z.string(), Name: z.string().nullish() })).nullable();
const consulNamespaces = z.array(z.object({ Name: z.string() }));
const nacosList = <Item extends z.ZodType>(item: Item) => z.object({ data: z.array(item) });
const inNacosNamespace = nacosList(z.object({ namespace: z.string() }));

class Surveyor {
  readonly found: Left[] = [];
  readonly unknown: string[] = [];
  readonly #context: LinkContext;
  readonly #record: LinkRecord;
  readonly #remote: Remote;
  readonly #signal: AbortSignal;

  constructor(context: LinkContext, record: LinkRecord, signal: AbortSignal) {
    this.#context = context;
    this.#record = record;
    this.#remote = { ...context.credentials, address: parseAddress(record.settings.url) };
    this.#signal = signal;
  }

  async run(): Promise<void> {
    const services = await this.#list(this.#record.settings, "");
    const { kind } = this.#remote.address;
    if (kind === "consul") await this.#consul(services);
    if (kind === "nacos") await this.#otherNacosNamespaces();
  }

  /** Notes a failure as not known. `what` comes before its reason. */
  async #try(what: string, look: () => Promise<void>): Promise<void> {
    try {
      await look();
    } catch (error) {
      this.#signal.throwIfAborted();
      this.unknown.push(what + reasonOf(error));
    }
  }

  /** All instances and keys at a URL. Returns the services that have any instance, copies too. */
  async #list(settings: LinkSettings, place: string): Promise<ReadonlySet<string>> {
    const { kind } = this.#remote.address;
    // Without prefixes, the sides of etcd and ZooKeeper list all keys.
    const whole = { ...settings, prefixes: [], keys: kind === "consul" || kind === "nacos" ? [""] : [] };
    const wiring = new Wiring(this.#context, { ...this.#record, settings: whole });
    const { old, homeKeys } = wiring;
    for (const side of [old.instances, old.keys, homeKeys].filter((one) => one !== null))
      await this.#try(place, () => whenListed([side], this.#signal, async () => {}));
    wiring.close();
    const isKept = ({ id, value, digest }: Entry<Key>): boolean => {
      const here = homeKeys?.listing.entries?.get(id);
      // The link's flows compare the keys that they copy.
      const isCompared = isShared(value) || (place === "" && isUnder(kind, settings.keys, id));
      return here !== undefined && (isCompared || here.digest === digest);
    };
    const left = leftIn(wiring, isKept);
    const named = (names: readonly string[]): string[] => names.map((name) => place + name);
    this.found.push({ ...left, providers: named(left.providers), uncopied: named(left.uncopied) });
    return new Set(old.instances?.listing.entries?.values().map(({ value }) => value.service));
  }

  async #consul(listed: ReadonlySet<string>): Promise<void> {
    const api = new ConsulApi(this.#remote);
    const signal = this.#signal;
    const read = async <Schema extends z.ZodType>(below: string, schema: Schema, query = {}) => {
      const request = { path: api.path(below, query), signal };
      const response = await api.http.ask(request);
      // Consul sends it from 1.11 on.
      if (response.headers["x-consul-results-filtered-by-acls"] === "true")
        this.unknown.push(`Consul hides a part of /v1/${below} from the link's token.`);
      return response.status === 404 ? null : bodyOf(request, response, schema);
    };
    await this.#try("the rights at Consul: ", async () => {
      const kinds = ["service", "node", "key", "session"] as const;
      const rules = kinds.map((Resource) => ({ Resource, Segment: "", Access: "read" }) as const);
      const denied = await deniedAtConsul(api, rules, signal);
      this.unknown.push(...(denied ?? ["This Consul cannot say what its ACLs hide from the link's token."]));
    });
    await this.#try("Consul's sessions: ", async () => {
      const sessions = (await read("session/list", consulSessions)) ?? [];
      const leased = sessions.map(({ ID, Name }) => `session ${ID}${Name ? ` (${Name})` : ""}`);
      this.found.push({ ...nothingLeft, leased });
    });
    // A link lists neither the proxies of a mesh, nor names that no URL can hold.
    await this.#try("Consul's services: ", async () => {
      const names = Object.keys((await read("catalog/services", z.record(z.string(), z.unknown()))) ?? {});
      this.found.push({
        ...nothingLeft,
        providers: names.filter((name) => name !== "consul" && !listed.has(name)),
      });
    });
    await this.#try(
      "Consul's keys: ",
      async () => void (await read("kv/", z.array(z.string()), { keys: "" })),
    );
    await this.#try("Consul's namespaces: ", async () => {
      for (const { Name } of (await read("namespaces", consulNamespaces)) ?? [])
        if (Name !== "default") this.unknown.push(`A link does not read Consul's namespace ${Name}.`);
    });
    api.http.close();
  }

  async #otherNacosNamespaces(): Promise<void> {
    const api = new NacosApi(this.#remote);
    const ask = (below: string, query = {}) => api.ask("GET", below, query, { signal: this.#signal });
    const names = new Set<string>();
    const add = ({ data }: z.output<typeof inNacosNamespace>): void => {
      for (const { namespace } of data) names.add(namespace || "public");
    };
    await this.#try("Nacos' namespaces: ", async () =>
      add(bodyOf(...(await ask("console/namespaces")), inNacosNamespace)),
    );
    // A provider may use a namespace that nobody has created. Only its client shows that namespace.
    await this.#try("Nacos' clients: ", async () => {
      const asked = await ask("/nacos/v2/ns/client/list");
      const clients = asked[1].status === 404 ? [] : bodyOf(...asked, nacosList(z.string())).data;
      await inParallel(clients, async (clientId) => {
        const published = await ask("/nacos/v2/ns/client/publish/list", { clientId });
        if (published[1].status !== 404) add(bodyOf(...published, inNacosNamespace));
      });
    });
    api.close();
    names.delete(api.namespace || "public");
    const { settings } = this.#record;
    const withPath = (url: string, path: string): string => `${url.split("/", 3).join("/")}/${path}`;
    for (const name of [...names].sort()) {
      const gateway = settings.gateway === null ? null : withPath(settings.gateway, name);
      await this.#try(`namespace ${name}: `, async () => {
        await this.#list({ ...settings, url: withPath(settings.url, name), gateway }, `namespace ${name}: `);
      });
    }
  }
}
