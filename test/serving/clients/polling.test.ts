// Which consumers a drain waits for, from the records of several members. The drain has revision 5.

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { protocolTraits } from "../../../src/base/config/gateways.ts";
import { clientLimits, Clients, type Requester } from "../../../src/serving/clients/clients.ts";
import type { ClientsByMember } from "../../../src/serving/member.ts";
import { judgePolling, type DrainFacts } from "../../../src/serving/clients/polling.ts";
import { Rights } from "../../../src/serving/access/rights.ts";

const web = { namespace: "default", service: "web" };
const [before, after] = [4, 5];

let n1: Clients;
let n2: Clients;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["performance"] });
  [n1, n2] = [new Clients(protocolTraits), new Clients(protocolTraits)];
  pass(3_600);
});
afterEach(() => void vi.useRealTimers());

function pass(seconds: number): void {
  vi.advanceTimersByTime(seconds * 1_000);
}

function client(request: Partial<Requester["request"]> = {}): Requester {
  return { request: { protocol: "consul", address: "10.0.0.9", ...request }, name: null, rights: Rights.all };
}

const curl = client({ userAgent: "curl/8.5.0" });

/** Reads at n1, and again after each of these gaps in seconds. */
function polls(requester: Requester, ...gaps: readonly number[]): void {
  for (const gap of [0, ...gaps]) {
    pass(gap);
    n1.reads(requester, web, before);
  }
}

function judged(facts: Partial<DrainFacts> = {}, more: ClientsByMember = new Map()) {
  const reports = new Map([["n1", n1.report(web, false)], ["n2", n2.report(web, false)], ...more]);
  const drain = { revision: after, isInUse: false, ageMs: 0, registryAgeMs: Infinity, longGone: [] };
  return judgePolling(reports, protocolTraits, { ...drain, ...facts });
}

test("a consumer knows once it has read the drain at any member, and not after a read at one that lags", () => {
  polls(client());
  pass(1);
  n2.reads(client(), web, before);
  expect(judged()).toMatchObject({ allKnow: false, awaited: 1, consumers: [{ address: "10.0.0.9" }] });
  pass(1);
  n2.reads(client(), web, after);
  expect(judged()).toMatchObject({ allKnow: true, remainingMs: 0, behind: 0 });
});

test.each<[string, Requester, readonly number[], number]>([
  ["a program that has read once", client(), [], 35],
  ["a program that polls every second", client(), [1, 1], 35],
  ["a program that polls every two minutes", client(), [120, 120], 125],
  ["a program that polls every ten minutes", client(), [600, 600], 605],
  ["a program that polls less often than that", client(), [660, 660], 35],
  ["a program that reads now and then", client(), [100, 300], 35],
  ["a DNS client", client({ protocol: "dns" }), [0], 10],
  ["curl in a loop", curl, [3], 8],
  ["curl, run once", curl, [], 0],
])("the wait for %s", (_, requester, gaps, seconds) => {
  polls(requester, ...gaps);
  expect(judged()).toMatchObject({ allKnow: false, behind: 1, remainingMs: seconds * 1_000 });
});

test("a consumer whose read is overdue is named and not awaited, and forgotten after two minutes", () => {
  polls(client());
  pass(36);
  expect(judged()).toMatchObject({ allKnow: false, remainingMs: 0, behind: 1, awaited: 0 });
  pass(85);
  expect(judged()).toMatchObject({ allKnow: true });
});

const operators = [client({ isConsole: true }), client({ userAgent: "rollcall-client (rollcall command)" })];

test("the console, the command line and Prometheus hold up no drain", () => {
  for (const requester of [...operators, client({ protocol: "prometheus" })]) polls(requester, 1, 1);
  expect(judged()).toMatchObject({ allKnow: true });
});

test("an operator's read does not pass for that of a program at the same address", () => {
  polls(client());
  pass(1);
  for (const requester of [...operators, curl]) n1.reads(requester, web, after);
  expect(judged()).toMatchObject({ awaited: 1 });
});

test("a subscriber's first read is no poll, but regular reads beside a subscription are", () => {
  n1.subscribes(client(), web);
  polls(client());
  n1.subscribes(client({ protocol: "etcd" }), { namespace: "default", prefix: "" });
  polls(client({ protocol: "etcd" }));
  expect(judged()).toMatchObject({ allKnow: true });
  polls(client({ protocol: "etcd" }), 5, 5);
  expect(judged()).toMatchObject({ consumers: [{ protocol: "etcd" }] });
});

test("in our own API, a watch of all services does not stand for a client that polls", () => {
  n1.subscribes(client({ protocol: "native" }), { namespace: "default", prefix: "" });
  polls(client({ protocol: "native" }));
  expect(judged()).toMatchObject({ allKnow: false, consumers: [{ protocol: "native" }] });
});

test("a subscriber that has left is not awaited", () => {
  polls(client());
  const end = n1.subscribes(client(), web);
  pass(300);
  end();
  expect(judged()).toMatchObject({ allKnow: true });
});

test("a client that reads too many services to tell is awaited for one interval, and never known to know", () => {
  for (let i = 0; i < clientLimits.servicesPerClient; i += 1)
    n1.reads(client(), { ...web, service: `s${i}` }, before);
  polls(client());
  n1.reads(client(), { ...web, service: "other" }, after);
  expect(judged()).toMatchObject({ awaited: 1 });
  expect(judged({ ageMs: 35_000 })).toMatchObject({ allKnow: false, remainingMs: 0 });
});

test.each([
  ["does not respond", null],
  ["runs the last release", { clients: [], security: null }],
])("a member that %s is waited out, and stays unknown", (_, report) => {
  const n3 = new Map([["n3", report]]);
  const unknown = { allKnow: false, unknownAt: ["n3"] };
  expect(judged({ ageMs: 5_000 }, n3)).toMatchObject({ ...unknown, remainingMs: 30_000 });
  expect(judged({ ageMs: 35_000 }, n3)).toMatchObject({ ...unknown, remainingMs: 0 });
  expect(judged({ longGone: ["n3"] }, n3)).toMatchObject({ ...unknown, remainingMs: 0 });
});

test("a member that has just started is unknown, unless the cluster was empty until then", () => {
  n2 = new Clients(protocolTraits);
  pass(10);
  expect(judged()).toMatchObject({ allKnow: false, unknownAt: ["n2"], remainingMs: 25_000 });
  expect(judged({ registryAgeMs: 9_000 })).toMatchObject({ allKnow: true });
  pass(110);
  expect(judged()).toMatchObject({ allKnow: true });
});

test("a member whose record has overflowed is unknown", () => {
  polls(client());
  for (let i = 0; i < 70_000; i += 1) n1.requested(client({ address: String(i) }));
  expect(judged()).toMatchObject({ allKnow: false, behind: 0, unknownAt: ["n1"] });
});

test("nobody knows of a drain that is not in effect", () => {
  expect(judged({ isInUse: true })).toMatchObject({ allKnow: false, remainingMs: 0 });
});
