import { expect, test } from "vitest";
import { WatchedRegistry } from "../../src/console/registry.ts";
import { readRoute, writeRoute } from "../../src/console/route.ts";
import { instance } from "./instances.ts";

test("the registry follows the events of a watch", () => {
  const registry = new WatchedRegistry("default");
  registry.apply({ type: "snapshot", revision: 5, services: { web: [instance("web", "a1")] } }, 0);
  registry.apply({ type: "put", revision: 6, instance: instance("web", "a2", { status: "draining" }) }, 0);
  const web = registry.service("web");
  expect(web.counts).toMatchObject({ total: 2, up: 1, draining: 1 });
  expect(web.health).toBe("partial");

  const gone = { type: "delete", namespace: "default", service: "web", reason: "expired" } as const;
  registry.apply({ ...gone, revision: 7, id: "a1" }, 1_000);
  expect(web.health).toBe("none");
  registry.apply({ ...gone, revision: 8, id: "a2", reason: "deregistered" }, 2_000);
  expect(web.health).toBe("empty");
  expect(registry.leftRevision).toEqual({ expired: 7, deregistered: 8 });
  expect(registry.revision).toBe(8);
});

test("a service with a failing instance needs attention, and one with an overridden instance does not", () => {
  const registry = new WatchedRegistry("default");
  const down = { status: "down" } as const;
  const services = {
    web: [instance("web", "a1"), instance("web", "a2", down)],
    mail: [
      instance("mail", "b1"),
      instance("mail", "b2", { ...down, override: { ...down, reason: "disk" } }),
    ],
  };
  registry.apply({ type: "snapshot", revision: 1, services }, 0);
  expect(registry.service("web")).toMatchObject({ health: "failing", needsAttention: true });
  expect(registry.service("mail")).toMatchObject({ health: "partial", needsAttention: false });
});

test("a snapshot takes the place of all instances", () => {
  const registry = new WatchedRegistry("default");
  registry.apply({ type: "snapshot", revision: 1, services: { web: [instance("web", "a1")] } }, 0);
  registry.apply({ type: "snapshot", revision: 9, services: { mail: [instance("mail", "b1")] } }, 0);
  expect([...registry.services.keys()]).toEqual(["mail"]);
  expect(registry.service("mail").counts.total).toBe(1);
});

test("suspect instances make a service suspect, and so does protection", () => {
  const registry = new WatchedRegistry("default");
  const instances = [instance("web", "a1", { suspect: true }), instance("web", "a2")];
  registry.apply(
    { type: "snapshot", revision: 1, services: { web: instances, mail: [instance("mail", "b1")] } },
    0,
  );
  expect(registry.service("web").health).toBe("suspect");
  registry.apply({ type: "service", revision: 2, namespace: "default", service: "mail", protected: true }, 0);
  expect(registry.service("mail").health).toBe("suspect");
});

test.each([
  "#/",
  "#/?q=tag%3Ablue",
  "#/services/team-a",
  "#/services/default/pay?q=a1",
  "#/services/team%3Aa/web%40eu",
  "#/services/default/pay/history?q=a1",
  "#/history",
  "#/history/team-a?q=a1",
  "#/cluster",
])("the address %s leads to one view, and back", (fragment) => {
  expect(writeRoute(readRoute(fragment))).toBe(fragment);
});

test("a list of services that arrives late does not undo what the watch has reported since", () => {
  const registry = new WatchedRegistry("default");
  const services = {
    web: [instance("web", "a1")],
    mail: [instance("mail", "b1")],
    pay: [instance("pay", "c1")],
  };
  registry.apply({ type: "snapshot", revision: 1, services }, 0);
  const listed = [...registry.services.values()].map(({ facts }) => ({
    ...facts,
    protected: facts.name === "pay",
  }));
  const namespace = "default";
  registry.apply({ type: "delete", revision: 2, namespace, service: "web", id: "a1", reason: "expired" }, 0);
  registry.apply({ type: "service", revision: 3, namespace, service: "mail", protected: true }, 0);
  registry.apply({ type: "put", revision: 4, instance: instance("pay", "c2") }, 0);
  registry.addListed({ revision: 1, services: listed });
  expect([...registry.services.values()].map(({ health }) => health)).toEqual(["none", "suspect", "suspect"]);
});

test("a split comes with the snapshot and its changes, and is unknown for a service that the snapshot lacks", () => {
  const registry = new WatchedRegistry("default");
  const services = { web: [instance("web", "a1")], constructor: [instance("constructor", "b1")] };
  registry.apply({ type: "snapshot", revision: 1, services, trafficSplits: { web: { v2: 5 } } }, 0);
  const { facts } = registry.service("web");
  registry.addListed({ revision: 1, services: [facts, { ...facts, name: "empty" }] });
  const splits = () => [...registry.services.values()].map(({ trafficSplit }) => trafficSplit);
  expect(splits()).toEqual([{ v2: 5 }, {}, null]);
  registry.apply({ type: "service", revision: 2, namespace: "default", service: "web", protected: false }, 0);
  expect(splits()).toEqual([{}, {}, null]);
});
