/**
 * The HTTP API against a real cluster: every call, at the leader and at a follower. Every answer is checked
 * against the OpenAPI document that the members serve.
 */

import { expect, onTestFinished, test } from "vitest";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { Contract, type Asked, type Got } from "../../support/contract.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { registration, rows, type Step } from "./contract-steps.ts";

function expected({ gives }: Step): readonly unknown[] {
  return typeof gives === "number" ? [gives, undefined] : gives;
}

test("every call does what the API promises, at the leader and at a follower", async () => {
  const cluster = await TestCluster.start({ flags: steadyLeader });
  const leader = cluster.member(await cluster.ready());
  const [follower] = cluster.others(leader.id);
  if (follower === undefined) throw new Error("there are three members");
  const contract = await Contract.of(leader);
  for (const [service, member] of [
    ["at-leader", leader],
    ["at-follower", follower],
  ] as const) {
    const steps = rows(service, `http://127.0.0.1:${cluster.member("n1").settings.peerPort}`);
    for (const step of steps) {
      const got = await contract.ask(member, step);
      const what = `${step.method} ${step.path} ${step.raw?.slice(0, 40) ?? ""}`;
      expect([got.status, got.status < 400 ? undefined : got.body.code, what]).toEqual([
        ...expected(step),
        what,
      ]);
      expect(typeof got.body === "string" ? {} : got.body, what).toMatchObject(step.holds ?? {});
    }
  }
  await conditional(contract, follower);
  await streams(contract, leader);
  await transfer(contract, follower);
});

async function conditional(contract: Contract, member: MemberProcess): Promise<void> {
  const path = "/v1/services/at-leader/instances";
  const first = await contract.ask(member, { method: "GET", path });
  const etag = first.headers.get("etag") ?? "";
  expect(etag).toMatch(/^".+"$/);
  const again = await contract.ask(member, { method: "GET", path, headers: { "if-none-match": etag } });
  expect(again.status).toBe(304);
}

/** Reads the first line of both streams. */
async function streams(contract: Contract, member: MemberProcess): Promise<void> {
  const instance = "/v1/services/streamed/instances/a";
  const { body } = await contract.ask(member, { method: "PUT", path: instance, body: registration });
  const { incarnation } = (body as { instance: { incarnation: number } }).instance;
  const present = { instances: [{ service: "streamed", id: "a", incarnation }] };
  const cases: Asked[] = [
    { method: "GET", path: "/v1/watch?service=streamed", headers: { accept: "application/x-ndjson" } },
    {
      method: "POST",
      path: "/v1/presence",
      raw: `${JSON.stringify(present)}\n`,
      headers: { "content-type": "application/x-ndjson" },
    },
  ];
  for (const { method, path, raw, headers = {} } of cases) {
    const stop = new AbortController();
    const response = await fetch(new URL(path, member.clientUrl), {
      method,
      headers,
      signal: stop.signal,
      ...(raw === undefined ? {} : { body: raw }),
    });
    const reader = response.body?.getReader();
    const first = await reader?.read();
    const [line = ""] = Buffer.from(first?.value ?? [])
      .toString()
      .split("\n");
    const got: Got = {
      status: response.status,
      headers: response.headers,
      body: JSON.parse(line) as unknown,
    };
    contract.check({ method, path }, got);
    expect(["snapshot", "attached"]).toContain(got.body.type);
    stop.abort();
  }
}

async function transfer(contract: Contract, member: MemberProcess): Promise<void> {
  const { status } = await contract.ask(member, {
    method: "POST",
    path: "/v1/cluster/leader",
    body: { to: member.id },
  });
  expect(status).toBe(200);
}

test("a member that cannot answer says why: too busy, outcome unknown, no leader, too stale, not ready", async () => {
  const cluster = await TestCluster.start({ flags: { ...steadyLeader, "watches-max": "1" } });
  const leader = cluster.member(await cluster.ready());
  const contract = await Contract.of(leader);
  const path = "/v1/services/web/instances/a";
  const put = (more: Partial<Asked> = {}): Asked => ({ method: "PUT", path, body: registration, ...more });
  const codeOf = async (member: MemberProcess, asked: Asked): Promise<unknown[]> => {
    const { status, body } = await contract.ask(member, asked);
    return [status, body.code, body.outcome];
  };

  const watch = new AbortController();
  onTestFinished(() => watch.abort());
  const watching = await fetch(new URL("/v1/watch", leader.clientUrl), { signal: watch.signal });
  // Node closes a response that nothing refers to.
  watching.body?.getReader();
  expect(await codeOf(leader, { method: "GET", path: "/v1/watch" })).toEqual([503, "overloaded", "none"]);

  const writeAlone = async (): Promise<unknown[]> => {
    const alone = cluster.member(await cluster.leader());
    const others = cluster.others(alone.id);
    for (const other of others) other.pause();
    const got = await codeOf(alone, { ...put(), path: `${path}?timeoutMs=300` });
    for (const other of others) other.resume();
    await cluster.ready();
    return got;
  };
  let got = await writeAlone();
  // If the machine stalls, the leader may step down before it takes the write.
  while (got[1] === "no_leader") got = await writeAlone();
  expect(got).toEqual([504, "commit_timeout", "unknown"]);

  const [last, ...rest] = cluster.members;
  if (last === undefined) throw new Error("there are three members");
  for (const member of rest) await member.kill();
  await waitFor(async () => (await codeOf(last, { method: "GET", path: "/readyz" }))[0] === 503, {
    what: "the last member knows that it has no leader",
  });
  const started = await waitFor(
    async () => {
      const got = await contract.ask(last, { ...put(), path: `${path}?timeoutMs=200` });
      return got.body.code === "no_leader" ? got : null;
    },
    { what: "a write at the last member finds no leader" },
  );
  expect([started.status, started.body.outcome, started.headers.get("retry-after")]).toEqual([
    503,
    "not_applied",
    "1",
  ]);
  const read = (query: string): Asked => ({ method: "GET", path: `/v1/services/web/instances?${query}` });
  expect(await codeOf(last, read("consistency=linearizable&waitMs=200"))).toEqual([503, "no_leader", "none"]);
  expect(await codeOf(last, read("maxStaleMs=0"))).toEqual([503, "too_stale", "none"]);
  expect((await codeOf(last, read("")))[0]).toBe(200);

  const waiting = await TestCluster.prepare();
  const [alone] = waiting.members;
  if (alone === undefined) throw new Error("there are three members");
  alone.start();
  await waitFor(async () => (await contract.ask(alone, { method: "GET", path: "/livez" })).status === 200, {
    what: "a member without its peers answers probes",
  });
  expect(await codeOf(alone, put())).toEqual([503, "unavailable", "not_applied"]);
});
