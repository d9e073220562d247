/** A read of services costs what its answer costs, and a change wakes and outdates only what it can change. No test has a clock. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { defaultConfig } from "../../src/base/config/options.ts";
import { gatewayRoutes } from "../../src/member/gateways.ts";
import { finish } from "../../src/base/lib/steps.ts";
import { CurrentOverview, Overview } from "../../src/protocols/consul/catalog/overview.ts";
import { serversEveryMs } from "../../src/protocols/consul/members/server-list.ts";
import { factsOf, isOfConsul } from "../../src/protocols/consul/translation/facts.ts";
import { describesNode } from "../../src/protocols/consul/translation/instances.ts";
import { Cursor } from "../../src/serving/follow/cursor.ts";
import type { Following } from "../../src/serving/follow/selection.ts";
import { Turns } from "../../src/serving/overload/turns.ts";
import { Machine } from "../../src/state/machine/machine.ts";
import type { Instance } from "../../src/state/registry/model.ts";
import { serveConsul, type Consul } from "../protocols/consul/serve-consul.ts";
import { serveHttp } from "../protocols/nacos/serve-nacos.ts";
import { seededRandom } from "../support/random.ts";
import { deregister, register } from "../support/values/commands.ts";

const sizes = [100, 1_000];

/** Ten services on ten nodes. `visits` counts the reads of these instances. */
async function filled(size: number) {
  const consul = await serveConsul({ gateways: await gatewayRoutes(defaultConfig()) });
  const { member } = consul;
  const counted = { visits: 0 };
  for (let i = 0; i < size; i += 1) {
    const service = `s${i % 10}`;
    member.commit(register(`i${i}`, { host: `10.0.0.${Math.floor(i / 10) % 10}`, port: i + 1 }, service));
    const instance = member.registry.instance({ namespace: "default", service, id: `i${i}` })!;
    const { declared } = instance;
    Object.defineProperty(instance, "declared", { get: () => ((counted.visits += 1), declared) });
  }
  return { ...consul, counted };
}

const onItsOwnNode = (port: number) => register("changing", { host: "10.0.1.1", port }, "changing");

test.for(["/health/state/critical", "/health/state/warning", "/catalog/nodes", "/catalog/services"])(
  "after a change, Consul's %s visits no more instances in a larger registry",
  async (path) => {
    const visits = [];
    for (const size of sizes) {
      const { member, read, counted } = await filled(size);
      const { index } = await read(path);
      member.commit(onItsOwnNode(1));
      counted.visits = 0;
      expect((await read(path)).index).toBeGreaterThan(index);
      visits.push(counted.visits);
    }
    expect(visits[1]).toBe(visits[0]);
  },
);

test.for(["/eureka/apps", "/eureka/apps/delta", "/http_sd"])(
  "a key or another namespace does not outdate %s, but a service does",
  async (path) => {
    const { member, put, url } = await filled(sizes[0]!);
    const read = async (): Promise<string> => (await fetch(url + path)).text();
    const before = await read();
    await put("/kv/unrelated", {});
    member.commit({ ...onItsOwnNode(1), namespace: "other" });
    const listed = vi.spyOn(member.registry, "services");
    expect(await read()).toBe(before);
    expect(listed).not.toHaveBeenCalled();
    member.commit(onItsOwnNode(1));
    expect(await read()).toContain("10.0.1.1");
    member.commit(deregister("changing", "changing"));
    expect(await read()).toMatch(path.endsWith("delta") ? /DELETED/ : /^(?!.*10\.0\.1\.1)/s);
  },
);

test.for(["/eureka/apps", "/http_sd", "/v1/services/s1/instances"])(
  "a member that has cached %s sends the same text as one that has not",
  async (path) => {
    const [early, late] = [await filled(sizes[0]!), await filled(sizes[0]!)];
    const read = async ({ url }: Consul): Promise<string> => (await fetch(url + path)).text();
    await read(early);
    for (const { put } of [early, late]) await put("/kv/unrelated", {});
    expect(await read(early)).toContain("s1");
    expect(await read(early)).toBe(await read(late));
  },
);

