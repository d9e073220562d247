import { expect, test } from "vitest";
import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { gunzipSync } from "node:zlib";
import type { Body } from "../../src/serving/listeners/http/response.ts";
import { AnswerCache, type List } from "../../src/serving/listeners/http/encoded-lists.ts";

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

test("an answer is encoded once for each query and revision", async () => {
  const cache = new AnswerCache();
  let encoded = 0;
  const ask = (query: string, revision: number) =>
    cache.answer(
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
      await new AnswerCache().answer(
        plain,
        list("a", 7, () => body),
      )
    ).etag;
  expect(await tag("one")).toBe(await tag("one"));
  expect(await tag("one")).not.toBe(await tag("other"));
});

test("a full cache drops the answer that was not used for longest, and never keeps one that is larger than the cache", async () => {
  const cache = new AnswerCache(4_000);
  let encoded = 0;
  const ask = async (query: string, size = 1_000) => {
    await cache.answer(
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

test("a large answer is compressed once, and only for clients that accept it", async () => {
  const cache = new AnswerCache();
  const large = "0123456789".repeat(10_000);
  const ask = (encoding: string) =>
    cache.answer(
      accepting(encoding),
      list("a", 1, () => large),
    );
  const compressed = await ask("gzip, deflate");
  expect(compressed.headers).toEqual({ Vary: "Accept-Encoding", "Content-Encoding": "gzip" });
  expect(gunzipSync(bytesOf(compressed)).toString()).toBe(large);
  expect(await ask("br, gzip;q=0.5")).toBe(compressed);
  for (const encoding of ["", "identity", "gzip;q=0"]) {
    const answer = await ask(encoding);
    expect([answer.headers, bytesOf(answer).toString()], encoding).toEqual([
      { Vary: "Accept-Encoding" },
      large,
    ]);
    expect(answer.etag).not.toBe(compressed.etag);
  }
  expect(
    (
      await cache.answer(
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
    const answer = await new AnswerCache().answer(accepting("gzip"), {
      query: "a",
      revision: () => 1,
      encode: () => parts,
    });
    expect(gunzipSync(bytesOf(answer)).toString()).toBe(parts.join(""));
  },
);

test("requests that come too late for one build share the next one", async () => {
  const cache = new AnswerCache();
  let revision = 1;
  const built: number[] = [];
  const changing: List = {
    query: "a",
    revision: () => revision,
    encode: () => [String(built.push(revision))],
  };
  const answers = [1, 1, 2, 3, 4].map((now) => {
    revision = now;
    return cache.answer(plain, changing);
  });
  expect((await Promise.all(answers)).map((answer) => answer.revision)).toEqual([1, 1, 4, 4, 4]);
  expect(built).toEqual([1, 4]);
});

/** Resolves with the services that had to be encoded. */
async function encodedOf(cache: AnswerCache, revisions: readonly number[]): Promise<number[]> {
  const encoded: number[] = [];
  const textOf = (service: number): string => `${service} at ${revisions[service]}`.padEnd(1_000);
  const answer = await cache.answer(plain, {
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
  expect(bytesOf(answer).toString()).toBe(revisions.map((_, service) => textOf(service)).join(""));
  return encoded;
}

test("a list encodes only the services that have changed", async () => {
  const cache = new AnswerCache();
  expect(await encodedOf(cache, [1, 2, 3])).toEqual([0, 1, 2]);
  expect(await encodedOf(cache, [1, 4, 3])).toEqual([1]);
});

test("a list that is larger than the cache keeps its first pieces", async () => {
  const cache = new AnswerCache(6_000);
  await encodedOf(cache, [1, 2, 3, 4, 5, 6]);
  expect(await encodedOf(cache, [1, 2, 3, 4, 5, 7])).toEqual([3, 4, 5]);
});
