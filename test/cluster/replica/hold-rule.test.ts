// Single decisions of the rule for holds. `bad-days.test.ts` and `ordinary-days.test.ts` have whole days.

import { expect, test, vi } from "vitest";
import { LostTime } from "../../../src/cluster/replica/expiry/lost-time.ts";
import { evaluate } from "../../../src/cluster/replica/expiry/evaluation.ts";
import { commandVersion, versionBefore } from "../../../src/state/common/versions.ts";
import type { Trouble } from "../../../src/state/registry/commands.ts";
import { statusOf, type ServiceSettings } from "../../../src/state/registry/model.ts";
import { bytes, put, transaction } from "../../state/keyspace/keys.ts";
import { anEnvelope, Harness } from "../../state/machine/harness.ts";
import { checked, report, tcpCheck, ttlCheck } from "../../support/values/checks.ts";
import { aDeclaration, aKey, deregister, register } from "../../support/values/commands.ts";
import { expireAt } from "../../support/values/expiry.ts";

const ttlMs = 10_000;

/** Pods that are named after their service, such as `cart1`. Each has its name as its host, and renews every 3 s. */
class Shop extends Harness {
  readonly living = new Set<string>();

  start(...pods: string[]): void {
    for (const pod of pods) {
      this.ok(register(pod, { host: pod, ttlMs }, serviceOf(pod)));
      this.living.add(pod);
    }
  }

  connect(pod: string, member: string): void {
    this.ok({ ...register(pod, { host: pod }, serviceOf(pod)), session: `connection:${member}` }, { member });
  }

  silence(...pods: string[]): void {
    for (const pod of pods) this.living.delete(pod);
  }

  /** Ends at a whole second. */
  run(seconds: number): void {
    for (let i = 0; i < seconds; i += 1) {
      this.pass(1_000);
      if (this.now % 3_000 === 0) for (const pod of this.living) this.renew(pod);
    }
  }

  renew(pod: string): void {
    this.do({ kind: "renewOne", ...aKey(pod, serviceOf(pod)), incarnation: null, status: null });
  }

  trouble(trouble: Trouble, since: number): void {
    this.ok({ kind: "noteTrouble", ...trouble, span: { since, lastAt: this.now, namespace: null } });
  }

  heldOf(pod: string) {
    return this.find(aKey(pod, serviceOf(pod))).held;
  }
}

function serviceOf(pod: string): string {
  return pod.replace(/\d+$/, "");
}

function pods(service: string, count: number, first = 1): string[] {
  return Array.from({ length: count }, (_, i) => `${service}${first + i}`);
}

/** All have last renewed at 6 s, which is now. */
function shopOf(all: readonly string[], version?: number): Shop {
  const shop = new Shop(version);
  shop.start(...all);
  shop.run(6);
  return shop;
}

/** Two services of two, of which nothing is heard any more. Their leases ended 1 s ago. */
function cutOff(settings: Partial<ServiceSettings> = {}): Shop {
  const shop = shopOf([...pods("cart", 2), ...pods("pay", 2)]);
  shop.ok({ kind: "setSettings", namespace: "default", service: "cart", changes: settings });
  shop.living.clear();
  shop.run(11);
  return shop;
}

/** The example of the manual at 12:00:10. Its 12:00:00 is second 6. */
function afterLossOfRack(): Shop {
  const shop = shopOf([...pods("cart", 6), ...pods("pay", 3), "mail1"]);
  shop.silence(...pods("cart", 3), ...pods("pay", 2), "mail1");
  shop.run(10);
  return shop;
}

test("the manual's example: the pods are removed at the times of the picture", () => {
  const shop = afterLossOfRack();
  expect(shop.ids("cart")).toEqual(pods("cart", 3, 4));
  expect([shop.heldOf("pay1"), shop.heldOf("mail1")]).toMatchObject([
    { cause: "silence", heardAt: 6_000, until: 66_000 },
    { cause: "silence", heardAt: 6_000, until: 306_000 },
  ]);
  shop.run(50);
  expect([shop.ids("pay"), shop.ids("mail")]).toEqual([["pay3"], ["mail1"]]);
  shop.run(240);
  expect(shop.ids("mail")).toEqual([]);
});

