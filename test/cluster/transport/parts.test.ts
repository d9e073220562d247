// The parts that can be tested without a second member.

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { loggerTo } from "../../../src/base/observability/logger.ts";
import { Authenticator } from "../../../src/cluster/transport/authenticator.ts";
import { Backoff } from "../../../src/cluster/transport/backoff.ts";
import { Dialer, Pool, Resolver, type DialFailure } from "../../../src/cluster/transport/dialer.ts";
import { defaultTransportLimits } from "../../../src/cluster/transport/limits.ts";
import {
  FrameQueue,
  OutgoingChannel,
  type ChannelOwner,
} from "../../../src/cluster/transport/outgoing-channel.ts";
import { PeerAddresses } from "../../../src/cluster/transport/peer-link.ts";
import { Problems } from "../../../src/cluster/transport/problems.ts";
import { TokenBucket } from "../../../src/cluster/transport/snapshots.ts";
import { checkProperty } from "../../support/property.ts";
import { eventually } from "./eventually.ts";
import { handshakeOf } from "./raw.ts";

const bounds = { messagesMax: 5, bytesMax: 50 };

/** An outbox written to be obviously right. */
class PlainList {
  frames: Buffer[] = [];

  add(added: Buffer): number {
    const all = [...this.frames, added];
    const first = all.findIndex((_, position) => isWithinBounds(all.slice(position)));
    this.frames = first === -1 ? [] : all.slice(first);
    return all.length - this.frames.length;
  }

  take(bytesMax: number): readonly Buffer[] {
    let count = Math.min(1, this.frames.length);
    while (count < this.frames.length && total(this.frames.slice(0, count + 1)) <= bytesMax) count += 1;
    return this.frames.splice(0, count);
  }
}

function isWithinBounds(frames: readonly Buffer[]): boolean {
  return frames.length <= bounds.messagesMax && total(frames) <= bounds.bytesMax;
}

function total(frames: readonly Buffer[]): number {
  return frames.reduce((sum, { byteLength }) => sum + byteLength, 0);
}

test("an outbox drops its oldest frames to stay within its bounds", async () => {
  const step = fc.record({ kind: fc.constantFrom("add", "take"), bytes: fc.integer({ min: 1, max: 60 }) });
  await checkProperty("transport/parts", 100, fc.array(step, { maxLength: 60 }), (steps) => {
    const [outbox, list] = [new FrameQueue(bounds), new PlainList()];
    for (const { kind, bytes } of steps) {
      const added = Buffer.alloc(bytes);
      const moved = [outbox, list].map((one) => (kind === "add" ? one.add(added) : one.take(bytes)));
      expect(moved[0]).toEqual(moved[1]);
    }
    expect(outbox.clear()).toBe(list.frames.length);
    expect(outbox.take(100)).toEqual([]);
  });
});

test("a frame larger than the whole outbox is dropped itself", () => {
  const outbox = new FrameQueue(bounds);
  expect(outbox.add(Buffer.alloc(51))).toBe(1);
  expect(outbox.take(100)).toEqual([]);
});

test("a back-off doubles up to its bound, is shortened by at most half, and can be reset", () => {
  const backoff = new Backoff({ backoffFirstMs: 50, backoffMaxMs: 1000 });
  for (const boundMs of [50, 100, 200, 400, 800, 1000, 1000]) {
    const waitMs = backoff.wait(() => {});
    expect(waitMs).toBeGreaterThanOrEqual(boundMs / 2);
    expect(waitMs).toBeLessThanOrEqual(boundMs);
  }
  backoff.reset();
  expect(backoff.wait(() => {})).toBeLessThanOrEqual(50);
  backoff.stop();
  expect(backoff.isWaiting).toBe(false);
});

test("a back-off that is cut short lasts at least for the first bound, and ends once", async () => {
  const backoff = new Backoff({ backoffFirstMs: 20, backoffMaxMs: 60_000 });
  // The first wait is within the first bound anyway; from the second on there is something to cut.
  for (let waits = 0; waits < 12; waits += 1) backoff.wait(() => {});
  const begunAt = performance.now();
  let ends = 0;
  expect(backoff.wait(() => (ends += 1))).toBeGreaterThan(10_000);
  await eventually("it ends", () => {
    if (backoff.isWaiting) backoff.cutShort();
    return ends > 0;
  });
  expect(performance.now() - begunAt).toBeGreaterThan(15);
  expect([ends, backoff.isWaiting]).toEqual([1, false]);
});

test("a rate limit lets bytes pass in order, and delays those above the rate", async () => {
  let nowMs = 0;
  const bucket = new TokenBucket(10_000, () => nowMs);
  const passed: number[] = [];
  for (const bytes of [600, 600, 600]) bucket.take(bytes, () => passed.push(bytes));
  // 1,000 are there at first; the second piece may overdraw, the third has to wait for 20 ms' worth.
  expect(passed).toEqual([600, 600]);
  nowMs = 100;
  await eventually("the third passes", () => passed.length === 3);
  bucket.stop();
});

test("nothing passes after a rate limit was stopped", () => {
  const bucket = new TokenBucket(1000, () => 0);
  let passed = 0;
  bucket.take(5000, () => (passed += 1));
  bucket.take(1, () => (passed += 1));
  bucket.stop();
  expect(passed).toBe(1);
});

