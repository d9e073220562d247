// Requests and replies between members: every kind survives, and every end is one of three outcomes.

import { expect, test } from "vitest";
import { DecodeError, encode } from "../../../src/base/lib/message-pack.ts";
import type { Failure } from "../../../src/state/common/failure.ts";
import type { PeerOutcome, PeerResponse, PeerRequest } from "../../../src/cluster/replica/ports.ts";
import { protocolRange } from "../../../src/cluster/transport/handshake.ts";
import { encodeFrame } from "../../../src/cluster/transport/wire/frames.ts";
import {
  decodeResponse,
  decodeRequest,
  encodeResponse,
  encodeRequest,
} from "../../../src/cluster/transport/wire/request-wire.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { startChild } from "./child.ts";
import { eventually } from "./eventually.ts";
import { ask, introduce, startPeer, type TestPeer } from "./peers.ts";
import { call, handshakeOf, headersOf, startImpostor } from "./raw.ts";

const frameBytesMax = 100_000;

const failure: Failure = { ok: false, code: "superseded", detail: "no", revision: null };

const requests: readonly PeerRequest[] = [
  { kind: "propose", term: 7, budgetMs: 812.5, payload: Uint8Array.of(1, 2, 3) },
  {
    kind: "changeMembership",
    budgetMs: 0,
    change: { kind: "addLearner", id: "n4", incarnation: "f00", peerUrl: "http://p", clientUrl: "http://c" },
  },
  {
    kind: "changeMembership",
    budgetMs: 1,
    change: { kind: "readdress", id: "n4", incarnation: "f00", peerUrl: "http://p", clientUrl: "http://c" },
  },
  { kind: "changeMembership", budgetMs: 1, change: { kind: "promote", id: "n4" } },
  { kind: "changeMembership", budgetMs: 1, change: { kind: "remove", id: "n4" } },
  { kind: "transfer", to: "n2" },
  { kind: "transfer", to: null },
  { kind: "clusterStatus" },
  { kind: "withdraw", term: 3, sender: "n1-a-1", number: 2 ** 40 },
  { kind: "awaitWatches", revision: 2 ** 50, budgetMs: 10 },
  { kind: "listeners", query: { by: "subject", value: "nacos/default/G/\u00e4" } },
  { kind: "findings", probes: true },
  { kind: "clients", query: null },
  { kind: "clients", query: { namespace: "default", service: "web" } },
  { kind: "report", report: { writeMs: 0.25, isSpaceShort: true, lagMs: 12.5, checkpoints: [] } },
  {
    kind: "report",
    report: {
      writeMs: 1,
      isSpaceShort: false,
      lagMs: 0,
      checkpoints: [],
      health: "down",
      unreached: ["n3"],
    },
  },
];

const seenClient = {
  protocol: "dns",
  address: "::1",
  token: null,
  isEncrypted: null,
  idleMs: 1.5,
  isSubscribed: false,
  isByName: true,
};