test("the manual's example: new pods end the holds", () => {
  const shop = afterLossOfRack();
  shop.run(10);
  shop.start("mail2");
  shop.run(1);
  expect([shop.ids("mail"), shop.ids("pay")]).toEqual([["mail2"], pods("pay", 3)]);
  shop.run(4);
  shop.start("pay4");
  shop.run(1);
  expect(shop.ids("pay")).toEqual(["pay3", "pay4"]);
});

test("the manual's example: a stall of 4 s delays an expiry by 4 s", () => {
  const shop = shopOf(pods("cart", 2));
  shop.silence("cart1");
  shop.run(4);
  shop.trouble({ cause: "slow", member: null }, 6_000);
  shop.run(9);
  expect(shop.ids("cart")).toEqual(pods("cart", 2));
  shop.run(1);
  expect(shop.ids("cart")).toEqual(["cart2"]);
});

test("the manual's example: protection holds three of eight instances for a minute", () => {
  const shop = shopOf(pods("search", 10));
  shop.silence(...pods("search", 8));
  shop.run(59);
  expect(shop.ids("search")).toHaveLength(5);
  shop.run(1);
  expect(shop.ids("search")).toHaveLength(2);
});

test("a held instance is marked once, protects its list across a restart, and loses the mark when it is heard", () => {
  const shop = cutOff();
  const { revision } = shop.registry;
  shop.restart();
  shop.run(100);
  expect(shop.registry.revision).toBe(revision);
  expect(shop.registry.service("default", "cart")).toMatchObject({
    protected: true,
    instances: { suspect: 2 },
  });
  shop.renew("cart1");
  shop.pass(0);
  expect([shop.heldOf("cart1"), shop.heldOf("cart2")?.until]).toEqual([null, shop.now + 60_000]);
  shop.renew("cart2");
  expect(shop.registry.service("default", "cart")).toMatchObject({
    protected: false,
    instances: { suspect: 0 },
  });
});

test("in a partial cut, the peers that have left already still count for one that is due later", () => {
  const shop = shopOf([...pods("cart", 4), ...pods("pay", 4)]);
  shop.ok(register("mail1", { host: "mail1", ttlMs: 20_000 }, "mail"));
  shop.run(3);
  shop.renew("mail1");
  shop.silence(...pods("cart", 2), ...pods("pay", 2));
  shop.run(30);
  expect([shop.ids("cart"), shop.ids("mail")]).toEqual([pods("cart", 2, 3), ["mail1"]]);
});

test("in a partial cut, TTL checks that have failed already still count for one that is due later", () => {
  const shop = new Shop();
  const all = [...pods("cart", 4), ...pods("pay", 4), "mail1"];
  const cut = new Set([...pods("cart", 2), ...pods("pay", 2), "mail1"]);
  for (const pod of all)
    shop.ok({
      ...checked(pod, [ttlCheck("ttl", 30_000)]),
      service: serviceOf(pod),
      declared: aDeclaration({ host: pod }),
    });
  for (let second = 1; second <= 60; second += 1) {
    shop.pass(1_000);
    const due = all.filter(
      (pod) => second % 10 === (pod === "mail1" ? 3 : 1) && !(second > 25 && cut.has(pod)),
    );
    const reports = due.map((pod) => ({
      ...report(pod, "ttl", "passing").reports[0]!,
      service: serviceOf(pod),
    }));
    shop.ok({ kind: "reportChecks", reports, voters: [] });
  }
  expect([statusOf(shop.find(aKey("cart1", "cart"))), shop.heldOf("mail1")?.cause]).toEqual([
    "down",
    "silence",
  ]);
});

test.each([
  [["cart"], 9],
  [["cart", "pay"], 12],
])("if %j of four services fall silent on three shared machines, %i instances stay", (silent, expected) => {
  const shop = new Shop();
  for (const [port, service] of ["cart", "pay", "mail", "web"].entries())
    for (const [i, pod] of pods(service, 3).entries()) {
      shop.ok(register(pod, { host: `h${i}`, port: port + 1, ttlMs }, service));
      shop.living.add(pod);
    }
  shop.run(6);
  shop.silence(...silent.flatMap((service) => pods(service, 3)));
  shop.run(11);
  expect(shop.registry.instanceCount).toBe(expected);
});

/** Two services of two, whose pods fall silent just as their successors register. Those have not renewed yet. */
function replaced(): { readonly shop: Shop; readonly successors: readonly string[] } {
  const shop = shopOf([...pods("cart", 2), ...pods("pay", 2)]);
  const successors = [...pods("cart", 2, 3), ...pods("pay", 2, 3)];
  shop.start(...successors);
  shop.living.clear();
  return { shop, successors };
}

