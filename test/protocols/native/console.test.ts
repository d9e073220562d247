import { createHash } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { itemsPerStep } from "../../../src/base/lib/steps.ts";
import { accessRights, resourceKinds } from "../../../src/base/lib/access-token.ts";
import { register } from "../../support/values/commands.ts";
import { serve } from "./harness.ts";

test("a browser gets a page that runs only this member's scripts, and other clients get an error", async () => {
  const { get } = await serve();
  const page = await get("/", { accept: "text/html,application/xhtml+xml,*/*;q=0.8" });
  expect(page.status).toBe(200);
  expect(page.text).toMatch(/^<!doctype html>/);
  expect(page.headers["content-security-policy"]).toMatch(/^default-src 'none'; script-src 'self';/);
  expect((await get("/", { accept: "application/json" })).json).toMatchObject({ code: "not_found" });
  expect((await get("/")).status).toBe(404);
});

test("only files of the console are served", async () => {
  const { get } = await serve();
  expect((await get("/console/missing.js")).status).toBe(404);
  expect((await get("/console/..%2f..%2fpackage.json")).status).toBe(400);
});

test("the newest events of all services come in one list", async () => {
  const { get, ask, register } = await serve();
  await register("a1");
  await register("b1", {}, "mail");
  await register("b2", {}, "mail");
  await ask("DELETE", "/v1/services/web/instances/a1");
  await ask("DELETE", "/v1/services/mail/instances/b1");
  const events = async (query: string): Promise<unknown> =>
    (await get(`/v1/history?${query}`)).json.events.map((event: { service: string; id: string }) => [
      event.service,
      event.id,
    ]);
  expect(await events("type=deregistered")).toEqual([
    ["mail", "b1"],
    ["web", "a1"],
  ]);
  expect(await events("limit=3")).toEqual([
    ["mail", "b1"],
    ["web", "a1"],
    ["mail", "b2"],
  ]);
  expect(await events("prefix=w&type=registered")).toEqual([["web", "a1"]]);
});

test("older events of all services, and of one, come in further pages", async () => {
  const { get, register } = await serve();
  for (const id of ["a1", "a2", "a3"]) {
    await register(id);
    await register(id, {}, "mail");
  }
  for (const path of ["/v1/history", "/v1/services/web/history"]) {
    const ids: string[] = [];
    for (let cursor: string | undefined = "99"; cursor !== undefined;) {
      const { json } = await get(`${path}?type=registered&limit=2&cursor=${cursor}`);
      const page = json as { readonly events: readonly { readonly id: string }[]; readonly next?: string };
      expect(page.events.length).toBeLessThanOrEqual(2);
      ids.push(...page.events.map(({ id }) => id));
      cursor = page.next;
    }
    const all = ["a3", "a2", "a1"];
    expect(ids).toEqual(path === "/v1/history" ? all.flatMap((id) => [id, id]) : all);
  }
  expect((await get("/v1/services/web/history?type=expired")).json).toEqual({ events: [] });
  expect((await get("/v1/history?cursor=x")).status).toBe(400);
});

test("the events of many services are read in several turns of the event loop", async () => {
  const { get, member } = await serve();
  for (let i = 0; i < 120; i += 1) member.commit(register("a1", {}, `web-${i}`));
  const history = member.registry.history.bind(member.registry);
  let readInTurn = 0;
  const perTurn: number[] = [];
  // Each service takes a millisecond.
  let nowMs = performance.now();
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  vi.spyOn(member.registry, "history").mockImplementation((...query) => {
    if (readInTurn === 0)
      setImmediate(() => {
        perTurn.push(readInTurn);
        readInTurn = 0;
      });
    [readInTurn, nowMs] = [readInTurn + 1, nowMs + 1];
    return history(...query);
  });
  expect((await get("/v1/history?type=registered&limit=200")).json.events).toHaveLength(120);
  await nextTurn();
  expect(Math.max(...perTurn)).toBeLessThanOrEqual(2 * itemsPerStep);
});

test("the leases of single instances are counted down", async () => {
  const { get, register, member } = await serve();
  await register("a1", { ttlMs: 30_000 });
  member.advance(10_000);
  expect((await get("/v1/services/web/leases?id=a1&id=missing")).json).toEqual({ leases: { a1: 20_000 } });
});

test("a token learns what it may do, and without tokens everybody may do everything", async () => {
  const open = await serve();
  const grants = {
    read: resourceKinds,
    write: resourceKinds,
    operate: resourceKinds,
    check: ["services"],
    admin: ["cluster"],
  };
  const everything = { name: null, rights: accessRights, namespace: null, servicePrefix: null };
  expect((await open.get("/v1/whoami")).json).toEqual({ ...everything, grants });
  const limited = { name: "ann", rights: ["read"], namespace: "default", servicePrefix: "web-" } as const;
  const sha256 = createHash("sha256").update("secret").digest();
  const { get } = await serve({ tokens: [{ ...limited, sha256 }] });
  expect((await get("/v1/whoami", { authorization: "Bearer secret" })).json).toEqual({
    ...limited,
    grants: { read: ["default/services:web-"] },
  });
});
