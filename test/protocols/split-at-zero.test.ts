/** A traffic split in the lists that give their reader nothing to filter by. */

import { decode, encode } from "dns-packet";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { defaultConfig } from "../../src/base/config/options.ts";
import type { TrafficSplit } from "../../src/base/lib/traffic-split.ts";
import { gatewayRoutes } from "../../src/member/gateways.ts";
import { readKeys } from "../../src/protocols/common/keys/consumer-keys.ts";
import type { ListChange } from "../../src/protocols/common/keys/drained-providers.ts";
import { selectKeys } from "../../src/protocols/common/keys/key-selection.ts";
import { respond } from "../../src/protocols/mdns/announcer.ts";
import type { Command } from "../../src/state/machine/commands.ts";
import { deregister, register } from "../support/values/commands.ts";
import { servedMember } from "./common/keys/served-member.ts";
import { serve } from "./native/harness.ts";

/** `web` has v1 at the ports 2 and 3, and v2 at port 1. */
async function serveWeb() {
  const served = await serve({ gateways: await gatewayRoutes(defaultConfig()) });
  const { url, core } = served;
  await served.register("a", { port: 1, version: "v2", tags: ["new"] });
  for (const port of [2, 3]) await served.register(`b${port}`, { port, version: "v1" });
  const portsIn = (text: string): number[] =>
    Array.from(text.matchAll(/:(\d+)/g), ([, port]) => Number(port));
  const text = async (query = ""): Promise<string> => (await fetch(`${url}/text/web?${query}`)).text();
  const query = encode({ type: "query", questions: [{ type: "PTR", name: "_rpcxservices.local" }] });
  return {
    ...served,
    text,
    split: async (trafficSplit: object): Promise<void> => {
      const body = JSON.stringify({ trafficSplit });
      expect((await fetch(`${url}/v1/services/web/settings`, { method: "PUT", body })).status).toBe(200);
    },
    expectPorts: async (ports: readonly number[]): Promise<void> => {
      const announced = await respond(core, query, { service: "web", address: "10.0.0.9" });
      expect({
        text: portsIn(await text()),
        weights: portsIn(await text("column=weight")),
        header: portsIn((await fetch(`${url}/_rpc_/registry/web`)).headers.get("X-rpc-Servers")!),
        mdns: announced
          .flatMap((response) => decode(response).answers!)
          .flatMap((answer) => (answer.type === "SRV" ? answer.data.port : [])),
      }).toEqual({ text: ports, weights: ports, header: ports, mdns: ports });
    },
  };
}

test("text, headers and mDNS leave out a version at 0%, whether the split names it or leaves nothing for it", async () => {
  const { split, expectPorts } = await serveWeb();
  for (const [given, ports] of [
    [{ v2: 0 }, [2, 3]],
    [{ v2: 1 }, [1, 2, 3]],
    [{ v2: 100 }, [1]],
    [{}, [1, 2, 3]],
  ] as const) {
    await split(given);
    await expectPorts(ports);
  }
});

test("a version at 0% is listed while no other instance can be called", async () => {
  const { register: put, split, expectPorts } = await serveWeb();
  await split({ v2: 0 });
  await put("b2", { port: 2, version: "v1", status: "down" });
  await expectPorts([3]);
  await put("b3", { port: 3, version: "v1", weight: 0 });
  await expectPorts([1, 3]);
  await put("b3", { port: 3, version: "v1", status: "down" });
  await expectPorts([1]);
});

test("the text has a version at 0% for a query that selects no other, asks for every status, or shows tags", async () => {
  const { split, text } = await serveWeb();
  await split({ v2: 0 });
  for (const query of ["version=v2", "tag=new"]) expect(await text(query)).toBe("10.0.0.1:1\n");
  expect(await text("status=any&column=weight")).toBe("10.0.0.1:1 1\n10.0.0.1:2 1\n10.0.0.1:3 1\n");
  expect(await text("column=tags")).toBe("10.0.0.1:1 new\n10.0.0.1:2\n10.0.0.1:3\n");
  expect(await text("limit=1")).toBe("10.0.0.1:2\n");
});

test("the weights of the text give each version its share, also within a limit", async () => {
  const { split, text } = await serveWeb();
  await split({ v2: 20 });
  expect(await text("column=weight")).toBe("10.0.0.1:1 127\n10.0.0.1:2 254\n10.0.0.1:3 254\n");
  expect(await text("column=weight&limit=2")).toBe("10.0.0.1:1 63\n10.0.0.1:2 252\n");
});

const service = "hello.rpc";
const range = { name: `etcd/${service}/`, end: `etcd/${service}0` };
const splitBy = (trafficSplit: TrafficSplit): Command => ({
  kind: "setSettings",
  namespace: "default",
  service,
  changes: { trafficSplit },
});

test("go-zero's consumers do not get a version at 0%, unless no other is up", () => {
  const member = servedMember();
  const ids = () => readKeys(member.registry, range)!.keys.map(({ name }) => name.slice(range.name.length));
  for (const id of ["v1", "v2"]) member.commit(register(id, { version: id }, service));
  member.commit(splitBy([["v2", 0]]));
  expect(ids()).toEqual(["v1"]);
  member.commit(deregister("v1", service));
  expect(ids()).toEqual(["v2"]);
});

test("a go-zero consumer that watches gets the new keys before it loses the old ones, so its list is never empty", async () => {
  const member = servedMember();
  for (const id of ["v1", "v2"]) member.commit(register(id, { version: id }, service));
  member.commit(splitBy([["v1", 100]]));
  const seen: string[] = [];
  const changed = (_: number, changes: readonly ListChange[]): void => {
    for (const { before, after } of changes)
      seen.push(`${after === null ? "delete" : "put"} ${(after ?? before)!.name.slice(range.name.length)}`);
  };
  const sink = { changed, lost: () => expect.unreachable() };
  member.core.own.follow(selectKeys(range), sink, member.registry.revision + 1);
  for (const command of [splitBy([["v2", 100]]), deregister("v2", service)]) {
    member.commit(command);
    await member.core.own.keysDelivered();
  }
  expect(seen).toEqual(["put v2", "delete v1", "put v1", "delete v2"]);
});

test("a go-zero consumer that watches has the same keys as one that reads, through any changes and splits", async () => {
  const id = fc.constantFrom("a", "b", "c");
  const declared = fc.record({
    version: fc.constantFrom("v1", "v2", null),
    status: fc.constantFrom("up", "up", "down"),
    port: fc.constantFrom(1, 2),
  });
  const command = fc.oneof(
    fc.tuple(id, declared).map(([one, changes]) => register(one, changes, service)),
    id.map((one) => deregister(one, service)),
    fc.constantFrom<TrafficSplit>([], [["v2", 0]], [["v2", 5]], [["v2", 100]]).map(splitBy),
  );
  const member = servedMember();
  const watched = new Map<string, string>();
  const changed = (_: number, changes: readonly ListChange[]): void => {
    for (const { before, after } of changes)
      if (after === null) watched.delete(before!.name);
      else watched.set(after.name, String(after.value));
  };
  member.core.own.follow(selectKeys(range), { changed, lost: () => expect.unreachable() }, 1);
  for (const commands of await fc.sample(fc.array(command, { maxLength: 4 }), { seed: 1, numRuns: 300 })) {
    for (const one of commands) member.commit(one);
    await member.core.own.keysDelivered();
    const { keys } = readKeys(member.registry, range)!;
    expect(watched).toEqual(new Map(keys.map(({ name, value }) => [name, String(value)])));
  }
});