test("pods whose first renewal is slow count as new, so the pods that they replace leave on time", () => {
  const { shop, successors } = replaced();
  shop.run(7);
  for (const pod of successors) shop.renew(pod);
  shop.run(3);
  expect([...shop.ids("cart"), ...shop.ids("pay")]).toEqual(successors);
});

test("new pods that return from a cut shortly before their first lease ends do not release those that return next", () => {
  const { shop, successors } = replaced();
  shop.run(8);
  for (const pod of successors) shop.renew(pod);
  shop.run(3);
  expect([shop.registry.instanceCount, shop.heldOf("cart1")?.cause]).toEqual([8, "silence"]);
});

test("pods that are cut off before their first renewal are held, and their return releases no others", () => {
  const { shop, successors } = replaced();
  shop.run(30);
  for (const pod of successors) shop.living.add(pod);
  shop.run(30);
  expect([shop.registry.instanceCount, shop.heldOf("cart1")?.cause]).toEqual([8, "silence"]);
});

test.each([
  ["that it has not heard yet", false],
  ["that it has heard once, and late", true],
])("a member that has just started does not count a provider as new %s", (_, isHeard) => {
  const all = [...pods("cart", 2), ...pods("pay", 2)];
  const shop = shopOf(all);
  shop.living.clear();
  shop.restart();
  if (isHeard) {
    shop.run(6);
    shop.renew("cart1");
  }
  const { silence } = shop.registry.expiry.overdue(shop.now + ttlMs).deadlines.at(-1)!.providers[0]!;
  expect(silence).toMatchObject({ heardAt: shop.now, missedAt: shop.now + ttlMs / 2 });
});

test("a new connection is missed after half its TTL", () => {
  const shop = new Shop();
  shop.connect("cart1", "n1");
  const cart = shop.find(aKey("cart1", "cart"));
  expect(shop.registry.expiry.siblings(cart, false)[0]?.silence?.missedAt).toBe(cart.declared.ttlMs / 2);
});

test("instances that were registered and never renewed expire on time", () => {
  const shop = new Shop();
  shop.start("cart1", "pay1");
  expect(shop.pass(ttlMs).expired).toBe(2);
});

test("one service that shrinks is not held, unless all of it is silent", () => {
  const [shrunk, silent] = [2, 3].map((count) => {
    const shop = shopOf([...pods("cart", 3), "pay1"]);
    shop.silence(...pods("cart", count));
    shop.run(10);
    return shop.ids("cart");
  });
  expect([shrunk, silent]).toEqual([["cart3"], pods("cart", 3)]);
});

test("clients that always renew late are no evidence for a hold", () => {
  const shop = new Shop();
  shop.start(...pods("cart", 9), "pay1", "mail1");
  for (let round = 0; round < 3; round += 1) {
    shop.pass(8_000);
    for (const pod of shop.living) shop.renew(pod);
    if (round === 1) shop.silence("mail1");
  }
  shop.pass(2_000);
  expect(shop.ids("mail")).toEqual([]);
});

test.for([
  [{ protectionMaxExpiredPercent: 100 }, 0],
  [{ protectionHoldMs: 1_000 }, 0],
  [{ protectionHoldMs: 2_000 }, 2],
] as const)("with the settings %o, %i instances are held 1 s after their leases", ([settings, count]) => {
  expect(cutOff(settings).ids("cart")).toHaveLength(count);
});

test.for([
  [{}, 60],
  [{ protectionHoldMs: 600_000 }, 610],
] as const)(
  "with the settings %o, protection keeps half of a shrunk service for %i s",
  ([changes, seconds]) => {
    const shop = shopOf(pods("cart", 12));
    shop.ok({ kind: "setSettings", namespace: "default", service: "cart", changes });
    shop.silence(...pods("cart", 9));
    shop.run(seconds - 1);
    expect(shop.ids("cart")).toHaveLength(6);
    shop.run(1);
    expect(shop.ids("cart")).toHaveLength(3);
  },
);

