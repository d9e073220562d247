import { expect, onTestFinished, test, vi } from "vitest";
import { protocolTraits } from "../../../src/base/config/gateways.ts";
import { parseGrants } from "../../../src/base/lib/access-token.ts";
import { clientLimits, Clients, type Requester } from "../../../src/serving/clients/clients.ts";
import { Rights } from "../../../src/serving/access/rights.ts";

const namespace = "default";
const web = { namespace, service: "web" };

function requester(address: string, rights = Rights.all): Requester {
  return { request: { protocol: "test", address }, name: null, rights };
}

test("a client is subscribed until its last subscription ends", () => {
  const clients = new Clients(protocolTraits);
  const [first, second] = [clients.subscribes(requester("a"), web), clients.subscribes(requester("a"), web)];
  first();
  first();
  expect(clients.list(web)).toMatchObject([{ address: "a", isSubscribed: true, isByName: true }]);
  second();
  expect(clients.list(web)).toMatchObject([{ isSubscribed: false }]);
  expect(clients.list({ namespace, service: "pay" })).toEqual([]);
});

test("a client that lists all services consumes only those that its token covers", () => {
  const clients = new Clients(protocolTraits);
  const limited = requester("a", new Rights(parseGrants({ read: ["services:we"] })!));
  clients.reads(limited, { namespace, prefix: "" }, 1);
  clients.reads(limited, { namespace, service: "pay" }, 1);
  expect(clients.list(web)).toMatchObject([{ isByName: false }]);
  expect(clients.list({ namespace, service: "pay" })).toEqual([]);
});

test("a client that reads too many services counts as a consumer of the whole namespace", () => {
  const clients = new Clients(protocolTraits);
  for (let i = 0; i < clientLimits.servicesPerClient; i += 1)
    clients.reads(requester("a"), { namespace, service: `s${i}` }, 1);
  expect(clients.list(web)).toEqual([]);
  clients.reads(requester("a"), web, 1);
  expect(clients.list(web)).toMatchObject([{ isByName: false }]);
});

test("a flood of addresses displaces the oldest clients, but no subscriber (long)", () => {
  const clients = new Clients(protocolTraits);
  clients.reads(requester("early"), web, 1);
  clients.subscribes(requester("subscriber"), web);
  for (let i = 0; i < 120_000; i += 1) clients.reads(requester(String(i)), web, 1);
  const addresses = new Set(clients.list(null).map(({ address }) => address));
  expect(addresses.size).toBeLessThan(clientLimits.bytes / 500);
  expect(["early", "subscriber", "119999"].map((address) => addresses.has(address))).toEqual([
    false,
    true,
    true,
  ]);
});

test("the list is complete only since a member has left", () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const clients = new Clients(protocolTraits);
  for (const ids of [
    ["n1", "n2"],
    ["n1", "n3"],
    ["n1", "n3", "n4"],
  ]) {
    clients.noteMembers(ids);
    vi.advanceTimersByTime(1_000);
  }
  expect(clients.report(null, true).security?.completeMs).toBe(2_000);
});
