// Messages between two real networks on real sockets: their order, by stream and by POST, and how losses are
// reported.

import { request as httpRequest } from "node:http";
import { expect, test } from "vitest";
import { eventually } from "./eventually.ts";
import {
  append,
  appendIndexes,
  areConnected,
  heartbeat,
  introduce,
  broadcasts,
  startPeer,
  type TestPeer,
} from "./peers.ts";

function upTo(count: number): readonly number[] {
  return Array.from({ length: count }, (_, position) => position + 1);
}

function roundTripOf(peer: TestPeer, other: string): number | null {
  return peer.network.connections().find(({ id }) => id === other)?.roundTripMs ?? null;
}

/** Sends both ways, one message a turn now and then, and expects every message once and in order. */
async function exchangeInOrder(one: TestPeer, other: TestPeer, count: number): Promise<void> {
  for (const number of upTo(count)) {
    one.network.send(heartbeat(one.id, other.id, number));
    other.network.send(append(other.id, one.id, number));
    if (number % 7 === 0) await new Promise((resolve) => setImmediate(resolve));
  }
  await eventually("everything arrives", () => {
    return broadcasts(other.handler).length >= count && appendIndexes(one.handler).length >= count;
  });
  expect(broadcasts(other.handler)).toEqual(upTo(count));
  expect(appendIndexes(one.handler)).toEqual(upTo(count));
}

test("messages arrive once and in order over the streams", async () => {
  const [n1, n2] = [await startPeer("n1"), await startPeer("n2")];
  introduce(n1, n2);
  await eventually("both are connected", () => areConnected(n1, n2));
  await exchangeInOrder(n1, n2, 300);
  expect(n1.handler.unreachables).toEqual([]);
  expect(n1.network.connection("n2")).toEqual({
    connected: true,
    version: "0.0.1",
    commandVersion: 1,
  });
});

test("messages go by POST while streams are blocked", async () => {
  const blockedPaths = new Set(["/peer/stream"]);
  const n1 = await startPeer("n1", { blockedPaths });
  const n2 = await startPeer("n2", { blockedPaths });
  introduce(n1, n2);
  await exchangeInOrder(n1, n2, 300);
  expect(areConnected(n1, n2)).toBe(false);
  expect(n1.log).toEqual([
    `warn cannot talk to peer: refused by n2 at 127.0.0.1:${n2.port}: status 405, without a reason`,
  ]);
});

test("messages go by stream while POST is blocked", async () => {
  const blockedPaths = new Set(["/peer/messages"]);
  const n1 = await startPeer("n1", { blockedPaths });
  const n2 = await startPeer("n2", { blockedPaths });
  introduce(n1, n2);
  await eventually("both are connected", () => areConnected(n1, n2));
  await exchangeInOrder(n1, n2, 300);
  expect(n1.log.join()).not.toContain("warn");
});

test("messages go both ways while streams are blocked in one direction", async () => {
  const n1 = await startPeer("n1", { blockedPaths: new Set(["/peer/stream"]) });
  const n2 = await startPeer("n2");
  introduce(n1, n2);
  await eventually("n1 has its stream", () => n1.network.connection("n2").connected);
  await exchangeInOrder(n1, n2, 100);
  expect(n2.network.connection("n1").connected).toBe(false);
});

test("a heartbeat does not wait behind large entries", async () => {
  const [n1, n2] = [await startPeer("n1"), await startPeer("n2")];
  introduce(n1, n2);
  await eventually("both are connected", () => areConnected(n1, n2));
  for (const index of upTo(12)) n1.network.send(append("n1", "n2", index, 1024 * 1024));
  n1.network.send(heartbeat("n1", "n2", 1));
  await eventually("all arrive", () => n2.handler.messages.length === 13);
  expect(appendIndexes(n2.handler)).toEqual(upTo(12));
  expect(n2.handler.messages.at(-1)?.type).toBe("append");
});

test("the round trip is measured", async () => {
  const [n1, n2] = [await startPeer("n1"), await startPeer("n2")];
  introduce(n1, n2);
  // A busy machine may delay some of them.
  await eventually("a round trip of less than a second is measured", () => {
    const roundTripMs = roundTripOf(n1, "n2");
    return roundTripMs !== null && roundTripMs < 1000;
  });
  expect(roundTripOf(n1, "n2")).not.toBeNull();
});

test("an idle stream stays open", async () => {
  const [n1, n2] = [await startPeer("n1"), await startPeer("n2")];
  introduce(n1, n2);
  await eventually("both are connected", () => areConnected(n1, n2));
  // Each link heartbeat measures anew. Ten of them last longer than the silence after which a stream counts
  // as dead here.
  const measured = new Set<number | null>();
  await eventually("ten round trips were measured", () => measured.add(roundTripOf(n1, "n2")).size > 10);
  expect(n1.handler.lost).toEqual([]);
  expect(areConnected(n1, n2)).toBe(true);
});