test.for([
  [{}, 50, 80],
  [{ protectionHoldMs: 600_000 }, 200, 610],
] as const)(
  "with the settings %o and an outage in second %i, protected instances leave in second %i",
  ([changes, outageAt, seconds]) => {
    const shop = shopOf(pods("cart", 12));
    shop.ok({ kind: "setSettings", namespace: "default", service: "cart", changes });
    shop.silence(...pods("cart", 9));
    shop.run(outageAt);
    shop.trouble({ cause: "outage", member: null }, shop.now);
    shop.run(seconds - outageAt - 1);
    expect(shop.ids("cart")).toHaveLength(6);
    shop.run(1);
    expect(shop.ids("cart")).toHaveLength(3);
  },
);

test("a protection with its own hold time outlasts a cut of the namespace", () => {
  const shop = shopOf([...pods("cart", 12), ...pods("pay", 20)]);
  const changes = { protectionHoldMs: 240_000 };
  shop.ok({ kind: "setSettings", namespace: "default", service: "cart", changes });
  shop.silence(...pods("cart", 9));
  shop.run(50);
  const living = [...shop.living];
  shop.living.clear();
  shop.run(20);
  for (const pod of living) shop.living.add(pod);
  shop.run(179);
  expect(shop.ids("cart")).toHaveLength(6);
  shop.run(1);
  expect(shop.ids("cart")).toHaveLength(3);
});

test.for([
  ["before their deadline explains the silence, and all leave", 1, 0],
  ["after their deadline does not end the protection", 2, 3],
] as const)("with a TTL of 2 s, a failure of the providers' member %s", ([, failsAt, kept]) => {
  const shop = new Shop();
  for (const pod of pods("cart", 6))
    shop.ok(register(pod, { host: pod, ttlMs: 2_000 }, "cart"), { member: "n1" });
  shop.run(failsAt);
  shop.pass(500);
  shop.trouble({ cause: "member", member: "n1" }, shop.now);
  shop.run(3);
  expect(shop.ids("cart")).toHaveLength(kept);
});

test("connections that close while a few of their service stay open are held for 10 s", () => {
  const shop = new Shop();
  const all = [...pods("cart", 3), ...pods("pay", 3)];
  for (const pod of all)
    shop.ok({ ...register(pod, { host: pod }, serviceOf(pod)), session: `connection:${pod}` });
  shop.pass(1_000);
  for (const pod of all.filter((one) => !one.endsWith("3")))
    shop.ok({ ...deregister(pod, serviceOf(pod)), isDisconnect: true, afterMs: 250 });
  expect([shop.pass(250).expired, shop.pass(9_749).expired, shop.pass(1).expired]).toEqual([0, 0, 4]);
});

test("once some of many closed connections are back, the others get 10 s, although half of their service stayed", () => {
  const shop = new Shop();
  const connect = (pod: string): unknown =>
    shop.ok({ ...register(pod, { host: pod }, serviceOf(pod)), session: `connection:${shop.now}` });
  for (const pod of [...pods("cart", 4), ...pods("pay", 4)]) connect(pod);
  shop.pass(1_000);
  for (const pod of [...pods("cart", 2), ...pods("pay", 2)])
    shop.ok({ ...deregister(pod, serviceOf(pod)), isDisconnect: true, afterMs: 2_000 });
  shop.pass(1_000);
  for (const pod of ["cart1", "pay1"]) connect(pod);
  expect([shop.pass(8_999).expired, shop.pass(1).expired]).toEqual([0, 2]);
});

test.for([
  [{ cause: "slow", member: null }, 3, 13],
  [{ cause: "slow", member: null }, 40, 70],
  [{ cause: "outage", member: null }, 0, 30],
  [{ cause: "member", member: "n1" }, 5, 20],
  [{ cause: "member", member: "n2" }, 5, 10],
] as const)(
  "after the trouble %o of %i s, a lone provider leaves in second %i",
  ([trouble, lasts, leaves]) => {
    const shop = shopOf(["cart1"]);
    shop.living.clear();
    shop.now += lasts * 1_000;
    shop.trouble(trouble, 6_000);
    shop.run(leaves - lasts - 1);
    expect(shop.ids("cart")).toEqual(["cart1"]);
    shop.run(1);
    expect(shop.ids("cart")).toEqual([]);
  },
);

