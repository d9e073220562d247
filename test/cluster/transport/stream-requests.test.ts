// Forwarded writes and health reports travel on the streams, and end as surely as requests of their own.

import { setImmediate as nextTurn } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { expect, test } from "vitest";
import type { PeerOutcome, PeerResponse, PeerRequest } from "../../../src/cluster/replica/ports.ts";
import type { TransportLimits } from "../../../src/cluster/transport/limits.ts";
import { startChild } from "./child.ts";
import { eventually } from "./eventually.ts";
import { append, appendIndexes, ask, introduce, startPeer, type TestPeer } from "./peers.ts";

function write(term = 1, payloadBytes = 3): PeerRequest {
  return { kind: "propose", term, budgetMs: 1000, payload: new Uint8Array(payloadBytes) };
}

const committed: PeerResponse = { kind: "committed", term: 1, index: 1, results: [] };

/** Connects them, so that writes can go from the first to the second by stream. */
async function connect(n1: TestPeer, n2: TestPeer): Promise<void> {
  introduce(n1, n2);
  const heard = (): readonly number[] => [n1, n2].map(({ handler }) => appendIndexes(handler).length);
  const before = heard();
  await eventually("streams are open both ways", () => {
    n1.network.send(append("n1", "n2", 1));
    n2.network.send(append("n2", "n1", 1));
    return heard().every((count, i) => count > (before[i] ?? 0));
  });
}

/** Where requests of their own are refused. */
const onlyStreams = { blockedPaths: new Set(["/peer/request", "/peer/messages"]) };
/** A busy machine must not look like one that was paused. */
const patient = { linkHeartbeatMs: 1000 };

async function connected(limits: Partial<TransportLimits> = {}): Promise<[TestPeer, TestPeer]> {
  const settings = { ...onlyStreams, limits: { ...patient, ...limits } };
  const [n1, n2] = [await startPeer("n1", settings), await startPeer("n2", settings)];
  await connect(n1, n2);
  return [n1, n2];
}

test("forwarded writes are each answered with their own reply", async () => {
  const [n1, n2] = await connected();
  const waiting: (() => void)[] = [];
  n2.handler.onRequest = (request, reply) => {
    const index = request.kind === "propose" ? request.term : 0;
    waiting.push(() => reply({ ...committed, index }));
    if (waiting.length === 20) for (const answer of waiting.toReversed()) answer();
  };
  const terms = Array.from({ length: 20 }, (_, position) => position + 1);
  const outcomes = await Promise.all(terms.map((term) => ask(n1, "n2", write(term))));
  expect(outcomes).toEqual(terms.map((index) => ({ kind: "response", response: { ...committed, index } })));
  expect(n2.handler.requests.map(({ from }) => from)).toEqual(terms.map(() => "n1"));
});

const report = {
  kind: "report",
  report: { writeMs: 1, isSpaceShort: false, lagMs: 2, checkpoints: [] },
} as const;

test("health reports need no request of their own", async () => {
  const [n1, n2] = await connected();
  await eventually(
    "heartbeats arrive both ways",
    () => n1.network.connection("n2").connected && n2.network.connection("n1").connected,
  );
  n2.handler.onRequest = (_, reply) => reply(report);
  expect(await ask(n1, "n2", report)).toMatchObject({ kind: "response", response: report });
});

test("a reply may be larger than a message", async () => {
  const [n1, n2] = await connected({ frameBytesMax: 2000, responseBytesMax: 10_000 });
  const failure = { ok: false, code: "superseded", detail: "x".repeat(4000), revision: null } as const;
  const large: PeerResponse = { ...committed, results: [failure] };
  n2.handler.onRequest = (_, reply) => reply(large);
  expect(await ask(n1, "n2", write())).toEqual({ kind: "response", response: large });

  // The peer does not know the outcome, as after a reply that got lost.
  n2.handler.onRequest = (_, reply) => reply({ ...committed, results: [failure, failure, failure] });
  expect(await ask(n1, "n2", write())).toEqual({ kind: "response", response: { kind: "unknown" } });
});

test("a forwarded write over the size limit is not sent", async () => {
  const [n1, n2] = await connected({ frameBytesMax: 2000 });
  const outcome = await ask(n1, "n2", write(1, 2000));
  expect(outcome).toMatchObject({
    kind: "notSent",
    reason: expect.stringContaining("is over the limit of 2000"),
  });
  expect(n2.handler.requests).toEqual([]);
});

const breaks: readonly {
  readonly what: string;
  readonly reason: string;
  readonly run: (n1: TestPeer, n2: TestPeer) => void;
}[] = [
  { what: "no reply in time", reason: "no answer within 300 ms", run: () => {} },
  { what: "the end of the peer", reason: "", run: (_, n2) => void n2.stop() },
  { what: "this member's own end", reason: "this member is stopping", run: (n1) => void n1.stop() },
  { what: "a change of the peer's address", reason: "", run: (n1, n2) => move(n1, n2) },
];

function move(n1: TestPeer, n2: TestPeer): void {
  n1.network.setPeers([n1.member, { ...n2.member, peerUrl: "http://127.0.0.1:1" }]);
}

test.each(breaks)(
  "after $what, it is unknown whether a forwarded write was applied",
  async ({ reason, run }) => {
    const [n1, n2] = await connected();
    n2.handler.onRequest = () => run(n1, n2);
    const outcome = await ask(n1, "n2", write(), 300);
    expect(outcome).toMatchObject({ kind: "broken", reason: expect.stringContaining(reason) });
  },
);

test("forwarded writes find the peer again after its restart", async () => {
  const [n1, n2] = await connected();
  await n2.stop();
  await eventually("the loss is told", () => n1.handler.lost.length > 0);
  expect(await ask(n1, "n2", write())).toMatchObject({ kind: "notSent" });

  const again = await startPeer("n2", { ...onlyStreams, limits: patient, port: n2.port });
  again.handler.onRequest = (_, reply) => reply(committed);
  await connect(n1, again);
  expect(await ask(n1, "n2", write())).toEqual({ kind: "response", response: committed });
});

test("a forwarded write whose asker gave up while the peer was paused is dropped (long)", async () => {
  const limits = { linkHeartbeatMs: 300 };
  const n1 = await startPeer("n1", { limits });
  const n2 = await startChild("n2", [n1.member], { limits, blockedPaths: ["/peer/request"] });
  n1.network.setPeers([n2.member]);
  const untilTaken = async (): Promise<void> => {
    const taken = { kind: "response", response: { kind: "unknown" } };
    while (!isDeepStrictEqual(await ask(n1, "n2", write()), taken)) await nextTurn();
  };
  await untilTaken();
  await eventually("it was asked once", () => n2.lines.length === 2);

  n2.child.kill("SIGSTOP");
  const outcomes: PeerOutcome[] = await Promise.all([1, 2, 3].map(() => ask(n1, "n2", write(), 1500)));
  expect(outcomes.map(({ kind }) => kind)).toEqual(["broken", "broken", "broken"]);
  n2.child.kill("SIGCONT");
  await untilTaken();
  await eventually("it was asked again", () => n2.lines.length > 2);
  expect(n2.lines.slice(2)).toEqual(["asked by n1: propose"]);
});