test("a message over the size limit is dropped and reported, and the next one arrives", async () => {
  const limits = { frameBytesMax: 2000 };
  const [n1, n2] = [await startPeer("n1", { limits }), await startPeer("n2", { limits })];
  introduce(n1, n2);
  await eventually("both are connected", () => areConnected(n1, n2));
  n1.network.send(append("n1", "n2", 1, 3000));
  await eventually("the drop is told", () => n1.handler.unreachables.includes("n2"));
  expect(n1.log.join()).toMatch(
    /a message .append. of 30\d\d bytes to n2 is over the limit of 2000 and was dropped/,
  );
  n1.network.send(append("n1", "n2", 2, 1000));
  await eventually("the next arrives", () => appendIndexes(n2.handler).length > 0);
  expect(appendIndexes(n2.handler)).toEqual([2]);
});

test("a full queue drops its oldest messages, and the handler is told", async () => {
  const limits = { queueMessagesMax: 10 };
  const [n1, n2] = [await startPeer("n1", { limits }), await startPeer("n2")];
  introduce(n1, n2);
  await eventually("both are connected", () => areConnected(n1, n2));
  // All in one turn: nothing is handed to the socket before it ends.
  for (const broadcast of upTo(25)) n1.network.send(heartbeat("n1", "n2", broadcast));
  expect(n1.handler.unreachables).toEqual([]);
  await eventually("the newest arrives", () => broadcasts(n2.handler).includes(25));
  expect(broadcasts(n2.handler)).toEqual(upTo(25).slice(15));
  expect(n1.handler.unreachables).toEqual(["n2"]);
});

test("a queue is limited in bytes too", async () => {
  const limits = { queueBytesMax: 10_000 };
  const [n1, n2] = [await startPeer("n1", { limits }), await startPeer("n2")];
  introduce(n1, n2);
  await eventually("both are connected", () => areConnected(n1, n2));
  for (const index of upTo(10)) n1.network.send(append("n1", "n2", index, 3000));
  await eventually("the newest arrives", () => appendIndexes(n2.handler).includes(10));
  expect(appendIndexes(n2.handler)).toEqual([8, 9, 10]);
});

test("a peer that stops reading loses messages, then its stream", async () => {
  const limits = { queueBytesMax: 1_000_000, linkHeartbeatMs: 100 };
  const n1 = await startPeer("n1", { limits });
  const reader = await openUnreadStream(n1, "append");
  await eventually("it is connected", () => n1.network.connections().length === 1);
  for (const index of upTo(64)) {
    n1.network.send(append("n1", "n9", index, 256 * 1024));
    await new Promise((resolve) => setImmediate(resolve));
  }
  expect(n1.handler.unreachables).toContain("n9");
  await eventually("the stream is given up", () => reader.isClosed());
  await eventually("and forgotten", () => n1.network.connections().length === 0);
});

/** Dials a stream as member n9 would, and never reads it. */
async function openUnreadStream(peer: TestPeer, channel: string): Promise<{ isClosed(): boolean }> {
  const request = httpRequest({
    port: peer.port,
    host: "127.0.0.1",
    path: `/peer/stream?channel=${channel}`,
    headers: {
      "rollcall-protocol": "5-6",
      "rollcall-commands": "1-1",
      "rollcall-cluster": "9f3a5c1e00000000",
      "rollcall-from": "n9",
      "rollcall-from-incarnation": "n9-first",
      "rollcall-to": "n1",
      "rollcall-to-incarnation": "-",
      "rollcall-membership": "0-0",
      "rollcall-version": "0.0.1",
    },
  });
  return new Promise((resolve, reject) => {
    request.on("error", reject);
    request.on("response", (answer) => {
      let closed = false;
      request.off("error", reject).on("error", () => {});
      request.socket?.pause();
      // A paused socket does not notice its end; writing to it does.
      const isClosed = (): boolean => {
        request.socket?.write("\r\n");
        return closed;
      };
      answer.on("error", () => {});
      request.on("close", () => (closed = true));
      resolve({ isClosed });
    });
    request.end();
  });
}

test("a member that is not in the membership is answered on the streams that it opens", async () => {
  const [n1, removed] = [await startPeer("n1"), await startPeer("n4")];
  removed.network.setPeers([removed.member, n1.member]);
  await eventually("it is connected", () => removed.network.connection("n1").connected);
  removed.network.send(heartbeat("n4", "n1", 1));
  await eventually("it is heard", () => broadcasts(n1.handler).length === 1);
  n1.network.send({ type: "removed", from: "n1", to: "n4", term: 3, membershipIndex: 8 });
  await eventually("it is answered", () => removed.handler.messages.length === 1);
  expect(removed.handler.messages[0]).toMatchObject({ type: "removed", membershipIndex: 8 });
});

test("the number of unknown members is limited", async () => {
  const n1 = await startPeer("n1", { limits: { unknownMembersMax: 2 } });
  const strangers = await Promise.all(["s1", "s2", "s3"].map((id) => startPeer(id)));
  for (const { network, member } of strangers.slice(0, 2)) network.setPeers([member, n1.member]);
  await eventually("two are in", () => n1.network.connections().length === 2);
  strangers[2]?.network.setPeers([n1.member]);
  await eventually(
    "the third is refused",
    () => strangers[2]?.log.join().includes("it takes no messages") === true,
  );
  expect(n1.network.connections().map(({ id }) => id)).toEqual(["s1", "s2"]);
});

test("a message to an unknown member is dropped", async () => {
  const n1 = await startPeer("n1");
  n1.network.send(heartbeat("n1", "n7", 1));
  expect(n1.network.connections()).toEqual([]);
});