const replies: readonly PeerResponse[] = [
  { kind: "committed", term: 3, index: 2 ** 40, results: [failure] },
  { kind: "rejected", reason: "notLeader", leader: "n3" },
  { kind: "rejected", reason: "expired", leader: null },
  { kind: "unknown" },
  { kind: "done", index: 12 },
  { kind: "findings", checks: [], weaknesses: [] },
  {
    kind: "findings",
    checks: [
      { name: "running", ok: true, detail: "" },
      { name: "disk", ok: true, detail: "full", code: "disk_full", member: "n3" },
    ],
    weaknesses: [{ member: "n2", peer: "n3", cause: "name", detail: "not found" }],
    setup: { tokens: true, tokenFile: { tokens: 2, hash: "a1", secretsHash: "b2" }, gateways: ["consul"] },
  },
  { kind: "listeners", listeners: null },
  {
    kind: "listeners",
    listeners: [
      { subject: "s", address: "::1", token: null, application: "a", client: "c", md5: "m", idleMs: 0.5 },
    ],
  },
  { kind: "clients", clients: [seenClient], security: null },
  {
    kind: "clients",
    clients: [seenClient, { ...seenClient, protocol: "etcd", isEncrypted: false }],
    security: { completeMs: 2.5, tlsOptional: ["etcd"], hasTokens: true },
  },
  {
    kind: "clients",
    clients: [],
    security: { completeMs: 2.5, tlsOptional: [], hasTokens: false },
    pollers: [
      {
        protocol: "eureka",
        address: "10.0.0.7",
        token: null,
        idleMs: 1.5,
        isByName: false,
        isTool: false,
        revision: 7,
        gapMs: 30_000.5,
        isRegular: true,
        isWatching: false,
      },
    ],
  },
  {
    kind: "clients",
    clients: [],
    security: { completeMs: 2.5, tlsOptional: [], hasTokens: true },
    credentials: {
      hasOverlap: true,
      uses: [null, { reason: "previous_secret", endsAtMs: 1_760_000_000_000 } as const].map((ending) => ({
        protocol: "etcd",
        address: "10.0.0.7",
        token: "shop",
        idleMs: 1.5,
        ageMs: 2.5,
        isConnected: true,
        ending,
      })),
    },
  },
  {
    kind: "clusterStatus",
    members: [
      {
        id: "n1",
        reachable: true,
        lastContactMs: 1.5,
        matchIndex: 4,
        appliedIndex: 3,
        recovering: false,
        version: null,
      },
    ],
  },
  { kind: "watches", reached: false },
  {
    kind: "report",
    report: { writeMs: null, isSpaceShort: false, lagMs: null, checkpoints: [{ index: 512, hash: "00ff" }] },
  },
];

test.each(requests)("a request is the same after encoding and decoding: $kind", (request) => {
  const decoded = decodeRequest(encodeRequest(request), frameBytesMax);
  // The payload comes back as a Buffer.
  const payload = decoded.kind === "propose" ? { payload: Uint8Array.from(decoded.payload) } : {};
  expect({ ...decoded, ...payload }).toEqual(request);
});

test.each(replies)("a reply is the same after encoding and decoding: $kind", (reply) => {
  expect(decodeResponse(encodeResponse(reply, protocolRange.max), frameBytesMax)).toEqual(reply);
});

test("the mark of the Node client reaches a member of 1.4.0", () => {
  const security = { completeMs: 1, tlsOptional: [], hasTokens: false };
  const client = { ...seenClient, protocol: "native", isEncrypted: false };
  const reply: PeerResponse = { kind: "clients", clients: [{ ...client, isNodeClient: true }], security };
  expect(decodeResponse(encodeResponse(reply, 5), frameBytesMax)).toEqual(reply);
});

test("a backlog is reported to a member of 1.4.0", () => {
  const serving = { isReady: true, uptimeMs: 1, subscriptions: 2 };
  const reply = (more: object): PeerResponse => ({
    kind: "report",
    report: { writeMs: 1, isSpaceShort: false, lagMs: 0, checkpoints: [], serving: { ...serving, ...more } },
  });
  const withBacklog = reply({ hasBacklog: true });
  expect(decodeResponse(encodeResponse(withBacklog, 5), frameBytesMax)).toEqual(withBacklog);
});

test("the states of a member reach the others, except those of 1.4.0, who would refuse the report", () => {
  const report = { writeMs: 1, isSpaceShort: false, lagMs: 0, checkpoints: [] };
  const reply: PeerResponse = { kind: "report", report: { ...report, condition: ["busy", "backlog"] } };
  expect(decodeResponse(encodeResponse(reply, 6), frameBytesMax)).toEqual(reply);
  expect(encodeResponse(reply, 5)).toEqual(encodeResponse({ kind: "report", report }, 5));
  expect(encodeRequest(reply)).toEqual(encodeRequest({ kind: "report", report }));
});

test("a state that only a later release knows is ignored", () => {
  const report = { writeMs: 1, isSpaceShort: false, lagMs: 0, checkpoints: [] };
  const later = { kind: "report", report: { ...report, condition: ["swapping", "busy"] } } as PeerResponse;
  expect(decodeResponse(encodeResponse(later, 6), frameBytesMax)).toMatchObject({
    report: { condition: ["busy"] },
  });
});