test("a TTL check has a whole TTL for its next heartbeat once its member has recovered", () => {
  const shop = new Shop();
  shop.ok(checked("a", [ttlCheck("ttl", 30_000)]));
  shop.ok(report("a", "ttl", "passing"));
  shop.now = 45_000;
  shop.trouble({ cause: "member", member: "n1" }, 10_000);
  const statusAfter = (ms: number): string => (shop.pass(ms), statusOf(shop.find(aKey("a"))));
  expect([statusAfter(29_999), statusAfter(1)]).toEqual(["up", "down"]);
});

test("the connections of a failed member stay for as long as others of them keep arriving, with one mark each", () => {
  const shop = new Shop();
  for (const pod of pods("cart", 20)) shop.connect(pod, "n1");
  shop.trouble({ cause: "member", member: "n1" }, 0);
  shop.run(20);
  for (let arrived = 1; arrived < 20; arrived += 1) {
    for (const pod of pods("cart", arrived)) shop.connect(pod, "n2");
    shop.run(4);
  }
  const lines = shop.registry.history("default", "cart", { id: "cart20", beforeRevision: null, limit: 9 });
  expect(lines.map(({ type }) => type)).toEqual(["suspect", "registered"]);
  shop.run(9);
  expect(shop.ids("cart")).toHaveLength(19);
});

test.each([
  ["200 clients have arrived within 40 s", 200, 80],
  ["stragglers arrive after 25 and 40 s", 2, 35],
])("a failed member's last connection waits longer in a storm: %s", (_, count, expected) => {
  const shop = new Shop();
  const all = pods("cart", count);
  for (const pod of [...all, "pay1"]) shop.connect(pod, "n1");
  shop.trouble({ cause: "member", member: "n1" }, 0);
  while (shop.ids("pay").length > 0) {
    shop.run(1);
    const arrived = Math.floor((count * Math.max(0, shop.now - 10_000)) / 30_000);
    for (const pod of all.slice(0, arrived)) shop.connect(pod, "n2");
  }
  expect(shop.now).toBe(expected * 1_000);
});

test("a small namespace keeps its connections for as long as a storm of other namespaces lasts (long)", () => {
  const shop = new Shop();
  const small = { ...register("only", { host: "only" }), namespace: "small" };
  shop.ok({ ...small, session: "connection:n1" }, { member: "n1" });
  for (const pod of pods("cart", 100)) shop.connect(pod, "n1");
  shop.trouble({ cause: "member", member: "n1" }, 0);
  while (shop.registry.instance(small) !== null) {
    shop.run(2);
    for (const pod of pods("cart", Math.min(100, shop.now / 2_000))) shop.connect(pod, "n2");
  }
  // The last of the others arrived after 200 s.
  expect(shop.now).toBe(252_000);
});

test("the connections of a failed member keep arriving, and stay, although the cluster was slow meanwhile", () => {
  const shop = new Shop();
  for (const pod of pods("cart", 20)) shop.connect(pod, "n1");
  shop.run(20);
  shop.trouble({ cause: "member", member: "n1" }, 0);
  shop.trouble({ cause: "slow", member: null }, 5_000);
  for (let arrived = 1; arrived < 20; arrived += 1) {
    for (const pod of pods("cart", arrived)) shop.connect(pod, "n2");
    shop.run(4);
  }
  expect(shop.ids("cart")).toHaveLength(20);
});

test("a client that keeps reconnecting to a member that has recovered does not keep that member's dead", () => {
  const shop = new Shop();
  shop.connect("cart1", "n1");
  shop.run(2);
  shop.trouble({ cause: "member", member: "n1" }, 0);
  while (shop.now < 30_000) {
    shop.connect("pay1", "n1");
    shop.run(3);
    shop.ok({ ...deregister("pay1", "pay"), isDisconnect: true, afterMs: 2_000 });
    shop.run(1);
  }
  expect(shop.ids("cart")).toEqual([]);
});

test("a service that takes many held addresses is read once", () => {
  const shop = shopOf(pods("cart", 20));
  shop.living.clear();
  shop.run(11);
  for (const pod of pods("cart", 20)) shop.ok(register(pod, { host: pod, ttlMs }, "pay"));
  const siblings = vi.spyOn(shop.registry.expiry, "siblings");
  expect(shop.pass(0).expired).toBe(20);
  expect(siblings.mock.calls.filter(([{ service }]) => service === "pay")).toHaveLength(1);
});

test("a known id that registers at the address of a held instance takes it", () => {
  const shop = cutOff();
  shop.ok(register("pay1", { host: "cart1", ttlMs }, "pay"));
  shop.pass(0);
  expect(shop.ids("cart")).toEqual(["cart2"]);
});

