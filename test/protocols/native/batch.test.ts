import { expect, test } from "vitest";
import { serve } from "./harness.ts";

test("a batch is applied in order, and an operation that fails does not stop the others", async () => {
  const { ask, member } = await serve();
  const { status, json } = await ask("POST", "/v1/batch", {
    body: {
      operations: [
        { op: "register", service: "web", id: "b", host: "h", port: 1, tags: ["x"] },
        { op: "register", service: "web", id: "b", host: "h", port: 2, ifAbsent: true },
        { op: "renew", service: "web", id: "b" },
        { op: "renew", service: "web", id: "nobody" },
        { op: "patch", service: "web", id: "b", zone: "z1", ifRevision: 1 },
        { op: "patch", namespace: "other", service: "web", id: "b", zone: "z1" },
        { op: "deregister", service: "web", id: "b", incarnation: 1 },
      ],
    },
  });
  expect(status).toBe(200);
  expect(json.revision).toBe(3);
  expect(json.results).toMatchObject([
    { status: 201, created: true, revision: 1 },
    { status: 412, code: "precondition_failed", currentRevision: 1 },
    { status: 200, ttlMs: 30_000, incarnation: 1 },
    {
      status: 404,
      code: "not_registered",
      type: "/errors/not_registered",
      title: "No such instance",
      detail: /^nobody is not registered/,
      retryable: false,
      outcome: "not_applied",
    },
    { status: 200, changed: true, instance: { zone: "z1" } },
    { status: 404, code: "not_registered" },
    { status: 200, revision: 3 },
  ]);
  expect(member.submitted).toHaveLength(1);
});

test("a batch with a malformed operation changes nothing, and the error names the operation", async () => {
  const { ask, member } = await serve();
  const operations = [
    { op: "register", service: "web", id: "b", host: "h", port: 1 },
    { op: "register", service: "web", id: "c", host: "h", port: 1, wieght: 3 },
    { op: "remove", service: "web", id: "b" },
  ];
  const { status, json } = await ask("POST", "/v1/batch", { body: { operations } });
  expect(status).toBe(400);
  expect(json.errors).toEqual([
    { pointer: "/operations/1/wieght", detail: 'is not a known field; did you mean "weight"?' },
    {
      pointer: "/operations/2/op",
      detail: 'must be one of register, patch, deregister, renew; got "remove"',
    },
  ]);
  expect(member.submitted).toEqual([]);
});

test("a batch may have 0 to 1,000 operations", async () => {
  const { ask } = await serve();
  const many = (count: number) => ({
    operations: Array.from({ length: count }, (_, i) => ({
      op: "register",
      service: "web",
      id: `i${i}`,
      host: "h",
      port: 1,
    })),
  });
  expect((await ask("POST", "/v1/batch", { body: many(1_000) })).status).toBe(200);
  expect((await ask("POST", "/v1/batch", { body: many(0) })).json).toEqual({ results: [], revision: 1_000 });
  expect((await ask("POST", "/v1/batch", { body: many(1_001) })).status).toBe(400);
});

test("a batch that is repeated with the same Idempotency-Key is applied once", async () => {
  const { ask } = await serve();
  const body = { operations: [{ op: "register", service: "web", id: "b", host: "h", port: 1 }] };
  const headers = { "Idempotency-Key": "batch-1" };
  const first = await ask("POST", "/v1/batch", { body, headers });
  const again = await ask("POST", "/v1/batch", { body, headers });
  expect(again.json.results[0]).toMatchObject({ status: 201, created: true, revision: first.json.revision });
});

test("a batch whose results repeat a large instance too often is refused before it writes", async () => {
  const { ask, member } = await serve();
  const key = { service: "web", id: "large" };
  const tags = Array.from({ length: 8 }, (_, i) => String(i).repeat(16_000));
  const small = { op: "register", ...key, host: "h", port: 1 };
  const patches = Array.from({ length: 400 }, (_, weight) => ({ op: "patch", ...key, weight }));
  const statusOf = async (...operations: object[]) =>
    (await ask("POST", "/v1/batch", { body: { operations } })).status;
  expect(await statusOf(small, ...patches)).toBe(200);
  expect(await statusOf({ ...small, tags }, ...patches)).toBe(413);
  expect(await statusOf({ ...small, tags })).toBe(200);
  const { revision } = member.registry;
  expect(await statusOf(...patches)).toBe(413);
  expect(member.registry.revision).toBe(revision);
});

test("a batch whose results have too many large instances is refused before it writes (long)", async () => {
  const { ask, member } = await serve();
  const tags = Array.from({ length: 8 }, (_, i) => String(i).repeat(16_000));
  const keys = Array.from({ length: 280 }, (_, i) => ({ service: `s${i}`, id: "large" }));
  const statusOf = async (operations: object[]) =>
    (await ask("POST", "/v1/batch", { body: { operations } })).status;
  for (let from = 0; from < keys.length; from += 20) {
    const some = keys.slice(from, from + 20);
    expect(await statusOf(some.map((key) => ({ op: "register", ...key, host: "h", port: 1, tags })))).toBe(
      200,
    );
  }
  const { revision } = member.registry;
  expect(await statusOf(keys.map((key) => ({ op: "patch", ...key, weight: 2 })))).toBe(413);
  expect(member.registry.revision).toBe(revision);
});
