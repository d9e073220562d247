import { expect, test } from "vitest";
import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { PassThrough } from "node:stream";
import { gunzipSync } from "node:zlib";
import type { Body } from "../../../../src/serving/listeners/http/response.ts";
import { encodedOnce, type List } from "../../../../src/serving/listeners/http/encoded-lists.ts";
import { policies } from "../../../../src/serving/policy.ts";
import { ResponseCache } from "../../../../src/serving/reads/response-cache.ts";
import { aToken } from "../../../guarantees/world.ts";
import { register } from "../../../support/values/commands.ts";
import { aRequest, localCore } from "../../../support/clusters/local-core.ts";

type Respond = (request: IncomingMessage, list: List) => ReturnType<typeof encodedOnce>;

/** Encodes lists through a new cache of this size. */
function aCache(bytesMax?: number): Respond {
  const [caller, cache] = [localCore().core.own, new ResponseCache(null, bytesMax)];
  return (request, list) => encodedOnce({ caller, exchange: { request } }, list, cache);
}

function accepting(encoding: string): IncomingMessage {
  const request = new IncomingMessage(new Socket());
  request.headers["accept-encoding"] = encoding;
  return request;
}

const plain = accepting("");

function list(query: string, revision: number, encode: () => string): List {
  return { query, revision: () => revision, encode: () => [encode()] };
}

function bytesOf({ body }: { readonly body: Body }): Buffer {
  return Buffer.concat([body].flat().map((chunk) => Buffer.from(chunk)));
}

test("a response is encoded once for each query and revision", async () => {
  const respond = aCache();
  let encoded = 0;
  const ask = (query: string, revision: number) =>
    respond(
      plain,
      list(query, revision, () => `${query} at ${revision}, encoding ${(encoded += 1)}`),
    );
  const first = await ask("a", 1);
  expect(await ask("a", 1)).toBe(first);
  expect([(await ask("b", 1)).body, (await ask("a", 2)).body]).toEqual([
    "b at 1, encoding 2",
    "a at 2, encoding 3",
  ]);
  expect((await ask("a", 2)).etag).not.toBe(first.etag);
});

test("the ETag depends on the bytes, so two clusters at the same revision have different ones", async () => {
  const tag = async (body: string) =>
    (
      await aCache()(
        plain,
        list("a", 7, () => body),
      )
    ).etag;
  expect(await tag("one")).toBe(await tag("one"));
  expect(await tag("one")).not.toBe(await tag("other"));
});

test("a full cache drops the response that was not used for longest, and never keeps one that is larger than the cache", async () => {
  const respond = aCache(4_000);
  let encoded = 0;
  const ask = async (query: string, size = 1_000) => {
    await respond(
      plain,
      list(query, 1, () => {
        encoded += 1;
        return "x".repeat(size);
      }),
    );
    return encoded;
  };
  expect([await ask("a"), await ask("b"), await ask("a")]).toEqual([1, 2, 2]);
  expect(await ask("c")).toBe(3);
  expect([await ask("a"), await ask("b")]).toEqual([3, 4]);
  expect([await ask("large", 5_000), await ask("large", 5_000)]).toEqual([5, 6]);
  expect(await ask("b")).toBe(6);
});

test("a large response is compressed once, and only for clients that accept it", async () => {
  const respond = aCache();
  const large = "0123456789".repeat(10_000);
  const ask = (encoding: string) =>
    respond(
      accepting(encoding),
      list("a", 1, () => large),
    );
  const compressed = await ask("gzip, deflate");
  expect(compressed.headers).toEqual({ Vary: "Accept-Encoding", "Content-Encoding": "gzip" });
  expect(gunzipSync(bytesOf(compressed)).toString()).toBe(large);
  expect(await ask("br, gzip;q=0.5")).toBe(compressed);
  for (const encoding of ["", "identity", "gzip;q=0"]) {
    const response = await ask(encoding);
    expect([response.headers, bytesOf(response).toString()], encoding).toEqual([
      { Vary: "Accept-Encoding" },
      large,
    ]);
    expect(response.etag).not.toBe(compressed.etag);
  }
  expect(
    (
      await respond(
        accepting("gzip"),
        list("b", 1, () => "small"),
      )
    ).body,
  ).toBe("small");
});