test("weaknesses reach a member of 1.4.0", () => {
  const weaknesses = [{ member: "n1", peer: "n2", cause: "secret", detail: "refused" }] as const;
  const report = { writeMs: 1, isSpaceShort: false, lagMs: 0, checkpoints: [] };
  const withWeaknesses: readonly PeerResponse[] = [
    { kind: "clusterStatus", members: [], weaknesses },
    { kind: "report", report: { ...report, weaknesses } },
  ];
  for (const reply of withWeaknesses) {
    expect(decodeResponse(encodeResponse(reply, 5), frameBytesMax)).toEqual(reply);
  }
});

test.each([
  ["up", "well"],
  ["unknown", "unsure"],
  ["down", "troubled"],
] as const)("the health %s is sent as %s, which released members know", (health, word) => {
  const report = { writeMs: 1, isSpaceShort: false, lagMs: 0, checkpoints: [], health };
  const bytes = encodeRequest({ kind: "report", report });
  expect(bytes.includes(word)).toBe(true);
  expect(decodeRequest(bytes, frameBytesMax)).toEqual({ kind: "report", report });
});

const noBytes = new Uint8Array();

test.each([
  { fields: [], said: "request: fewer fields than expected" },
  { fields: ["toString"], said: 'a request of kind "toString" is unknown here' },
  { fields: ["propose", -1, 1, noBytes], said: "expected an integer of at least 0, found -1" },
  { fields: ["propose", 1, -0.5, noBytes], said: "expected a number of at least 0, found -0.5" },
  { fields: ["propose", 1, 1, "text"], said: "expected bytes" },
  { fields: ["transfer"], said: "fewer fields than expected" },
  { fields: ["transfer", "n1", "n2"], said: "more fields than expected" },
  { fields: ["changeMembership", 1, ["demote", "n1"]], said: 'found "demote"' },
])("a malformed request is refused: $said", ({ fields, said }) => {
  const bytes = encodeFrame(encode(fields));
  expect(() => decodeRequest(bytes, frameBytesMax)).toThrow(DecodeError);
  expect(() => decodeRequest(bytes, frameBytesMax)).toThrow(said);
});

test.each([
  { fields: ["rejected", "constructor", null], said: "expected one of notLeader" },
  { fields: ["committed", 1, 1, [["register"]]], said: "result: fewer fields than expected" },
  { fields: ["clusterStatus", [3]], said: "expected an array" },
  { fields: ["watches", 1], said: "expected a boolean" },
  { fields: ["hello"], said: '"hello"' },
])("a malformed reply is refused: $said", ({ fields, said }) => {
  expect(() => decodeResponse(encodeFrame(encode(fields)), frameBytesMax)).toThrow(said);
});

test("a request is answered by the peer's handler, which knows who asked", async () => {
  const [n1, n2] = [await startPeer("n1"), await startPeer("n2")];
  introduce(n1, n2);
  n2.handler.onRequest = (_, reply) => setImmediate(() => reply({ kind: "done", index: 41 }));
  const request: PeerRequest = { kind: "transfer", to: "n2" };
  expect(await ask(n1, "n2", request)).toEqual({ kind: "response", response: { kind: "done", index: 41 } });
  expect(n2.handler.requests).toEqual([{ from: "n1", request }]);
});

test("many requests at once are each answered with their own reply", async () => {
  const [n1, n2] = [await startPeer("n1"), await startPeer("n2")];
  introduce(n1, n2);
  const waiting: (() => void)[] = [];
  n2.handler.onRequest = (request, reply) => {
    const index = request.kind === "awaitWatches" ? request.revision : 0;
    waiting.push(() => reply({ kind: "done", index }));
    // All of them in the opposite order.
    if (waiting.length === 50) for (const answer of waiting.toReversed()) answer();
  };
  const numbers = Array.from({ length: 50 }, (_, number) => number);
  const outcomes = await Promise.all(
    numbers.map((revision) => ask(n1, "n2", { kind: "awaitWatches", revision, budgetMs: 1 })),
  );
  expect(outcomes).toEqual(numbers.map((index) => ({ kind: "response", response: { kind: "done", index } })));
});