test("a search of Nacos visits only the configurations that its names can mean", async () => {
  const visits = [];
  for (const size of [20, 100]) {
    const { ask, member } = await serveHttp();
    const publish = (group: string, dataId: string) =>
      ask("POST", "cs/configs", { group, dataId, content: "x" });
    for (let i = 0; i < size; i += 1) await publish(i % 2 === 0 ? "A" : "A-B", `other${i}`);
    for (const group of ["A", "A-B", "A0"])
      for (const dataId of ["app", "app.yaml"]) await publish(group, dataId);
    const keys = vi.spyOn(member.registry, "keys");
    const found = async (query: string): Promise<string> => {
      const { text } = await ask("GET", `cs/configs?pageNo=1&pageSize=10&${query}`);
      const { pageItems } = JSON.parse(text) as { pageItems: { group: string; dataId: string }[] };
      return pageItems.map(({ group, dataId }) => `${group}/${dataId}`).join(" ");
    };
    expect(await found("search=accurate&dataId=app&group=A")).toBe("A/app");
    expect(await found("search=accurate&dataId=app&group=")).toBe("A-B/app A/app A0/app");
    expect(await found("search=accurate&dataId=app*&group=A")).toBe("");
    expect(await found("search=accurate&dataId=&group=A0")).toBe("A0/app A0/app.yaml");
    expect(await found("search=blur&dataId=app*&group=A")).toBe("A/app A/app.yaml");
    expect(await found("search=blur&dataId=a*l&group=*B")).toBe("A-B/app.yaml");
    visits.push(keys.mock.results.reduce((sum, { value }) => sum + value.keys.length, 0));
    expect(await found("search=blur&dataId=*.yaml&group=")).toBe("A-B/app.yaml A/app.yaml A0/app.yaml");
  }
  expect(visits[1]).toBe(visits[0]);
});

/** Blocking queries, each known to be waiting. */
function waitersAt({ core, read, ask }: Consul) {
  const waiting = new Map<string, { readonly body: unknown; readonly following: Following }>();
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  // Otherwise a woken query would wait for a later turn when the machine is slow.
  vi.spyOn(Turns.prototype, "resume").mockReturnValue(undefined);
  const follow = core.own.follow.bind(core.own);
  const spy = vi.spyOn(core.own, "follow");
  const add = async (path: string): Promise<void> => {
    const { body, index } = await read(path);
    const { promise, resolve } = Promise.withResolvers<void>();
    spy.mockImplementationOnce((selection, sink) => {
      const following = follow(selection, sink);
      waiting.set(path, { body, following });
      resolve();
      return { ...following, close: () => (waiting.delete(path), following.close()) };
    });
    // The end of the test closes the connection.
    ask("GET", `${path}?index=${index}&wait=10m`).catch(() => {});
    await promise;
  };
  return {
    waiting,
    /** Resolves with the paths of the queries that the change has ended. */
    wokenBy: async (paths: readonly string[], change: () => unknown): Promise<string[]> => {
      for (const path of paths) if (!waiting.has(path)) await add(path);
      await change();
      await Promise.all(waiting.values().map(({ following }) => following.whenDelivered()));
      // What has changed in another namespace is found by this look.
      vi.advanceTimersByTime(serversEveryMs);
      await nextTurn();
      return paths.filter((path) => !waiting.has(path));
    },
  };
}

test.for([3, 10])(
  "a change wakes only the queries whose answer it can change, beside those for %i nodes",
  async (count) => {
    const consul = await filled(sizes[0]!);
    const { wokenBy } = waitersAt(consul);
    const [critical, nodes, node] = ["/health/state/critical", "/catalog/nodes", "/catalog/node/10.0.0.1"];
    const paths = [critical, nodes, ...Array.from({ length: count }, (_, i) => `/catalog/node/10.0.0.${i}`)];
    const woken = (changes: Parameters<typeof register>[1]) =>
      wokenBy(paths, () => consul.member.commit(register("new", changes)));
    expect(await woken({ host: "10.0.0.1" }), "a healthy instance has woken other waiters").toEqual([node]);
    expect(await woken({ host: "10.0.0.1", status: "down" })).toEqual([critical, node]);
    expect(await woken({ host: "10.0.9.9" })).toEqual([critical, nodes, node]);
  },
);

test("a change of a node wakes only the queries for the services on it, however many others wait", async () => {
  const looks = [];
  for (const count of [3, 30]) {
    const { member, put, read, ask } = await serveConsul();
    const onNode = (i: number, more: object = {}) =>
      put("/catalog/register", { Node: `n${i}`, Address: "10.0.0.1", ...more });
    const follow = vi.spyOn(Cursor.prototype, "follow");
    const answers = [];
    for (let i = 0; i < count; i += 1) {
      await onNode(i, { Service: { Service: `s${i}`, Port: 80 } });
      const { index } = await read(`/health/service/s${i}`);
      follow.mockClear();
      // The end of the test closes the connection.
      answers.push(ask("GET", `/health/service/s${i}?index=${index}&wait=10m`).catch(() => {}));
      await expect.poll(() => follow.mock.calls.length, { interval: 1 }).toBeGreaterThan(0);
    }
    const looked = vi.spyOn(member.registry, "spellings");
    await onNode(0, { NodeMeta: { rack: "7" } });
    await answers[0];
    await member.awaitWatches(member.registry.revision, 60_000);
    looks.push(looked.mock.calls.length);
  }
  expect(looks[1], "a node has woken the queries for other services").toBe(looks[0]);
});

test("the lists of an agent wake only for a change on its machine", async () => {
  const consul = await filled(sizes[0]!);
  const { wokenBy } = waitersAt(consul);
  const paths = ["/agent/services", "/agent/checks"];
  expect(await wokenBy(paths, () => consul.member.commit(onItsOwnNode(1)))).toEqual([]);
  expect(await wokenBy(paths, () => consul.put("/agent/service/register", { Name: "own" }))).toEqual(paths);
});

