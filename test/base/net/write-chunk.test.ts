import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import { connect, type AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { writeChunk } from "../../../src/base/net/write-chunk.ts";

const small = ["a", "", "ü".repeat(200), "b".repeat(4_096)];
/** The large part fills the socket, so the parts after it must wait. */
const parts = [...small, "c".repeat(8_000_000), ...small].map((part) => Buffer.from(part));

/** All bytes that a client gets, and how many writes were reported as flushed. */
async function responseOf(version: string, write: typeof writeChunk): Promise<readonly [string, number]> {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  client.write(`GET / HTTP/${version}\r\nHost: test\r\nConnection: close\r\n\r\n`);
  const [, response] = (await once(server, "request")) as [unknown, ServerResponse];
  response.sendDate = false;
  response.flushHeaders();
  let flushed = 0;
  for (const part of parts) write(response, part, () => (flushed += 1));
  response.end();
  const [received] = await Promise.all([text(client), once(response, "close")]);
  return [received, flushed];
}

test.each(["1.1", "1.0"])(
  "a client of HTTP/%s gets the same bytes as from Node's own write",
  async (version) => {
    const [own, flushed] = await responseOf(version, writeChunk);
    const [ofNode] = await responseOf(version, (response, bytes) => void response.write(bytes));
    expect([own.length, own === ofNode, flushed]).toEqual([ofNode.length, true, parts.length]);
  },
);
