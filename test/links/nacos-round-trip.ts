/**
 * A Nacos client reads the same from a copy as from its original, in both directions. The old registry is a real Nacos, or a
 * second Rollcall.
 */

import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import * as fc from "fast-check";
import { expect, onTestFinished } from "vitest";
import { z } from "zod";
import { parseAddress } from "../../src/links/address.ts";
import { dataOf, isAbsent, NacosApi, type Operation } from "../../src/links/sides/nacos-api.ts";
import { storeKeysDirection } from "../../src/links/record.ts";
import type { ServeOptions } from "../protocols/native/harness.ts";
import { serveHttp } from "../protocols/nacos/serve-nacos.ts";
import { freePorts } from "../support/machine/free-ports.ts";
import type { Fields } from "../support/clients/nacos-client.ts";
import { checkProperty } from "../support/property.ts";
import { linkContext, startLink, statusOf } from "./in-process.ts";
import { pollFor } from "../support/time/running-time.ts";

type Parameters = Record<string, string | number | boolean>;

/** One namespace of a registry that speaks Nacos' HTTP API. */
export class NacosAt {
  readonly url: string;
  readonly #at: string;
  readonly #api: NacosApi;
  readonly namespace: string;

  constructor(at: string, namespace: string) {
    this.url = `nacos://${at}/${namespace}`;
    this.#at = at;
    this.namespace = namespace;
    this.#api = new NacosApi({
      address: parseAddress(this.url),
      tls: {},
      user: "",
      secret: async () => null,
    });
    onTestFinished(() => this.#api.close());
  }

  /** `path`: below `/nacos/v1/`, unless it begins with `v3/`. Null for 404 and for an empty body. */
  async ask(method: string, path: string, parameters: Parameters, headers = {}): Promise<Fields> {
    const all = { namespaceId: this.namespace, tenant: this.namespace, ...parameters };
    const form = new URLSearchParams(
      Object.entries(all).map(([name, value]) => [name, String(value)] as [string, string]),
    );
    const url = `http://${this.#at}/nacos/${path.startsWith("v3/") ? "" : "v1/"}${path}`;
    const response = await (method === "POST"
      ? fetch(url, { method, headers, body: form })
      : fetch(`${url}?${form.toString()}`, { method, headers }));
    const text = await response.text();
    if (response.status === 404 || text === "") return null;
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return /^[[{]/.test(text) ? (JSON.parse(text) as Fields) : {};
  }

  /** For the reads that Nacos 3.0 has switched off in version 1. Null if the subject does not exist. */
  async read(operation: Operation, parameters: Parameters = {}): Promise<Fields> {
    const all = Object.entries({ namespaceId: this.namespace, tenant: this.namespace, ...parameters });
    const texts = Object.fromEntries(all.map(([name, value]) => [name, String(value)]));
    const asked = await this.#api.ask(operation, texts, { signal: new AbortController().signal });
    return isAbsent(asked[1]) || asked[1].body === "" ? null : dataOf(asked, z.any());
  }

  async isVersion3(): Promise<boolean> {
    return "pageItems" in (await this.read("services", { pageNo: 1, pageSize: 1 }));
  }

  /** Also the disabled ones. */
  async instances(serviceName: string, clusterName = "DEFAULT"): Promise<readonly Fields[]> {
    const page = { serviceName, clusterName, pageNo: 1, pageSize: 100 };
    const found = await this.read("instances", page);
    return found?.["list"] ?? found ?? [];
  }

  /** Without what each server notes of a write. */
  async configuration(name: Parameters): Promise<Fields> {
    const found = await this.read("configuration", name);
    if (found === null) return null;
    const isOwn = (field: string): boolean =>
      /^(?:id|create\w+|modifyTime|tenant|namespaceId|groupName)$/.test(field);
    const tags = (found["configTags"] ?? "").split(",").sort().join(",");
    const fields = Object.entries({ group: found["groupName"], ...found, configTags: tags });
    return Object.fromEntries(fields.filter(([field, value]) => value && !isOwn(field)));
  }
}

export async function standIn(namespace: string, options: ServeOptions = {}) {
  const served = await serveHttp(options);
  // The first command brings the present command version into force.
  served.member.commit({ kind: "expire" });
  return { served, nacos: new NacosAt(`127.0.0.1:${served.httpPort}`, namespace) };
}

export async function linkTo(old: NacosAt, keys: readonly string[] = [], pollMs = 50) {
  const { served, nacos: home } = await standIn(old.namespace);
  const context = linkContext(served.url, "old");
  const settings = { url: old.url, namespace: old.namespace, gateway: home.url, keys, pollMs };
  const link = startLink(context, settings);
  const notes = async () => (await statusOf(context))?.report?.notes.items;
  return { served, home, context, settings, link, notes };
}

export const expectSoon = <Value>(read: () => Promise<Value>) => pollFor(14_000, read);

/** Not shrunk, because each failing attempt waits for its timeout. */
const batchOf = <Item>(size: number, item: fc.Arbitrary<Item>) =>
  fc.noShrink(fc.array(item, { minLength: size, maxLength: size }));

const word = fc.stringMatching(/^[a-zA-Z0-9][a-zA-Z0-9_.:-]{0,11}$/);
const text = fc.string({ unit: fc.constantFrom(...'aZ0 ,=&%+"\\{é中'.split("")), maxLength: 20 });
const timeouts = ["preserved.heart.beat.timeout", "preserved.ip.delete.timeout"];

const instance = fc
  .record({
    isAtOld: fc.boolean(),
    group: fc.oneof(fc.constant("DEFAULT_GROUP"), word),
    name: fc.oneof(word, fc.constant("providers:a.B$C::(")),
    ip: fc.constantFrom("10.0.0.1", "[fd00::1]", "db.example"),
    port: fc.integer({ min: 1, max: 65_535 }),
    weight: fc.oneof(
      fc.constantFrom(0, 0.01, 1, 10_000),
      fc.nat(1_000_000).map((hundredths) => hundredths / 100),
    ),
    clusterName: fc.oneof(fc.constant("DEFAULT"), fc.stringMatching(/^[a-zA-Z0-9-]{1,64}$/)),
    enabled: fc.boolean(),
    healthy: fc.boolean(),
    ephemeral: fc.boolean(),
    metadata: fc.oneof(
      fc.dictionary(fc.oneof(word, fc.constantFrom("version", "preserved.register.source")), text, {
        maxKeys: 6,
        noNullPrototype: true,
      }),
      fc.constant({ "preserved.heart.beat.interval": "9000", "preserved.heart.beat.timeout": "25000" }),
      fc.integer({ min: 850, max: 984 }).map((length) => ({ k: "x".repeat(length - 1) })),
    ),
  })
  // The status of a disabled instance in Rollcall does not show the result of its probe.
  .filter(({ isAtOld, ephemeral, enabled, healthy }) => isAtOld || ephemeral || enabled || healthy);

/** Without the marks, and the timeouts that let a copy outlive its link. */
function asRead({ metadata, instanceHeartBeatTimeOut: _, ipDeleteTimeout: __, ...fields }: Fields): Fields {
  const isOfLink = (key: string): boolean => key.startsWith("rollcall-") || timeouts.includes(key);
  const { instanceIdGenerator: ___, ...others } = fields;
  return {
    ...others,
    metadata: Object.fromEntries(Object.entries(metadata).filter(([key]) => !isOfLink(key))),
  };
}

/** `file`: for `checkProperty`. Each run has ten instances. */
export async function expectEqualInstances(file: string, runs: number, old: NacosAt): Promise<void> {
  const { home, notes } = await linkTo(old);
  // Nacos probes persistent instances.
  const provider = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(provider, "listening");
  onTestFinished(() => void provider.close());
  const [openPort, [closedPort = 0]] = [(provider.address() as AddressInfo).port, await freePorts(1)];
  let services = 0;

  await checkProperty(file, runs, batchOf(10, instance), async (all) => {
    const roundTrips = all.map(async ({ isAtOld, group, name, metadata, ...given }) => {
      const [from, to] = isAtOld ? [old, home] : [home, old];
      const serviceName = `${group}@@${(services += 1)}${name}`;
      const { ephemeral, healthy, enabled, weight, clusterName } = given;
      const address = ephemeral ? {} : { ip: "127.0.0.1", port: healthy ? openPort : closedPort };
      const fields = { ...given, ...address, serviceName, metadata: JSON.stringify(metadata) };
      const read = async (side: NacosAt) => (await side.instances(serviceName, clusterName)).map(asRead);
      await from.ask("POST", "ns/instance", fields);
      try {
        await expectSoon(() => read(from)).toMatchObject([{ ephemeral, healthy, enabled, weight }]);
        const [original] = await read(from);
        // Nacos' own probe could not know why a persistent original is unhealthy, so its copy is disabled too.
        const isDisabled = !isAtOld && !ephemeral && !healthy;
        await expectSoon(() => read(to)).toEqual([{ ...original, ...(isDisabled && { enabled: false }) }]);
      } finally {
        await from.ask("DELETE", "ns/instance", fields);
      }
    });
    await Promise.all(roundTrips);
  });
  expect((await notes())?.filter(({ why }) => !why.startsWith("kept"))).toEqual([]);
}

const configuration = fc.record(
  {
    content: text.map((rest) => `a${rest}\n`),
    type: fc.constantFrom("properties", "xml", "json", "text", "html", "yaml", "toml"),
    appName: word,
    desc: text,
    config_tags: fc.uniqueArray(word, { maxLength: 5 }).map((tags) => tags.join(",")),
    use: text,
    effect: text,
    schema: text,
    encryptedDataKey: word,
  },
  { requiredKeys: ["content"] },
);

/** Each run has five configurations. They are created at the old registry, changed there, and changed at Rollcall. */
export async function expectEqualConfigurations(file: string, runs: number, old: NacosAt): Promise<void> {
  const history = fc.record({ group: word, versions: fc.tuple(configuration, configuration, configuration) });
  let names = 0;
  // Nacos 3 does not show these.
  const hidden = (await old.isVersion3()) ? { use: undefined, effect: undefined, schema: undefined } : {};
  await checkProperty(file, runs, batchOf(5, history), async (all) => {
    const named = all.map(({ group, versions }) => ({
      name: { group, dataId: `c${(names += 1)}` },
      versions,
    }));
    const keys = named.map(({ name }) => `${name.group}/${name.dataId}`);
    const { home, context, link, notes } = await linkTo(old, keys);
    const copy = async (from: NacosAt, to: NacosAt, step: 0 | 1 | 2): Promise<void> => {
      // One by one, because Nacos' embedded database may refuse parallel writes.
      for (const { name, versions } of named) {
        const content = versions[step].content + String(step);
        await from.ask("POST", "cs/configs", { ...name, ...versions[step], content });
        expect(await from.configuration(name)).toMatchObject({ content });
      }
      for (const { name } of named) {
        const original = await from.configuration(name);
        await expectSoon(() => to.configuration(name)).toEqual({ ...original, ...hidden });
      }
    };
    try {
      await copy(old, home, 0);
      await copy(old, home, 1);
      await storeKeysDirection(context.registry, "old", "out", new AbortController().signal);
      await expectSoon(async () => (await statusOf(context))?.report?.flows).toContainEqual(
        expect.objectContaining({ name: "keys out", pending: 0 }),
      );
      await copy(home, old, 2);
      expect(await notes()).toEqual([]);
    } finally {
      await link.stop();
      for (const { name } of named) await old.ask("DELETE", "cs/configs", name);
    }
  });
}

/** An operator edits a copy in Nacos' console, and then the provider moves back. */
export async function expectReturnAfterEdit(old: NacosAt, edit: Parameters): Promise<void> {
  const { home } = await linkTo(old);
  const name = { serviceName: "DEFAULT_GROUP@@edited", ip: "10.0.0.1", port: 1 };
  const registration = { ...name, metadata: JSON.stringify({ [timeouts[0]!]: "60000", team: "a" }) };
  const origins = async (side: NacosAt) =>
    (await side.instances(name.serviceName)).map(({ metadata }) => metadata["rollcall-origin"]);
  await home.ask("POST", "ns/instance", registration);
  await expectSoon(() => origins(old)).toEqual([expect.stringMatching(/^old@c-test/)]);
  const [copy] = await old.instances(name.serviceName);
  const path = (await old.isVersion3()) ? "v3/admin/ns/instance" : "ns/instance";
  await old.ask("PUT", path, {
    ...name,
    serviceName: "edited",
    metadata: JSON.stringify(copy!["metadata"]),
    ...edit,
  });
  await expectSoon(() => old.instances(name.serviceName)).toMatchObject([edit]);

  await home.ask("DELETE", "ns/instance", name);
  await pollFor(30_000, () => origins(old)).toEqual([]);
  await old.ask("POST", "ns/instance", registration);
  await expectSoon(() => origins(home)).toEqual(["old"]);
  expect(await origins(old)).toEqual([undefined]);
  await old.ask("DELETE", "ns/instance", name);
}