test("an outcome never comes within the call", async () => {
  const n1 = await startPeer("n1");
  let isWithin = true;
  const outcome = new Promise<boolean>((resolve) => {
    n1.network.request("n7", { kind: "clusterStatus" }, 1000, () => resolve(isWithin));
  });
  isWithin = false;
  expect(await outcome).toBe(false);
});

function knows(n1: TestPeer, peerUrl: string): void {
  n1.network.setPeers([{ id: "n2", incarnation: "n9-first", clientUrl: "http://c", peerUrl }]);
}

const outcomes: readonly {
  readonly what: string;
  readonly kind: PeerOutcome["kind"];
  readonly reason: string;
  readonly run: (n1: TestPeer) => Promise<PeerOutcome>;
}[] = [
  {
    what: "a peer that nobody knows",
    kind: "notSent",
    reason: "the address of n2 is unknown",
    run: (n1) => ask(n1, "n2"),
  },
  {
    what: "a refused connection",
    kind: "notSent",
    reason: "connection refused",
    run: async (n1) => {
      const [port] = await freePorts(1);
      knows(n1, `http://127.0.0.1:${port}`);
      return ask(n1, "n2");
    },
  },
  {
    what: "an unknown host name",
    kind: "notSent",
    reason: "its host name",
    run: (n1) => {
      knows(n1, "http://no-such-host.invalid:7501");
      return ask(n1, "n2");
    },
  },
  {
    what: "a refusal by the other side",
    kind: "notSent",
    reason: "it belongs to cluster 77c1, this member to cluster 9f3a5c1e...",
    run: async (n1) => {
      const n2 = await startPeer("n2", { clusterId: "77c1" });
      n1.network.setPeers([n2.member]);
      return ask(n1, "n2");
    },
  },
  {
    what: "a peer that has not started",
    kind: "notSent",
    reason: "it has not joined a cluster yet",
    run: async (n1) => {
      const n2 = await startPeer("n2", { clusterId: null });
      n1.network.setPeers([n2.member]);
      return ask(n1, "n2");
    },
  },
  {
    what: "a blocked route",
    kind: "notSent",
    reason: "status 405",
    run: async (n1) => {
      const n2 = await startPeer("n2", { blockedPaths: new Set(["/peer/request"]) });
      n1.network.setPeers([n2.member]);
      return ask(n1, "n2");
    },
  },
  {
    what: "a request over the frame limit",
    kind: "notSent",
    reason: "is over the limit of 8388608",
    run: async (n1) => {
      const n2 = await startPeer("n2");
      n1.network.setPeers([n2.member]);
      const payload = new Uint8Array(8 * 1024 * 1024);
      return ask(n1, "n2", { kind: "propose", term: 1, budgetMs: 1, payload });
    },
  },
  {
    what: "no reply in time",
    kind: "broken",
    reason: "no answer within 1000 ms",
    run: async (n1) => {
      const n2 = await startPeer("n2");
      n2.handler.onRequest = () => {};
      n1.network.setPeers([n2.member]);
      return ask(n1, "n2", { kind: "clusterStatus" }, 1000);
    },
  },
  {
    what: "a peer that ends while it works on it",
    kind: "broken",
    reason: "the connection to n2",
    run: async (n1) => {
      const n2 = await startPeer("n2");
      n2.handler.onRequest = () => void n2.stop();
      n1.network.setPeers([n2.member]);
      return ask(n1, "n2");
    },
  },
  {
    what: "a peer that is killed while it works on it",
    kind: "broken",
    reason: "the connection to n2",
    run: async (n1) => {
      const n2 = await startChild("n2", [n1.member]);
      n1.network.setPeers([n2.member]);
      const outcome = ask(n1, "n2", { kind: "awaitWatches", revision: 1, budgetMs: 1 });
      await eventually("it was asked", () => n2.lines.includes("asked by n1: awaitWatches"));
      n2.child.kill("SIGKILL");
      return outcome;
    },
  },
  {
    what: "a reply that breaks off",
    kind: "broken",
    reason: "the reply of n2 broke off",
    run: async (n1) => {
      const { url } = await startImpostor({ id: "n2" }, (path, response) => {
        if (path === "/peer/request") response.write("half", () => response.destroy());
      });
      knows(n1, url);
      return ask(n1, "n2");
    },
  },
  {
    what: "a reply that makes no sense",
    kind: "broken",
    reason: "cannot be read",
    run: async (n1) => {
      const { url } = await startImpostor({ id: "n2" }, (_, response) => response.end("nonsense"));
      knows(n1, url);
      return ask(n1, "n2");
    },
  },
  {
    what: "an answer by somebody else",
    kind: "broken",
    reason: "it is member n5, not n2",
    run: async (n1) => {
      const { url } = await startImpostor({ id: "n5" }, (_, response) => response.end());
      knows(n1, url);
      return ask(n1, "n2");
    },
  },
  {
    what: "a reply over the limit",
    kind: "broken",
    reason: "its reply of",
    run: async (n1) => {
      const n2 = await startPeer("n2", { limits: { responseBytesMax: 1000 } });
      const results = Array.from({ length: 100 }, () => failure);
      n2.handler.onRequest = (_, reply) => reply({ kind: "committed", term: 1, index: 1, results });
      n1.network.setPeers([n2.member]);
      return ask(n1, "n2");
    },
  },
  {
    what: "this member's own end",
    kind: "broken",
    reason: "this member is stopping",
    run: async (n1) => {
      const n2 = await startPeer("n2");
      n2.handler.onRequest = () => void n1.stop();
      n1.network.setPeers([n2.member]);
      return ask(n1, "n2");
    },
  },
  {
    what: "a request after this member's end",
    kind: "notSent",
    reason: "this member is starting or stopping",
    run: async (n1) => {
      await n1.stop();
      return ask(n1, "n2");
    },
  },
];