test("Consul's list of nodes is encoded again only when a node has changed", async () => {
  const { member, put, read } = await serveConsul();
  const registered = (build: string, more: object = {}) =>
    put("/catalog/register", {
      Node: "a",
      Address: "10.0.0.1",
      Service: { Service: "web", Meta: { build } },
      ...more,
    });
  await registered("1");
  const { body } = await read("/catalog/nodes");
  const describers = vi.spyOn(Overview.prototype, "describers");
  await registered("2");
  expect((await read("/catalog/nodes")).body).toEqual(body);
  expect(describers).not.toHaveBeenCalled();
  await registered("2", { NodeMeta: { rack: "7" } });
  expect((await read("/catalog/nodes")).body).toContainEqual(
    expect.objectContaining({ Meta: { rack: "7" } }),
  );
  member.commit(onItsOwnNode(1));
  expect((await read("/catalog/nodes")).body).toContainEqual(expect.objectContaining({ Node: "10.0.1.1" }));
});

test.for([1, 2, 3])(
  "after random commands and a snapshot, Consul's indexes equal a scan, and no query misses a change: seed %i (long)",
  async (seed) => {
    const consul = await serveConsul();
    const { member, put, read } = consul;
    const random = seededRandom(seed);
    const pick = <Item>(...items: Item[]): Item => items[Math.floor(random() * items.length)]!;
    const change = (): unknown => {
      const [Node, id, service] = [pick("a", "b", "B", "10.0.0.1"), pick("x", "y", "z"), pick("web", "db")];
      const Status = pick("passing", "passing", "warning", "critical");
      const Address = pick("10.0.0.1", "10.0.0.2");
      const Service = { ID: id, Service: service, Port: 80, Tags: [pick("blue", "green")] };
      const native = register(id, { host: Address, status: pick("up", "up", "down", "draining") }, service);
      const namespace = pick("default", "default", "other");
      const monitoring = { checks: [], hasLease: true, node: Node };
      return pick<() => unknown>(
        () =>
          put("/catalog/register", { Node, Address, Service, Check: { Name: id, ServiceID: id, Status } }),
        () => put("/catalog/register", { Node, Address, Check: { Name: "disk", Status } }),
        () => put("/catalog/deregister", { Node, ServiceID: id }),
        () => put("/catalog/deregister", { Node }),
        () => member.commit({ ...native, namespace }),
        () => member.commit({ ...native, namespace, monitoring }),
        () => member.commit({ ...deregister(id, service), namespace }),
        () =>
          member.commit({
            kind: "renewOne",
            namespace,
            service,
            id,
            incarnation: null,
            status: pick("up", "down"),
          }),
      )();
    };
    const ofNodes = ["a", "b", "B", "10.0.0.1"].flatMap((node) => [
      `/catalog/node/${node}`,
      `/health/node/${node}`,
    ]);
    const paths = ["/health/state/critical", "/health/state/warning", "/catalog/nodes", ...ofNodes];
    const { waiting, wokenBy } = waitersAt(consul);
    const expectScans = async (): Promise<void> => {
      // These two lists read every instance.
      const all: { Status: string }[] = (await read("/health/state/any")).body;
      for (const state of ["critical", "warning"])
        expect((await read(`/health/state/${state}`)).body).toEqual(
          all.filter(({ Status }) => Status === state),
        );
      // A new filter finds no cached text.
      expect((await read("/catalog/nodes")).body).toEqual(
        (await read(`/catalog/nodes?filter=Node!="${random()}"`)).body,
      );
      expect((await read("/catalog/services")).body).toEqual(
        (await read('/catalog/services?filter=ServiceName!="none"')).body,
      );
      const instances = member.registry
        .services("default")
        .flatMap(({ name }) => member.registry.instances("default", name));
      const best = Map.groupBy(instances, (one) => factsOf(one).node)
        .values()
        .map((onNode) => onNode.reduce((other, one) => (describesNode(one, other) ? one : other)));
      const described = finish(consul.core.shared(CurrentOverview).now().describers("default"));
      // Consul's own services all describe their node alike.
      const shown = (one: Instance) => (isOfConsul(one) ? factsOf(one).node : one);
      expect(new Set(described.map(shown))).toEqual(new Set(best.map(shown)));
    };
    for (let step = 0; step < 80; step += 1) {
      await wokenBy(paths, change);
      for (const [path, { body }] of waiting)
        expect((await read(path)).body, `${path} has missed a change`).toEqual(body);
      await expectScans();
    }
    for (let step = 0; step < 20; step += 1) await change();
    const restored = Machine.load(member.registry.takeChanges().puts);
    restored.leapAhead();
    member.replaceRegistry(restored);
    for (let step = 0; step < 10; step += 1) {
      await expectScans();
      await change();
    }
  },
);
