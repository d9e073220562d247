/**
 * Looks at the whole old registry once, whatever the link's filters: all namespaces, keys and sessions. It reads with
 * sides of its own, so nothing in the result is older than the question. What it cannot read is named, never left out.
 */

import { z } from "zod";
import type { Survey } from "../api/diagnosis/links.ts";
import { parseAddress } from "./address.ts";
import { areEqual } from "./key-comparison.ts";
import { isShared, type Key } from "./keys.ts";
import { Ledger } from "./ledger.ts";
import { reasonOf } from "./link-error.ts";
import { whenListed } from "./list-once.ts";
import type { LinkRecord } from "./record.ts";
import { cut, fitted, leftIn, nothingLeft, remainsFrom, together, type Left } from "./remains.ts";
import { bodyOf, type Remote } from "./remote.ts";
import { deniedAtConsul } from "./rights.ts";
import type { LinkSettings } from "./settings.ts";
import type { Entry } from "./side.ts";
import { ConsulApi, isFiltered } from "./sides/consul-api.ts";
import { NacosApi } from "./sides/nacos-api.ts";
import { namespacesOf, servicesWithOwnSettings } from "./sides/nacos-survey.ts";
import type { LinkContext } from "./context.ts";
import { gatewayOf, otherRegistryOf } from "./ends.ts";
import { hasDubboKeys, Wiring } from "./wiring.ts";

export async function survey(context: LinkContext, record: LinkRecord, signal: AbortSignal): Promise<Survey> {
  const surveyor = new Surveyor(context, record, signal);
  await surveyor.run();
  const left = together(surveyor.found);
  return fitted((itemsMax) => ({
    left: remainsFrom(left, itemsMax),
    unknown: surveyor.unknown.slice(0, Math.max(1, itemsMax)).map(cut),
    caveats: surveyor.caveats,
  }));
}

/** The id of the built-in policy `global-management`. */
const consulManagementPolicy = "00000000-0000-0000-0000-000000000001";
const consulSessions = z.array(z.object({ ID: z.string(), Name: z.string().nullish() })).nullable();
const consulNamespaces = z.array(z.object({ Name: z.string() }));

class Surveyor {
  readonly found: Left[] = [];
  readonly unknown: string[] = [];
  readonly caveats: string[] = [];
  readonly #context: LinkContext;
  readonly #record: LinkRecord;
  readonly #remote: Remote;
  readonly #signal: AbortSignal;

  constructor(context: LinkContext, record: LinkRecord, signal: AbortSignal) {
    this.#context = context;
    this.#record = record;
    this.#remote = otherRegistryOf(context, record.settings.url);
    this.#signal = signal;
  }

  async run(): Promise<void> {
    const services = await this.#list(this.#record.settings, "");
    const { kind } = this.#remote.address;
    if (kind === "consul") await this.#consul(services);
    if (kind === "nacos") await this.#nacos();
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
    const wiring = new Wiring(this.#context, { ...this.#record, settings }, { isWhole: true });
    const { old, homeKeys } = wiring;
    const list = (side: Wiring["sides"][number] | null) =>
      side && this.#try(place, () => whenListed([side], this.#signal, async () => {}));
    await list(old.instances);
    await list(old.keys);
    // The link's token needs no right here for a namespace that has no keys there.
    if (old.keys?.listing.entries?.size) await list(homeKeys);
    wiring.close();
    const ledger = new Ledger(this.#context.registry, this.#context.name, "out");
    if (place === "" && settings.keys.length > 0 && this.#record.keysDirection === "out")
      await this.#try("the link's ledger: ", () => ledger.load(this.#signal));
    const isKept = (there: Entry<Key>): boolean => {
      const { id, value } = there;
      if (value.isUnreadable) this.unknown.push(`${place}${id}: ${value.unsupported}.`);
      const here = homeKeys?.listing.entries?.get(id);
      // In Nacos, the part that is not copied is a beta release.
      if (here === undefined || (kind === "nacos" && value.omitted !== undefined)) return false;
      // After the reversal, a copy there may lag behind its original here.
      return areEqual(here, there) || (hasDubboKeys(kind) && isShared(value)) || ledger.has(there);
    };
    const left = leftIn(wiring, isKept);
    const named = (names: readonly string[]): string[] => names.map((name) => place + name);
    this.found.push({ ...left, providers: named(left.providers), uncopied: named(left.uncopied) });
    return new Set(old.instances?.listing.entries?.values().map(({ value }) => value.service));
  }

  async #consul(listed: ReadonlySet<string>): Promise<void> {
    const api = new ConsulApi(this.#remote);
    const signal = this.#signal;
    const read = async <Schema extends z.ZodType>(below: string, schema: Schema) => {
      const request = { path: api.path(below), signal };
      const response = await api.http.ask(request);
      if (isFiltered(response))
        this.unknown.push(`Consul hides a part of /v1/${below} from the link's token.`);
      return response.status === 404 ? null : bodyOf(request, response, schema);
    };
    await this.#try("the rights at Consul: ", async () => {
      const kinds = ["service", "node", "key", "session"] as const;
      const rules = kinds.map((Resource) => ({ Resource, Segment: "", Access: "read" }) as const);
      const denied = await deniedAtConsul(api, rules, signal);
      this.unknown.push(...(denied ?? ["This Consul cannot say what its ACLs hide from the link's token."]));
      const { body } = await api.http.ask({ path: api.path("acl/token/self"), signal });
      if (!body.includes("ACL support disabled") && !body.includes(consulManagementPolicy))
        this.caveats.push(
          "Before 1.11, or without a token, Consul does not say what a deny rule hides. Check that no such rule applies to the link.",
        );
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
    await this.#try("Consul's namespaces: ", async () => {
      for (const { Name } of (await read("namespaces", consulNamespaces)) ?? [])
        if (Name !== "default") this.unknown.push(`A link does not read Consul's namespace ${Name}.`);
    });
    api.http.close();
  }

  async #nacos(): Promise<void> {
    const { settings } = this.#record;
    await this.#nacosServices(settings, "");
    const api = new NacosApi(this.#remote);
    await this.#try("Nacos' other namespaces: ", async () => {
      const names = await namespacesOf(api, this.#signal).finally(() => api.close());
      names.delete(api.namespace || "public");
      // In a link's URL, this name stands for `public`.
      if (names.delete("default"))
        this.unknown.push("A link does not read the Nacos namespace whose id is default.");
      const withPath = (url: string, path: string): string => `${url.split("/", 3).join("/")}/${path}`;
      for (const name of [...names].sort()) {
        const gateway = settings.gateway === null ? null : withPath(settings.gateway, name);
        const [other, place] = [
          { ...settings, url: withPath(settings.url, name), gateway },
          `namespace ${name}: `,
        ];
        await this.#try(place, async () => {
          await this.#list(other, place);
          await this.#nacosServices(other, place);
        });
      }
    });
  }

  /** A link does not copy the settings of a service. */
  async #nacosServices({ url, gateway, namespace }: LinkSettings, place: string): Promise<void> {
    const old = new NacosApi({ ...this.#remote, address: parseAddress(url) });
    const home = gateway === null ? null : new NacosApi(gatewayOf(this.#context, gateway, namespace));
    await this.#try(`${place}the settings of Nacos' services: `, async () => {
      const names = await servicesWithOwnSettings(old, home, this.#signal);
      this.found.push({
        ...nothingLeft,
        uncopied: names.map((name) => `${place}settings of the service ${name}`),
      });
    });
    old.close();
    home?.close();
  }
}
