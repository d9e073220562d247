/** The checks that the leader runs for Consul's clients. */

import { createServer as createHttpServer } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import { createServer, type AddressInfo, type Server } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import type { ChecksToRun } from "../../src/gateways/consul/checks/definitions.ts";
import { probe, type Target } from "../../src/gateways/consul/checks/probe.ts";
import { CheckRunner } from "../../src/gateways/consul/checks/runner.ts";
import { effective } from "../../src/registry/model.ts";
import { aKey, register } from "../support/commands.ts";
import { settle } from "../support/hand-clock.ts";
import { LocalMember } from "../support/local-member.ts";
import { until } from "../http/harness.ts";

async function listen(server: Server): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

const timeoutMs = 60_000;

function http(url: string): Target {
  return { kind: "http", url, method: "GET", headers: { "X-Check": ["1"] }, body: "", verify: true };
}

test("a TCP check passes when the port accepts connections", async () => {
  const port = await listen(createServer());
  expect(await probe({ kind: "tcp", host: "127.0.0.1", port }, timeoutMs)).toBe("passing");
  expect(await probe({ kind: "tcp", host: "127.0.0.1", port: 1 }, timeoutMs)).toBe("critical");
});

test("an HTTP check passes with a status of 200 to 299, warns with 429, and follows redirects", async () => {
  const asked: string[] = [];
  const server = createHttpServer(({ url = "", headers }, response) => {
    asked.push(`${url} ${String(headers["x-check"])}`);
    response.writeHead(Number(url.slice(1)), { Location: "/200" }).end("secret");
  });
  const origin = `http://127.0.0.1:${await listen(server)}`;
  expect(await probe(http(`${origin}/204`), timeoutMs)).toBe("passing");
  expect(await probe(http(`${origin}/302`), timeoutMs)).toBe("passing");
  expect(await probe(http(`${origin}/429`), timeoutMs)).toBe("warning");
  expect(await probe(http(`${origin}/500`), timeoutMs)).toBe("critical");
  expect(asked).toEqual(["/204 1", "/302 1", "/200 1", "/429 1", "/500 1"]);
});

test("a program that accepts a connection and says nothing fails its check in time", async () => {
  const port = await listen(createServer());
  expect(await probe(http(`http://127.0.0.1:${port}/`), 50)).toBe("critical");
  const grpc = { kind: "grpc", origin: `http://127.0.0.1:${port}`, service: "", verify: true } as const;
  expect(await probe(grpc, 50)).toBe("critical");
});

test("a gRPC check passes when the health service says SERVING", async () => {
  const server = createHttp2Server();
  server.on("stream", (stream, headers) => {
    stream.on("data", (frame: Buffer) => {
      const isServing = frame.subarray(7).toString() === "web";
      stream.respond({ ":status": 200, "content-type": "application/grpc" }, { waitForTrailers: true });
      stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
      stream.end(Buffer.from([0, 0, 0, 0, 2, 8, isServing ? 1 : 2]));
    });
    expect(headers[":path"]).toBe("/grpc.health.v1.Health/Check");
  });
  const origin = `http://127.0.0.1:${await listen(server)}`;
  expect(await probe({ kind: "grpc", origin, service: "web", verify: true }, timeoutMs)).toBe("passing");
  expect(await probe({ kind: "grpc", origin, service: "api", verify: true }, timeoutMs)).toBe("critical");
});

const toRun: ChecksToRun = {
  intervalMs: 10_000,
  timeoutMs: 1_000,
  targets: [{ kind: "tcp", host: "web", port: 1 }],
};
const checked = {
  ...register("a", { ttlMs: 26_000, status: "starting" }),
  health: { keepDownMs: 60_000, checks: JSON.stringify(toRun) },
};

test("a passing check lists the instance and keeps its lease; a failing one lets it become down", async () => {
  const member = new LocalMember();
  member.commit(checked);
  const statusOf = (): string | undefined => effective(member.registry.instance(aKey("a"))!).status;
  let isWorking = true;
  let runs = 0;
  const runner = new CheckRunner(member, async () => {
    runs += 1;
    return isWorking ? "passing" : "critical";
  });
  runner.tick(0);
  await until(() => statusOf() === "up");
  runner.tick(9_999);
  expect(runs).toBe(1);
  isWorking = false;
  runner.tick(10_000);
  expect(runs).toBe(2);
  await settle();
  member.advance(26_001);
  expect(statusOf()).toBe("down");
  isWorking = true;
  runner.tick(20_000);
  await until(() => statusOf() === "up");
});

test("only the leader runs checks", () => {
  const member = new LocalMember();
  member.commit(checked);
  member.leaderId = "n2";
  let runs = 0;
  const runner = new CheckRunner(member, async () => {
    runs += 1;
    return "passing";
  });
  runner.tick(0);
  expect(runs).toBe(0);
  member.leaderId = member.id;
  runner.tick(500);
  expect(runs).toBe(1);
});