test.each(outcomes)("$what ends as $kind", async ({ kind, reason, run }) => {
  const outcome = await run(await startPeer("n1"));
  expect(outcome).toMatchObject({ kind, reason: expect.stringContaining(reason) });
});

test("a request over the limit of requests in flight is not sent", async () => {
  const n1 = await startPeer("n1", { limits: { requestsInFlightMax: 3 } });
  const n2 = await startPeer("n2");
  introduce(n1, n2);
  const responseTo: ((reply: PeerResponse) => void)[] = [];
  n2.handler.onRequest = (_, reply) => responseTo.push(reply);
  const underWay = [ask(n1, "n2"), ask(n1, "n2"), ask(n1, "n2")];
  expect(await ask(n1, "n2")).toEqual({ kind: "notSent", reason: "3 requests to n2 are in flight already" });
  await eventually("the others were asked", () => responseTo.length === 3);
  for (const reply of responseTo) reply({ kind: "unknown" });
  expect(await Promise.all(underWay)).toEqual(
    Array(3).fill({ kind: "response", response: { kind: "unknown" } }),
  );
});

test("a request whose asker gave up while the peer was paused is dropped (long)", async () => {
  const n1 = await startPeer("n1");
  const n2 = await startChild("n2", [n1.member]);
  n1.network.setPeers([n2.member]);
  expect(await ask(n1, "n2")).toMatchObject({ kind: "response" });

  n2.child.kill("SIGSTOP");
  const dropped = await ask(n1, "n2", { kind: "transfer", to: "n9" }, 1000);
  expect(dropped).toMatchObject({ kind: "broken" });
  n2.child.kill("SIGCONT");

  expect(await ask(n1, "n2")).toMatchObject({ kind: "response" });
  expect(n2.lines.slice(1)).toEqual(["asked by n1: clusterStatus", "asked by n1: clusterStatus"]);
});

test("a request that cannot be read is refused with 400 and reaches no handler", async () => {
  const n1 = await startPeer("n1");
  const headers = headersOf(handshakeOf(), "POST", "/peer/request");
  const body = encodeFrame(encode(["selfDestruct"]));
  const answer = await call(n1.port, { method: "POST", path: "/peer/request", headers, body });
  expect(answer).toMatchObject({ status: 400, body: expect.stringContaining("is unknown here") });
  expect(n1.handler.requests).toEqual([]);
});