test("a host name keeps its address until a lookup has found a new one", async () => {
  const lookups: PromiseWithResolvers<string>[] = [];
  const resolver = new Resolver(async () => {
    lookups.push(Promise.withResolvers());
    return [{ address: await lookups.at(-1)!.promise, family: 4 }];
  });
  const lookup = (name: string): Promise<unknown> =>
    new Promise((resolve) => resolver.lookup(name, {}, (error, address) => resolve(error?.code ?? address)));
  const notFound = Object.assign(new Error("no"), { code: "ENOTFOUND" });
  const first = Promise.all([lookup("n2"), lookup("n2")]);
  lookups[0]!.resolve("10.0.0.1");
  expect(await first).toEqual(["10.0.0.1", "10.0.0.1"]);

  resolver.refresh("n2");
  resolver.refresh("n2");
  expect([await lookup("n2"), lookups.length]).toEqual(["10.0.0.1", 2]);
  lookups[1]!.reject(notFound);
  await new Promise(setImmediate);
  expect(await lookup("n2")).toBe("10.0.0.1");

  resolver.refresh("n2");
  lookups[2]!.resolve("10.0.0.2");
  await new Promise(setImmediate);
  const all = new Promise((resolve) => resolver.lookup("n2", { all: true }, (_, found) => resolve(found)));
  expect(await all).toEqual([{ address: "10.0.0.2", family: 4 }]);

  const unknown = lookup("unknown");
  lookups[3]!.reject(notFound);
  expect(await unknown).toBe("ENOTFOUND");
});

test("the host name of a peer that cannot be reached is looked up again", async () => {
  let lookups = 0;
  const resolver = new Resolver(async () => {
    lookups += 1;
    return [{ address: "127.0.0.1", family: 4 }];
  });
  const dialer = new Dialer(() => handshakeOf(), new Authenticator(null), resolver);
  const pool = new Pool();
  const ask = (): Promise<string> =>
    new Promise((resolve) => {
      const target = { id: "n2", incarnation: null, url: "http://n2.test:1" };
      const question = {
        target,
        method: "GET",
        path: "/",
        body: null,
        pool,
        sameCluster: true,
        timeoutMs: 1000,
      } as const;
      dialer.ask(question, {
        onResponse: () => resolve("an answer"),
        onFailure: ({ kind }) => resolve(kind),
      });
    });
  expect([await ask(), lookups]).toEqual(["unreached", 2]);
  expect([await ask(), lookups]).toEqual(["unreached", 3]);
});

test("addresses are tried in turn, and the one that works is kept", () => {
  const addresses = new PeerAddresses();
  expect(addresses.current).toBeNull();
  addresses.replace(["http://a", "http://b", "http://a"]);
  expect(addresses.current).toBe("http://a");
  addresses.failed("http://a");
  // A second failure of the same attempt's address changes nothing.
  addresses.failed("http://a");
  expect(addresses.current).toBe("http://b");
  addresses.replace(["http://c", "http://b"]);
  expect(addresses.current).toBe("http://b");
  addresses.failed("http://b");
  expect(addresses.current).toBe("http://c");
  addresses.replace([]);
  expect(addresses.current).toBeNull();
});

test("a problem is logged when it begins and when it changes", () => {
  const lines: string[] = [];
  const logger = loggerTo(
    { write: (line) => lines.push(JSON.parse(line).reason) },
    { level: "info", fields: {} },
  );
  const problems = new Problems(logger);
  problems.report("n2", "stream", "down");
  problems.report("n2", "stream", "down");
  problems.report("n2", "messages", "down");
  problems.report("n3", "stream", "down");
  problems.report("n2", "stream", "another cluster");
  problems.report("n2", "stream", "another cluster");
  expect(problems.of("n2")).toEqual(["down", "another cluster"]);
  problems.clear("n2", "messages");
  problems.clear("n2", "stream");
  expect(problems.of("n2")).toEqual([]);
  problems.report("n2", "stream", "down");
  problems.forget("n2");
  expect(problems.of("n2")).toEqual([]);
  expect(problems.of("n3")).toEqual(["down"]);
  expect(lines).toEqual(["down", "down", "another cluster", "down"]);
});

test("only the newest problems are remembered", () => {
  const problems = new Problems(loggerTo({ write: () => {} }, { level: "error", fields: {} }));
  for (let stranger = 0; stranger < 1000; stranger += 1)
    problems.report(`s${stranger}`, "its requests", "no");
  expect(problems.of("s743")).toEqual([]);
  expect(problems.of("s744")).toEqual(["no"]);
  expect(problems.of("s999")).toEqual(["no"]);
});

const retries: readonly {
  readonly what: string;
  readonly failure: Partial<DialFailure>;
  readonly posts: number;
}[] = [
  {
    what: "a connection that had served before",
    failure: { kind: "broken", reusedConnection: true },
    posts: 2,
  },
  { what: "a fresh connection", failure: { kind: "broken", reusedConnection: false }, posts: 1 },
  { what: "no connection", failure: { kind: "unreached", reusedConnection: false }, posts: 1 },
];

test.each(retries)(
  "messages whose POST fails on $what are posted $posts times",
  async ({ failure, posts }) => {
    let posted = 0;
    let dropped = 0;
    const owner: ChannelOwner = {
      canPost: true,
      post: (_, done) => {
        posted += 1;
        setImmediate(() =>
          done({
            kind: "broken",
            reason: "it broke",
            url: "",
            reusedConnection: false,
            isOfTls: false,
            ...failure,
          }),
        );
      },
      posted: () => {},
      dropped: (_channel, count) => (dropped += count),
    };
    const channel = new OutgoingChannel("append", owner, defaultTransportLimits);
    channel.send(Buffer.alloc(10));
    await eventually("it is given up", () => dropped === 1);
    expect(posted).toBe(posts);
    channel.stop();
  },
);