test.each([0, 1])(
  "a list of several chunks is one gzip stream, with %i characters in its last chunk",
  async (last) => {
    const parts = ["ä".repeat(300_000), "b".repeat(300_000), "c".repeat(last)];
    const response = await aCache()(accepting("gzip"), {
      query: "a",
      revision: () => 1,
      encode: () => parts,
    });
    expect(gunzipSync(bytesOf(response)).toString()).toBe(parts.join(""));
  },
);

test("requests that come too late for one build share the next one", async () => {
  const respond = aCache();
  let revision = 1;
  const built: number[] = [];
  const changing: List = {
    query: "a",
    revision: () => revision,
    encode: () => [String(built.push(revision))],
  };
  const responses = [1, 1, 2, 3, 4].map((now) => {
    revision = now;
    return respond(plain, changing);
  });
  expect((await Promise.all(responses)).map((response) => response.revision)).toEqual([1, 1, 4, 4, 4]);
  expect(built).toEqual([1, 4]);
});

/** Resolves with the services that had to be encoded. */
async function encodedOf(respond: Respond, revisions: readonly number[]): Promise<number[]> {
  const encoded: number[] = [];
  const textOf = (service: number): string => `${service} at ${revisions[service]}`.padEnd(1_000);
  const response = await respond(plain, {
    query: "all",
    revision: () => Math.max(...revisions),
    encode: (piece) =>
      revisions.values().flatMap((revision, service) =>
        piece(String(service), revision, () => {
          encoded.push(service);
          return [textOf(service)];
        }),
      ),
  });
  expect(bytesOf(response).toString()).toBe(revisions.map((_, service) => textOf(service)).join(""));
  return encoded;
}

test("a list encodes only the services that have changed", async () => {
  const respond = aCache();
  expect(await encodedOf(respond, [1, 2, 3])).toEqual([0, 1, 2]);
  expect(await encodedOf(respond, [1, 4, 3])).toEqual([1]);
});

test("a list that is larger than the cache keeps its first pieces", async () => {
  const respond = aCache(6_000);
  await encodedOf(respond, [1, 2, 3, 4, 5, 6]);
  expect(await encodedOf(respond, [1, 2, 3, 4, 5, 7])).toEqual([3, 4, 5]);
});

test("tokens that see different things share no response, and each one that gets a cached response is a consumer", async () => {
  const tokens = ["a", "twin", "b"].map((name) =>
    aToken(name, { read: [name === "b" ? "services:w" : "services:web"] }),
  );
  const { core } = localCore({ tokens });
  const callers = tokens.map(({ name }) =>
    core.identify(aRequest(new PassThrough(), name), policies.readService),
  );
  const lists = [];
  for (const caller of callers)
    lists.push(
      await encodedOnce(
        { caller, exchange: { request: plain } },
        list("all", 1, () => `for ${caller.name}`),
      ),
    );
  expect(lists.map(({ body }) => body)).toEqual(["for a", "for a", "for b"]);

  const cache = core.shared(ResponseCache);
  const consumed = { namespace: "default", service: "web" };
  cache.keep(callers[0]!, "keys", 0, { encoded: Buffer.from("for a"), consumed });
  expect(callers.map((caller) => cache.find(caller, "keys")?.toString())).toEqual([
    "for a",
    "for a",
    undefined,
  ]);
  expect(core.clients.list(consumed).map(({ token }) => token)).toEqual(["a", "twin"]);
});

test.each([
  ["at one revision", 0],
  ["between writes", 1],
])("reads of many keys %s push no list out of the cache", async (_, writes) => {
  const { core, member } = localCore();
  const [caller, cache] = [core.own, new ResponseCache(null, 64_000)];
  const ask = () =>
    encodedOnce(
      { caller, exchange: { request: plain } },
      list("a", 1, () => "a list"),
      cache,
    );
  const read = (name: string): void =>
    void cache.keep(caller, name, caller.view.revision, { encoded: Buffer.alloc(1_000), consumed: null });
  const first = await ask();
  for (let i = 0; i < 100; i += 1) {
    if (writes > 0) member.commit(register(`i${i}`));
    read(`key ${i}`);
  }
  expect(await ask()).toBe(first);
  member.commit(register("last"));
  read("key");
  expect(cache.find(caller, "key")).toHaveLength(1_000);
});
