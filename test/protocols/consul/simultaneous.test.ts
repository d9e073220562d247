import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { storeEndpoints } from "../../../src/protocols/native/endpoints.ts";
import { serveConsul } from "./serve-consul.ts";

const writers = 100;

/** Nothing commits until all requests have arrived. From then on, each commit takes what was submitted meanwhile. */
async function withSlowCommits() {
  // The deadline of the first write must not pass while the others arrive.
  vi.spyOn(performance, "now").mockReturnValue(performance.now());
  const served = await serveConsul({ gateways: storeEndpoints });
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

test.each([2, 3, writers])("simultaneous puts with %i different flags share commits", async (kinds) => {
  const { ask, atOnce } = await withSlowCommits();
  const { ID } = (await ask("PUT", "/session/create", {})).json;
  await ask("PUT", `/kv/k?acquire=${ID}`);
  expect(await atOnce((i) => ask("PUT", `/kv/k?flags=${i % kinds}`, `${i}`))).toEqual(inFewCommits);
  const [entry] = (await ask("GET", "/kv/k")).json;
  expect(entry).toMatchObject({ Flags: Number(atob(entry.Value)) % kinds, Session: ID, LockIndex: 1 });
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

test("simultaneous transactions that set the same keys share commits, and each is atomic", async () => {
  const { ask, atOnce } = await withSlowCommits();
  const sets = (i: number) =>
    ["t/a", "t/b"].map((Key) => ({ KV: { Verb: "set", Key, Value: btoa(`v${i}`) } }));
  expect(await atOnce((i) => ask("PUT", "/txn", sets(i)))).toEqual(inFewCommits);
  const [a, b] = (await ask("GET", "/kv/t/?recurse")).json;
  expect(b).toEqual({ ...a, Key: "t/b" });
});

test("a lock is taken and released although another write comes before each attempt", async () => {
  const { ask, member } = await serveConsul();
  const { ID } = (await ask("PUT", "/session/create", {})).json;
  const submit = member.submit.bind(member);
  let puts = 0;
  const afterPut: typeof submit = async (...write) => {
    member.submit = submit;
    await ask("PUT", "/kv/k", `v${(puts += 1)}`);
    member.submit = afterPut;
    return submit(...write);
  };
  member.submit = afterPut;
  for (const verb of ["acquire", "release"])
    expect((await ask("PUT", `/kv/k?${verb}=${ID}`)).text).toBe("true");
});

test("one of many simultaneous sessions gets the lock, also after all have lost to a put", async () => {
  const { ask, atOnce } = await withSlowCommits();
  const sessions = await Promise.all(
    Array.from({ length: writers }, () => ask("PUT", "/session/create", {})),
  );
  const holders: string[] = [];
  await atOnce(async (i) => {
    if (i < writers / 2) return ask("PUT", "/kv/k", `v${i}`);
    const { ID } = sessions[i]!.json;
    const response = await ask("PUT", `/kv/k?acquire=${ID}`);
    if (response.json === true) holders.push(ID);
    return response;
  });
  expect(holders).toEqual([(await ask("GET", "/kv/k")).json[0].Session]);
});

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

test("simultaneous puts through our own API share commits, and keep the key's flags and lock", async () => {
  const { ask, atOnce, url } = await withSlowCommits();
  const { ID } = (await ask("PUT", "/session/create", {})).json;
  await ask("PUT", `/kv/k?flags=7&acquire=${ID}`);
  const headers = { "Content-Type": "application/json" };
  const put = (i: number) =>
    fetch(`${url}/v1/keys/consul/value?key=k`, {
      method: "PUT",
      headers,
      body: JSON.stringify({ value: `v${i}` }),
    });
  expect(await atOnce(put)).toEqual(inFewCommits);
  expect((await ask("GET", "/kv/k")).json).toMatchObject([{ Flags: 7, Session: ID, LockIndex: 1 }]);
});
