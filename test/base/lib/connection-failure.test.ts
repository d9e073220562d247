import { createServer } from "node:http";
import { request } from "node:https";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { connectionFailure } from "../../../src/base/lib/connection-failure.ts";

test("https to a port without TLS is said in words", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await new Promise((resolve) => server.once("listening", resolve));
  const { port } = server.address() as AddressInfo;
  const error = await new Promise((resolve) =>
    request({ host: "127.0.0.1", port }).once("error", resolve).end(),
  );
  expect(connectionFailure(error)).toBe("it answers without TLS; its address begins with http://");
});

test("what has no words of ours keeps its own", () => {
  expect(connectionFailure(Object.assign(new Error("connect ECONNREFUSED"), { code: "ECONNREFUSED" }))).toBe(
    "connection refused",
  );
  expect(connectionFailure(new Error("odd"))).toBe("odd");
  expect(connectionFailure("odd")).toBe("odd");
});