test.for([
  ["in a cut of the probes", true, 8],
  ["by protection", false, 4],
] as const)("instances that renew while their probes are silent are held %s", ([, isNoted, up]) => {
  const shop = new Shop();
  const all = pods("web", 8);
  for (const pod of all) {
    const command = checked(pod, [tcpCheck()], { hasLease: true });
    shop.ok({ ...command, declared: { ...command.declared, host: pod, ttlMs } });
    shop.ok(report(pod, "tcp", "passing"));
    shop.living.add(pod);
  }
  shop.run(30);
  const span = { since: shop.now, lastAt: shop.now, namespace: "default" };
  if (isNoted) shop.ok({ kind: "noteTrouble", cause: "probes", member: "n1", span });
  for (const pod of all) {
    shop.ok({ ...report(pod, "tcp", "silent"), voters: ["n1"] });
    shop.run(1);
  }
  shop.run(100);
  expect(shop.registry.service("default", "web").instances.up).toBe(up);
});

test("a leader that has just started keeps the time to return that its predecessor gave", () => {
  const shop = shopOf([...pods("cart", 4), "pay1"]);
  shop.living.clear();
  shop.run(102);
  shop.start("cart1");
  shop.run(3);
  shop.restart();
  shop.run(56);
  expect(shop.ids("cart")).toHaveLength(4);
  shop.run(1);
  expect(shop.ids("cart")).toEqual(["cart1"]);
});

test("instances that get no calls are not the half that lets the silent ones go", () => {
  const shop = shopOf([...pods("cart", 4), ...pods("pay", 2)]);
  for (const pod of pods("cart", 2, 3))
    shop.ok({ kind: "renewOne", ...aKey(pod, "cart"), incarnation: null, status: "starting" });
  shop.silence(...pods("cart", 2), ...pods("pay", 2));
  shop.run(30);
  expect(shop.ids("cart")).toHaveLength(4);
});

test("a process that holds an election under another host name still dies alone", () => {
  const shop = shopOf(["cart1", "pay1", "mail1"]);
  const lead = (): unknown => shop.ok(register("leader", { host: "laptop", ttlMs }, "job:leader"));
  lead();
  lead();
  shop.silence("cart1");
  shop.run(10);
  expect(shop.ids("cart")).toEqual([]);
});

test("a release fails all silent checks of an instance", () => {
  const shop = new Shop();
  shop.ok(checked("a", [ttlCheck("one", ttlMs), ttlCheck("two", ttlMs)]));
  for (const check of ["one", "two"]) shop.ok(report("a", check, "passing"));
  shop.trouble({ cause: "outage", member: null }, 0);
  shop.run(11);
  expect(shop.ok({ kind: "releaseHeld", namespace: "default", service: "web", ids: ["a"] }).released).toEqual(
    ["a"],
  );
  expect(shop.registry.service("default", "web")).toMatchObject({ protected: false, instances: { down: 1 } });
});

test("after cluster time has stood still, a mark gets a later end, and keeps when its instance was heard", () => {
  const shop = cutOff();
  const { lastHeardAt, leavesAt, until } = shop.heldOf("cart1")!;
  const wallMs = leavesAt - (until - shop.now) + 60_000;
  shop.ok(
    { kind: "expire", decisions: evaluate(shop.registry.expiry, shop.now, { wallMs }) },
    { at: wallMs },
  );
  expect(shop.heldOf("cart1")).toMatchObject({ lastHeardAt, leavesAt: leavesAt + 60_000 });
});

test("in a blue-green switch, the last TTL check fails on time although no new one has reported since it was missed", () => {
  const shop = new Shop();
  const [blue, green] = [
    ["cart1", ...pods("pay", 3)],
    ["cart2", ...pods("pay", 3, 4)],
  ] as const;
  const beat = (second: number, all: readonly string[]): void => {
    shop.pass(second * 1_000 - shop.now);
    for (const pod of all) {
      const [{ reports }, key] = [report(pod, "ttl", "passing"), aKey(pod, serviceOf(pod))];
      shop.ok({ kind: "reportChecks", reports: [{ ...reports[0]!, ...key }], voters: [] });
    }
  };
  for (const pod of [...blue, ...green])
    shop.ok({
      ...checked(pod, [ttlCheck("ttl", 30_000)]),
      service: serviceOf(pod),
      declared: aDeclaration({ host: pod }),
    });
  beat(1, [...blue, ...green]);
  beat(10, [...pods("pay", 3), ...green]);
  beat(20, ["cart1"]);
  beat(30, green);
  beat(40, green);
  shop.pass(10_000);
  expect(statusOf(shop.find(aKey("cart1", "cart")))).toBe("down");
});

