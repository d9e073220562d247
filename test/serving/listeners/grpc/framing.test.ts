import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { MessageReader } from "../../../../src/serving/listeners/grpc/framing.ts";
import { withPrefix } from "../../../support/clients/grpc-frame.ts";

const texts = ["one", "", "three", "x".repeat(500)];
const sent = Buffer.concat(texts.map((text) => withPrefix(Buffer.from(text))));

function readerOf(stream: PassThrough): MessageReader<string> {
  return new MessageReader(stream, 1_000, String);
}

test.each([1, 4, 7, 1_000])("messages that come in pieces of %i bytes are whole", async (size) => {
  const stream = new PassThrough();
  const reader = readerOf(stream);
  for (let start = 0; start < sent.length; start += size) stream.write(sent.subarray(start, start + size));
  stream.end();
  expect(await Array.fromAsync(reader)).toEqual(texts);
});

test("messages that nobody has asked for wait in the stream", async () => {
  const stream = new PassThrough();
  const reader = readerOf(stream);
  stream.write(sent);
  await expect.poll(() => stream.isPaused()).toBe(true);
  stream.write(sent);
  stream.end();
  expect(await Array.fromAsync(reader)).toEqual([...texts, ...texts]);
});

test("after a message that is too large nothing more is read", async () => {
  const stream = new PassThrough();
  const reader = readerOf(stream);
  stream.write(Buffer.concat([sent, withPrefix(Buffer.alloc(1_001))]));
  for (const text of texts) expect(await reader.next()).toEqual({ value: text, done: false });
  await expect(reader.next()).rejects.toThrow("larger than max (1001 vs. 1000)");
  stream.write(sent);
  expect(stream.isPaused()).toBe(true);
  expect(stream.readableLength).toBe(sent.length);
});

test("a stream that ends within a message, or breaks, is an error", async () => {
  const half = new PassThrough();
  half.end(sent.subarray(0, 3));
  await expect(readerOf(half).next()).rejects.toThrow("ended within a message");
  const broken = new PassThrough();
  const next = readerOf(broken).next();
  broken.destroy();
  await expect(next).rejects.toThrow("closed before its end");
});
