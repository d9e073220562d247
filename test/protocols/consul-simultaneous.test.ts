import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { serveConsul } from "./serve-consul.ts";

const writers = 100;

/** Nothing commits until all requests have arrived. From then on, each commit takes what was submitted meanwhile. */
async function withSlowCommits() {
  const served = await serveConsul();
  const { member, core } = served;
  const submit = member.submit.bind(member);
  const atOnce = async (send: (i: number) => Promise<{ readonly status: number }>) => {
    let commits = 0;
    let next: Promise<void> | null = null;
    const commit = async (): Promise<void> => {
      if (commits === 0) while (core.overload.admission.inFlight < writers) await nextTurn();
      for (let turn = 0; turn < 5; turn += 1) await nextTurn();
      [commits, next] = [commits + 1, null];
    };
    member.submit = (...write) => (next ??= commit()).then(() => submit(...write));
    const responses = await Promise.all(Array.from({ length: writers }, (_, i) => send(i)));
    member.submit = submit;
    return { commits, refused: responses.flatMap(({ status }, i) => (status === 200 ? [] : [i])) };
  };
  return { ...served, atOnce };
}

const inFewCommits = { refused: [], commits: expect.toSatisfy((commits: number) => commits <= 5) };

test("simultaneous puts to a new key share commits", async () => {
  const { ask, atOnce } = await withSlowCommits();
  expect(await atOnce((i) => ask("PUT", "/kv/k?flags=7", `v${i}`))).toEqual(inFewCommits);
  expect((await ask("GET", "/kv/k")).json).toMatchObject([{ Flags: 7, LockIndex: 0 }]);
});

test("simultaneous puts of one value change the key once", async () => {
  const { ask, atOnce } = await withSlowCommits();
  expect(await atOnce(() => ask("PUT", "/kv/k", "same"))).toEqual(inFewCommits);
  const [{ CreateIndex, ModifyIndex }] = (await ask("GET", "/kv/k")).json;
  expect(ModifyIndex).toBe(CreateIndex);
});

test.each([0, 1, 2, 50])(
  "simultaneous puts keep the lock that request %i among them takes",
  async (locker) => {
    const { ask, atOnce } = await withSlowCommits();
    const { ID } = (await ask("PUT", "/session/create", {})).json;
    const { refused } = await atOnce((i) =>
      ask("PUT", i === locker ? `/kv/k?acquire=${ID}` : "/kv/k", `v${i}`),
    );
    expect(refused).toEqual([]);
    expect((await ask("GET", "/kv/k")).json).toMatchObject([{ Session: ID, LockIndex: 1 }]);
  },
);

test("simultaneous events share commits, and each is listed once", async () => {
  const { ask, atOnce } = await withSlowCommits();
  expect(await atOnce((i) => ask("PUT", `/event/fire/e${i}`))).toEqual(inFewCommits);
  const events: { Name: string; LTime: number }[] = (await ask("GET", "/event/list")).json;
  expect(new Set(events.map(({ Name }) => Name)).size).toBe(writers);
  expect(events.map(({ LTime }) => LTime)).toEqual(events.map((_, i) => i + 1));
});

const node = { Node: "n", Address: "10.0.0.1" };

test("simultaneous checks of a machine share commits", async () => {
  const { ask, atOnce } = await withSlowCommits();
  const register = (i: number) => ask("PUT", "/agent/check/register", { Name: `c${i % 50}`, TTL: "1m" });
  expect(await atOnce(register)).toEqual(inFewCommits);
  expect(Object.keys((await ask("GET", "/agent/checks")).json)).toHaveLength(50);
});

test.each([0, 50])("simultaneous services on a new node with %i checks share commits", async (checks) => {
  const { ask, atOnce } = await withSlowCommits();
  const register = (i: number) =>
    ask("PUT", "/catalog/register", {
      ...node,
      Service: { ID: `s${i}`, Service: "web" },
      ...(checks > 0 && { Check: { Name: `c${i % checks}`, Status: "passing" } }),
    });
  expect(await atOnce(register)).toEqual(inFewCommits);
  expect((await ask("GET", "/health/node/n")).json).toHaveLength(checks);
  expect((await ask("GET", "/health/service/web?passing")).json).toHaveLength(writers);
});

test("an invalid check among simultaneous ones fails alone", async () => {
  const { ask, atOnce } = await withSlowCommits();
  const register = (i: number) =>
    ask("PUT", "/catalog/register", { ...node, Check: { Name: i === 70 ? "x".repeat(600) : `c${i % 50}` } });
  expect((await atOnce(register)).refused).toEqual([70]);
  expect((await ask("GET", "/health/node/n")).json).toHaveLength(50);
});