test("after an outage, a lock passes on within twice its TTL", () => {
  const shop = new Shop();
  shop.ok({ kind: "grantLease", id: "l", ttlMs, atEnd: "delete", data: bytes("") });
  shop.trouble({ cause: "outage", member: null }, 0);
  shop.run(19);
  expect(shop.registry.lease("l")).not.toBeNull();
  shop.run(1);
  expect(shop.registry.lease("l")).toBeNull();
});

test("a process that returns under a new id replaces its instance, and keeps its other service on that port", () => {
  const shop = shopOf(["cart1", "pay1"]);
  const announce = (service: string, lease: string): void => {
    shop.ok({ kind: "grantLease", id: lease, ttlMs, atEnd: "delete", data: bytes("") });
    const instance = { ...aKey(lease, service), declared: aDeclaration({ host: "both" }) };
    shop.ok(transaction([put(lease, "", { lease, instance })]));
  };
  announce("x", "x1");
  announce("y", "y1");
  shop.living.clear();
  shop.run(20);
  announce("x", "x2");
  shop.run(3);
  expect([shop.ids("x"), shop.registry.key("x1"), shop.ids("y")]).toEqual([["x2"], null, ["y1"]]);
});

test("a team releases the held instances that it names, and no living one", () => {
  const shop = cutOff();
  shop.renew("cart2");
  const command = {
    kind: "releaseHeld",
    namespace: "default",
    service: "cart",
    ids: pods("cart", 3),
  } as const;
  expect(shop.ok(command).released).toEqual(["cart1"]);
  expect([shop.ids("cart"), shop.ids("pay")]).toEqual([["cart2"], pods("pay", 2)]);
});

test("a decision is void if a renewal comes before it in the log", () => {
  const shop = shopOf(["cart1"]);
  shop.now += ttlMs;
  const expire = expireAt(shop.registry, shop.now);
  shop.renew("cart1");
  shop.now += ttlMs;
  expect(shop.ok(expire).expired).toBe(0);
});

test("a mark goes when a patch gives the instance a new TTL", () => {
  const shop = cutOff();
  shop.ok({
    kind: "patch",
    ...aKey("cart1", "cart"),
    changes: { ttlMs: 60_000 },
    incarnation: null,
    ifRevision: null,
  });
  shop.pass(0);
  expect(shop.heldOf("cart1")).toBeNull();
});

test("an upgrade during a hold of 1.1.0 removes nothing, not even with an entry that was proposed before it", () => {
  const shop = shopOf([...pods("cart", 2), ...pods("pay", 2)], versionBefore("leaderDecides"));
  shop.living.clear();
  shop.now += ttlMs;
  shop.ok({ kind: "noteTrouble", cause: "silence", member: null });
  shop.run(20);
  shop.restart();
  shop.version = commandVersion;
  shop.ok({ kind: "expire" });
  shop.run(200);
  expect(shop.registry.instanceCount).toBe(4);
});

test("after an upgrade, a hold of 1.1.0 still keeps the last to return, and no provider that died later", () => {
  const returning = [...pods("cart", 3), ...pods("pay", 3), "web1"];
  const shop = shopOf([...returning, "mail1"], versionBefore("leaderDecides"));
  shop.living.clear();
  shop.now += ttlMs;
  shop.ok({ kind: "noteTrouble", cause: "silence", member: null });
  for (const pod of returning) shop.living.add(pod);
  shop.run(5);
  shop.silence("web1");
  shop.restart();
  shop.version = commandVersion;
  shop.run(11);
  expect([shop.heldOf("mail1")?.cause, shop.ids("web")]).toEqual(["silence", []]);
});

