// Instances crash, freeze, fail and drain while requests of every kind pass.

import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { IncomingHttpHeaders, ServerHttp2Stream } from "node:http2";
import type { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import { proxyLimits } from "../../src/proxy/limits.ts";
import { seedsFor } from "../support/property.ts";
import { seededRandom } from "../support/random.ts";
import {
  ask,
  askGrpc,
  http1Instance,
  http2Caller,
  http2Instance,
  startProxy,
  type Listening,
} from "./proxied.ts";

const modes = ["healthy", "crashed", "crashed", "frozen", "failing", "breaking", "draining"] as const;
type Mode = (typeof modes)[number];
const sizes = [0, 1, 1_000, proxyLimits.keptBodyBytes, proxyLimits.keptBodyBytes + 1, 400_000];

/** Each instance reads a whole request, and then does what its mode says. So the test knows what was sent. */
class Instance {
  mode: Mode = "healthy";
  server!: Listening;
  /** Ends of the requests that it holds while frozen. */
  readonly held: (() => void)[] = [];
  readonly #arrived: Map<string, Buffer[]>;

  constructor(arrived: Map<string, Buffer[]>) {
    this.#arrived = arrived;
  }

  readonly http1 = (from: IncomingMessage, to: ServerResponse): void =>
    void this.#take(
      from.url!,
      from,
      (body, status) => to.writeHead(status).end(body),
      () => to.destroy(),
    );

  readonly http2 = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void => {
    const respond = (body: Buffer, status: number): void => {
      if (stream.destroyed) return;
      stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
      stream
        .on("wantTrailers", () => stream.sendTrailers({ "grpc-status": status === 200 ? "0" : "14" }))
        .end(body);
    };
    void this.#take(headers[":path"]!, stream, respond, () => stream.destroy(new Error("broken")));
  };

  async #take(
    id: string,
    from: Readable,
    respond: (body: Buffer, status: number) => void,
    breakOff: () => void,
  ): Promise<void> {
    const chunks: Buffer[] = [];
    const isWhole = await new Promise((resolve) =>
      from
        .on("data", (one: Buffer) => chunks.push(one))
        .on("end", () => resolve(true))
        .on("close", resolve),
    );
    if (isWhole !== true) return;
    const body = Buffer.concat(chunks);
    this.#arrived.getOrInsert(id, []).push(body);
    if (this.mode === "frozen") this.held.push(breakOff);
    else if (this.mode === "breaking") breakOff();
    else respond(body, this.mode === "failing" ? 503 : 200);
  }
}

const cases = (["HTTP/1.1", "gRPC"] as const).flatMap((kind) =>
  seedsFor(kind).map((seed) => [kind, seed] as const),
);

test.each(cases)(
  "%s: bytes arrive unchanged, no POST arrives twice, and only a request that was sent fails: seed %i (long)",
  async (kind, seed) => {
    const random = seededRandom(seed);
    const pick = <Item>(items: readonly Item[]): Item => items[Math.floor(random() * items.length)]!;
    const arrived = new Map<string, Buffer[]>();
    const instances = Array.from({ length: 8 }, () => new Instance(arrived));
    for (const one of instances)
      one.server = await (kind === "gRPC" ? http2Instance(one.http2) : http1Instance(one.http1));
    const listed = Object.fromEntries(instances.map(({ server }, i) => [`i${i}`, server]));
    const { url, fake, list } = await startProxy(listed, { random: seededRandom(seed), hedgeAfterMs: 50 });
    const session = http2Caller(url);
    const seen = { failed: 0, repeated: 0, answered: 0 };

    const send = async (id: string): Promise<void> => {
      const method = kind === "gRPC" ? "POST" : pick(["GET", "PUT", "POST", "POST"]);
      const body = Buffer.alloc(method === "GET" ? 0 : pick(sizes), `${id} ${random()}`);
      const parts = method !== "GET" && random() < 0.3 ? [body.subarray(0, 7), body.subarray(7)] : body;
      const reply = await (kind === "gRPC"
        ? askGrpc(session, body, { ":path": id })
        : ask(url + id, { method, body: parts }));
      const isGood = kind === "gRPC" ? reply.trailers["grpc-status"] === "0" : reply.status === 200;
      const copies = arrived.get(id) ?? [];
      expect(
        copies.length,
        `${id} has failed, but was never sent: ${reply.text.slice(0, 200)}`,
      ).toBeGreaterThan(0);
      expect(method === "POST" && copies.length > 1, "a POST has arrived twice").toBe(false);
      expect(
        [...copies, ...(isGood ? [reply.body] : [])].every((copy) => copy.equals(body)),
        `the bytes of ${id}`,
      ).toBe(true);
      seen[isGood ? "answered" : "failed"] += 1;
      if (copies.length > 1) seen.repeated += 1;
    };

    for (let round = 0; round < 12; round += 1) {
      const healthy = pick(instances);
      for (const [i, one] of instances.entries()) {
        const mode = one === healthy ? "healthy" : pick(modes);
        if (mode === "crashed") await one.server.crash();
        else if (one.mode === "crashed") await one.server.restart();
        if ((mode === "draining") !== (one.mode === "draining")) {
          fake.put("orders", `i${i}`, {
            port: one.server.port,
            status: mode === "draining" ? "draining" : "up",
          });
          await once(list, "change");
        }
        one.mode = mode;
      }
      // Its round trips also let the proxy see the ends of the crashed connections.
      await buffer((await fetch(`${fake.urls[0]}/v1/services/orders/instances`)).body!);
      const breakFrozen = setInterval(
        () => instances.forEach(({ held }) => held.splice(0).forEach((end) => end())),
        150,
      );
      await Promise.all(Array.from({ length: 15 }, (_, i) => send(`/${round}/${i}`))).finally(() =>
        clearInterval(breakFrozen),
      );
    }
    expect([seen.answered > 30, seen.failed > 5, seen.repeated > 0]).toEqual([true, true, kind !== "gRPC"]);
  },
);
