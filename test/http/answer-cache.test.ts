import { expect, test } from "vitest";
import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { gunzipSync } from "node:zlib";
import { AnswerCache } from "../../src/ports/answer-cache.ts";

function accepting(encoding: string): IncomingMessage {
  const request = new IncomingMessage(new Socket());
  request.headers["accept-encoding"] = encoding;
  return request;
}

const plain = accepting("");

test("an answer is encoded once for each query and revision", () => {
  const cache = new AnswerCache();
  let encoded = 0;
  const ask = (query: string, revision: number) =>
    cache.answer(plain, query, revision, () => `${query} at ${revision}, encoding ${(encoded += 1)}`);
  const first = ask("a", 1);
  expect(ask("a", 1)).toBe(first);
  expect([ask("b", 1).body, ask("a", 2).body]).toEqual(["b at 1, encoding 2", "a at 2, encoding 3"]);
  expect(ask("a", 2).etag).not.toBe(first.etag);
});

test("the ETag depends on the bytes, so two clusters at the same revision have different ones", () => {
  const tag = (body: string): string => new AnswerCache().answer(plain, "a", 7, () => body).etag;
  expect(tag("one")).toBe(tag("one"));
  expect(tag("one")).not.toBe(tag("other"));
});

test("a full cache drops the answer that was not used for longest, and never keeps one that is larger than the cache", () => {
  const cache = new AnswerCache(4_000);
  let encoded = 0;
  const ask = (query: string, size = 1_000) => {
    cache.answer(plain, query, 1, () => {
      encoded += 1;
      return "x".repeat(size);
    });
    return encoded;
  };
  expect([ask("a"), ask("b"), ask("a")]).toEqual([1, 2, 2]);
  expect(ask("c")).toBe(3);
  expect([ask("a"), ask("b")]).toEqual([3, 4]);
  expect([ask("large", 5_000), ask("large", 5_000)]).toEqual([5, 6]);
  expect(ask("b")).toBe(6);
});

test("a large answer is compressed once, and only for clients that accept it", () => {
  const cache = new AnswerCache();
  const large = "0123456789".repeat(10_000);
  const ask = (encoding: string) => cache.answer(accepting(encoding), "a", 1, () => large);
  const compressed = ask("gzip, deflate");
  expect(compressed.headers).toEqual({ Vary: "Accept-Encoding", "Content-Encoding": "gzip" });
  expect(gunzipSync(compressed.body).toString()).toBe(large);
  expect(ask("br, gzip;q=0.5")).toBe(compressed);
  for (const encoding of ["", "identity", "gzip;q=0"]) {
    const { headers, body, etag } = ask(encoding);
    expect([headers, Buffer.from(body).toString()], encoding).toEqual([{ Vary: "Accept-Encoding" }, large]);
    expect(etag).not.toBe(compressed.etag);
  }
  expect(cache.answer(accepting("gzip"), "b", 1, () => "small").body).toBe("small");
});