test("after an upgrade, the providers of a long hold of 1.1.0 get their minute to follow the first that is back", () => {
  const shop = shopOf([...pods("cart", 3), ...pods("pay", 3)], versionBefore("leaderDecides"));
  shop.living.clear();
  for (let i = 0; i < 10; i += 1) {
    shop.now += ttlMs;
    shop.ok({ kind: "noteTrouble", cause: "silence", member: null });
  }
  shop.living.add("cart1");
  shop.run(5);
  shop.restart();
  shop.version = commandVersion;
  shop.run(55);
  expect(shop.ids("cart")).toEqual(pods("cart", 3));
  shop.run(10);
  expect(shop.ids("cart")).toEqual(["cart1"]);
});

test("after an upgrade, a hold of 1.1.0 keeps a connection that broke soon after it began", () => {
  const shop = shopOf([...pods("cart", 2), ...pods("pay", 2)], versionBefore("leaderDecides"));
  shop.connect("web1", "n1");
  shop.living.clear();
  shop.now += ttlMs;
  shop.ok({ kind: "noteTrouble", cause: "silence", member: null });
  shop.now += 4_000;
  shop.ok({ ...deregister("web1"), service: "web", isDisconnect: true, afterMs: 250 });
  shop.now += 1_000;
  shop.ok({ kind: "noteTrouble", cause: "silence", member: null });
  for (const pod of [...pods("cart", 2), ...pods("pay", 2)]) shop.living.add(pod);
  shop.run(5);
  shop.restart();
  shop.version = commandVersion;
  shop.run(20);
  expect(shop.ids("web")).toEqual(["web1"]);
});

test("after an upgrade, the time between two outages that 1.1.0 has joined does not count as lost", () => {
  const shop = shopOf(pods("cart", 2), versionBefore("leaderDecides"));
  shop.silence("cart1");
  for (const seconds of [0, 25, 25]) {
    shop.run(seconds);
    shop.ok({ kind: "noteTrouble", cause: "outage", member: null });
  }
  shop.version = commandVersion;
  shop.run(2);
  expect(shop.heldOf("cart1")).toMatchObject({ cause: "outage", until: 86_000 });
  expect(new LostTime(shop.registry.expiry.troubles, shop.now).between(0, shop.now)).toBe(0);
});

test.for([
  ["in the first minute", 110, 130, true],
  ["from the first minute on", 150, 180, true],
  ["before the failure", 70, 90, false],
  ["after the first minute", 161, 180, false],
] as const)("n1 fails at 100 s, and a provider's own member is overloaded %s", ([, from, to, getsTime]) => {
  const troubles = [
    { cause: "member", member: "n1", namespace: null, since: 100_000, lastAt: 200_000 },
    { cause: "slow", member: "n2", namespace: null, since: from * 1_000, lastAt: to * 1_000 },
  ] as const;
  const wait = { kind: "lease", heardAt: 60_000, dueAt: 240_000, ttlMs: 180_000 } as const;
  const lost = new LostTime(troubles, wait.dueAt);
  const isDelayedAt = (member: string): boolean =>
    lost.delayOf({ ...wait, member }, false).until > wait.dueAt;
  expect([isDelayedAt("n2"), isDelayedAt("n3")]).toEqual([getsTime, false]);
});

test("a very large silent fleet is judged in parts, which together have every instance (long)", () => {
  const shop = new Shop();
  const all = Array.from({ length: 5_000 }, (_, i) =>
    register(`p${i}`, { host: `h${i}`, ttlMs }, `s${i % 500}`),
  );
  shop.entry(...all.map((command) => anEnvelope(command)));
  shop.now += 3_000;
  shop.entry(...all.map((command) => anEnvelope(command)));
  const parts = [0, 1, 2].map((number) => evaluate(shop.registry.expiry, 20_000, { number }).marks);
  expect(Math.max(...parts.map(({ length }) => length))).toBeLessThan(2_500);
  expect(new Set(parts.flat().map(({ incarnation }) => incarnation)).size).toBe(all.length);
});

test("a very large silent fleet does not delay a dead provider of another namespace (long)", () => {
  const shop = new Shop();
  const all = Array.from({ length: 5_000 }, (_, i) =>
    anEnvelope({ ...register(`p${i}`, { host: `h${i}`, ttlMs }, `s${i % 500}`), namespace: "staging" }),
  );
  shop.entry(...all);
  shop.now += 3_000;
  shop.entry(...all);
  shop.start("mail1");
  const ends = [0, 1, 2].map((number) => evaluate(shop.registry.expiry, 20_000, { number }).ends.length);
  expect(ends).toEqual([1, 1, 1]);
});
