/** What an operator sees of a hold, and can do about it. */

import { hash } from "node:crypto";
import { expect, test } from "vitest";
import type { AccessRight, AccessToken } from "../../../src/base/lib/access-token.ts";
import type { Trouble } from "../../../src/state/registry/commands.ts";
import type { Cluster } from "../../../src/api/types.ts";
import { rollcall } from "../../cli/commands.ts";
import { servedMember } from "../../cli/served-member.ts";

function aToken(name: string, rights: readonly AccessRight[], servicePrefix: string | null): AccessToken {
  return { name, sha256: hash("sha256", name, "buffer"), rights, namespace: null, servicePrefix };
}

const tokens = [
  aToken("operator", ["read", "write", "operate"], null),
  aToken("team", ["read", "write"], "pay"),
];

/** One instance is 2 s overdue. */
async function held(trouble: Trouble = { cause: "outage", member: null }) {
  const { url, member } = await servedMember({ tokens });
  const as = (token: string, ...args: string[]) => rollcall(...args, "--server", url, "--token", token);
  await fetch(`${url}/v1/services/web/instances/a`, {
    method: "PUT",
    headers: { authorization: "Bearer operator", "content-type": "application/json" },
    body: JSON.stringify({ host: "127.0.0.1", port: 80, ttlMs: 10_000 }),
  });
  member.advance(9_000);
  const now = member.clusterNow();
  member.commit({ kind: "noteTrouble", ...trouble, span: { since: now, lastAt: now, namespace: null } });
  member.advance(3_000);
  return { url, member, as };
}

const sentence =
  "Expiry is held, because the cluster was down or had no leader. The trouble began 12s ago. It keeps 1 overdue instance for another 27s.";

test("every reader learns why expiry is held, and until when", async () => {
  const { as } = await held();
  expect(await as("team", "holds")).toMatchObject({ status: 0, printed: `${sentence}\n` });
});

test.each(["end", "off"])(
  "holds %s lets overdue instances expire, and is only for operators",
  async (change) => {
    const { as, member } = await held();
    expect((await as("team", "holds", change)).noted).toContain("operate");
    expect((await as("operator", "holds")).printed).toContain("Expiry is held");
    const { printed } = await as("operator", "holds", change, "-o", "json");
    expect(JSON.parse(printed)).toEqual({ mode: change === "off" ? "off" : "on", holds: [] });
    member.advance(100);
    expect(member.registry.instanceCount).toBe(0);
    expect((await as("operator", "audit")).printed).toContain("holds.change");
    expect((await as("operator", "holds", "on")).printed).toBe("Holds are on. Nothing is held now.\n");
  },
);

async function read(url: string, token: string): Promise<string> {
  return (await fetch(url, { headers: { authorization: `Bearer ${token}` } })).text();
}

test("doctor and the metrics report a hold, and that holds are off", async () => {
  const { as, url, member } = await held();
  expect(await as("operator", "doctor")).toMatchObject({
    status: 1,
    printed: expect.stringContaining(`1. ${sentence} Affected namespaces: default.`),
  });
  expect(await read(`${url}/metrics`, "team")).toMatch(
    /rollcall_expiry_held_seconds\{cause="outage".*\} 27\n/,
  );
  await as("operator", "holds", "off");
  member.advance(100);
  expect((await as("operator", "doctor")).printed).toContain("Holds are off");
  expect(await read(`${url}/metrics`, "team")).toMatch(
    /rollcall_expiry_held_seconds\{cause="outage".*\} 0\n/,
  );
});

test.for([
  [{ cause: "outage", member: null }, "expiry_held\n"],
  [{ cause: "member", member: "n1" }, "service_not_up\nexpiry_held\n"],
] as const)(
  "only trouble of the whole fleet replaces the problems of services: %j",
  async ([trouble, codes]) => {
    const { as, url } = await held(trouble);
    await fetch(`${url}/v1/services/pay/instances/b`, {
      method: "PUT",
      headers: { authorization: "Bearer team", "content-type": "application/json" },
      body: JSON.stringify({ host: "127.0.0.1", port: 81, status: "down" }),
    });
    expect((await as("operator", "doctor", "-o", "name")).printed).toBe(codes);
    expect((await as("operator", "doctor")).printed).toContain("pay");
  },
);

test("a service whose last connection broke is empty, and not stopped on purpose", async () => {
  const { as, member } = await held();
  await as("operator", "holds", "end");
  member.commit({
    kind: "deregister",
    namespace: "default",
    service: "web",
    id: "a",
    incarnation: null,
    isDisconnect: true,
  });
  expect((await as("operator", "doctor")).printed).toContain(
    "web has no instance left: the last one, a, lost its connection",
  );
});

test("only a token that may read the cluster learns who sends most requests", async () => {
  const { url } = await held();
  const requests = async (token: string) =>
    (JSON.parse(await read(`${url}/v1/cluster`, token)) as Cluster).requests;
  for (let i = 0; i < 8; i += 1) expect(await requests("team")).toBeUndefined();
  expect(await requests("operator")).toMatchObject({
    token: { name: "team", percent: 80 },
    address: { name: "127.0.0.1", percent: 100 },
  });
});
