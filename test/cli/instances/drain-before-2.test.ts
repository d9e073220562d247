// `drain`, `undrain` and `override` at a member of 1.4.0. It has no field `until`, no DELETE of a drain, and no PATCH of an override.

import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { versionBefore } from "../../../src/state/common/versions.ts";
import { rollcall } from "../commands.ts";
import { servedMember } from "../served-member.ts";

/** A proxy gives the refusals in the words of that release. */
async function olderMember() {
  const { url, member } = await servedMember();
  member.commandVersion = versionBefore("lastingDecisions");
  const respond = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { method = "", url: path = "" } = request;
    const body = await text(request);
    const refuse = (status: number, problem: object): void =>
      void response
        .writeHead(status, { "content-type": "application/problem+json" })
        .end(JSON.stringify({ status, outcome: "none", retryable: false, ...problem }));
    if (method === "DELETE" && path.endsWith("/drain")) {
      const detail =
        "/v1/services/{service}/instances/{id}/drain does not take DELETE, only POST, GET, HEAD.";
      return refuse(405, { code: "method_not_allowed", detail });
    }
    if (method === "PATCH" && path.endsWith("/override")) {
      const detail = "/v1/services/{service}/instances/{id}/override does not take PATCH, only PUT, DELETE.";
      return refuse(405, { code: "method_not_allowed", detail });
    }
    if (body.includes('"until"')) {
      const detail = "is not a known field; known are reason, waitMs, waitForPolls";
      const errors = [{ pointer: "/until", detail }];
      return refuse(400, { code: "invalid_argument", detail: `until ${detail}`, errors });
    }
    const headers = { "content-type": "application/json" };
    const answer = await fetch(url + path, { method, headers, body: body || null });
    response.writeHead(answer.status, Object.fromEntries(answer.headers)).end(await answer.text());
  };
  const proxy = createServer((request, response) => void respond(request, response)).listen(0, "127.0.0.1");
  onTestFinished(() => proxy.close().closeAllConnections());
  await once(proxy, "listening");
  const server = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const run = (line: string) => rollcall(...line.split(" "), "-s", server);
  await run("register web a1 --host 10.0.0.1 --port 80 --ttl 10m");
  const instance = () => member.registry.instances("default", "web")[0]!;
  return { run, instance, isDrained: () => instance().drain !== null };
}

test("a drain until the restart and an undrain work", async () => {
  const { run, isDrained } = await olderMember();
  expect([(await run("drain web/a1 --until restart")).status, isDrained()]).toEqual([0, true]);
  expect([(await run("undrain web/a1")).status, isDrained()]).toEqual([0, false]);
});

test("a drain that must outlast a restart is refused, with the cause", async () => {
  const { run, isDrained } = await olderMember();
  const { status, noted } = await run("drain web/a1 --until undrain");
  expect([status, isDrained()]).toEqual([4, false]);
  expect(noted).toContain("Upgrade all members");
});

test("a status does not end with an earlier trial of a weight", async () => {
  const { run, instance } = await olderMember();
  await run("override web/a1 --weight 5 --reason trial --for 10m");
  await run("override web/a1 --status down --reason disk");
  expect(instance().override).toMatchObject({ status: "down", weight: 5, endsAt: null });
});

test("a second override keeps the status and the end of the first", async () => {
  const { run, instance } = await olderMember();
  await run("override web/a1 --status down --reason disk --for 1h");
  await run("override web/a1 --weight 5 --reason later");
  expect(instance().override).toMatchObject({ status: "down", weight: 5, endsAt: expect.any(Number) });
});
