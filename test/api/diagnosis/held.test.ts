/** What teams see of held instances, and how they release their own. */

import { hash } from "node:crypto";
import { expect, test } from "vitest";
import * as schemas from "../../../src/api/schemas.ts";
import type { Verdict } from "../../../src/api/diagnosis/verdict.ts";
import type { AccessRight, AccessToken } from "../../../src/base/lib/access-token.ts";
import { releasedMax } from "../../../src/base/lib/hold-causes.ts";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import { rollcall } from "../../cli/commands.ts";
import { servedMember } from "../../cli/served-member.ts";
import { serveConsul } from "../../protocols/consul/serve-consul.ts";

function aToken(name: string, rights: readonly AccessRight[], namespace: string | null): AccessToken {
  return { name, sha256: hash("sha256", name, "buffer"), rights, namespace, servicePrefix: null };
}

const tokens = [
  aToken("operator", ["read", "write", "operate"], null),
  aToken("reader", ["read"], null),
  aToken("staging", ["read", "write"], "staging"),
  aToken("production", ["read", "write"], "production"),
];

/** All instances of `cart` and `web` in staging are 2 s overdue. `pay` in production is alive. */
async function scaledDown(perService = 3) {
  const { url, member } = await servedMember({ tokens });
  const as = (token: string, ...args: string[]) => rollcall(...args, "--server", url, "--token", token);
  const ask = (token: string, path: string, method = "GET", body?: object) =>
    fetch(url + path, {
      method,
      headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
      body: JSON.stringify(body),
    });
  const register = (namespace: string, service: string, id: string, body: object) =>
    ask(namespace, `/v1/namespaces/${namespace}/services/${service}/instances/${id}`, "PUT", body);
  /** Only providers that have renewed count as fallen silent. */
  const start = async (namespace: string, services: readonly string[], count: number) => {
    const keys = services.flatMap((service) =>
      Array.from({ length: count }, (_, i) => [service, `i${i + 1}`] as const),
    );
    for (const [service, id] of keys)
      await register(namespace, service, id, { host: `${service}-${id}`, port: 80, ttlMs: 10_000 });
    member.advance(3_000);
    const incarnations = services.flatMap((service) =>
      member.registry.instances(namespace, service).map(({ incarnation }) => incarnation),
    );
    member.commit({ kind: "renew", incarnations });
  };
  await register("production", "pay", "p1", { host: "pay", port: 80, ttlMs: 600_000 });
  await start("staging", ["cart", "web"], perService);
  member.advance(12_000);
  const read = async (token: string, path: string): Promise<unknown> => (await ask(token, path)).json();
  return { member, as, ask, read, register, start };
}

const web = "/v1/namespaces/staging/services/web";

test("the API marks each held instance, with when it was last heard and when it leaves", async () => {
  const { read } = await scaledDown();
  const list = schemas.discovered.parse(await read("staging", `${web}/instances`));
  expect(list.protected).toBe(true);
  const { held, suspect } = list.instances[0]!;
  expect({ suspect, cause: held?.cause }).toEqual({ suspect: true, cause: "silence" });
  expect(Date.parse(held!.leavesAt) - Date.parse(held!.lastHeardAt)).toBe(300_000);
  expect(schemas.explanation.parse(await read("staging", `${web}/explain`)).instances[0]?.held).toEqual(held);
  const { services } = schemas.services.parse(await read("staging", "/v1/namespaces/staging/services"));
  expect(services[1]?.held).toMatchObject({ instances: 3, causes: ["silence"] });
});

test.for([
  [["instances", "web"], /i1.*held \(silence\): last heard \w+ ago, leaves /],
  [["instances", "web/i1"], /held \(silence\): last heard \w+ ago, leaves /],
  [["services"], /web.*3 held \(silence\): last heard \w+ ago, the last leaves /],
  [["explain", "web"], /i1.*held \(silence\).*because many providers stopped renewing together/],
  [["history", "web"], /suspect.*i1.*held \(silence\): it leaves in \d+ s .*last heard 1\ds earlier/],
] as const)("the command %j marks held instances", async ([args, mark]) => {
  const { as } = await scaledDown();
  expect((await as("staging", ...args, "-n", "staging")).printed).toMatch(mark);
});

test("only the silent check of a held instance says that it is held, and a release makes it fail", async () => {
  const { url, member, put } = await serveConsul();
  const Checks = ["10s", "1h"].map((TTL) => ({ CheckID: TTL, TTL, Status: "passing" }));
  await put("/agent/service/register", { Name: "web", ID: "a", Address: "127.0.0.1", Port: 80, Checks });
  member.advance(9_000);
  const now = member.clusterNow();
  const span = { since: now, lastAt: now, namespace: null };
  member.commit({ kind: "noteTrouble", cause: "outage", member: null, span });
  member.advance(3_000);
  const checks = async () => {
    const { instance } = schemas.singleInstance.parse(
      await (await fetch(`${url}/v1/services/web/instances/a`)).json(),
    );
    return instance.checks?.map(({ id, status, held }) => `${id} ${status}${held ? " held" : ""}`);
  };
  expect(await checks()).toEqual(["10s passing held", "1h passing"]);
  expect((await rollcall("holds", "release", "web", "--server", url)).status).toBe(0);
  expect(await checks()).toEqual(["10s critical", "1h passing"]);
});

test("a team releases the held instances of its own service, and no others", async () => {
  const { as, member } = await scaledDown();
  const release = (token: string, ...args: string[]) =>
    as(token, "holds", "release", ...args, "-n", "staging");
  for (const token of ["production", "reader"]) expect((await release(token, "web", "i1")).status).toBe(7);
  expect(await release("staging", "web/i1")).toMatchObject({
    status: 0,
    printed: "Released 1 held instance of web.\n",
    noted: "",
  });
  expect(JSON.parse((await release("staging", "web", "-o", "json")).printed)).toEqual({
    released: ["i2", "i3"],
  });
  expect(await release("staging", "web")).toMatchObject({
    status: 0,
    printed: "web has no held instance.\n",
  });
  expect(member.registry.instances("staging", "cart")).toHaveLength(3);
});

test("a release leaves an instance that was heard again, and says so", async () => {
  const { as, ask, member } = await scaledDown();
  await ask("staging", `${web}/instances/i1/renew`, "POST");
  const release = (...args: string[]) => as("staging", "holds", "release", ...args, "-n", "staging");
  expect(await release("web", "i1", "i2")).toMatchObject({
    status: 4,
    printed: "Released 1 held instance of web.\n",
    noted: expect.stringContaining("web/i1 is not held."),
  });
  expect(member.registry.instances("staging", "web").map(({ id }) => id)).toEqual(["i1", "i3"]);
  expect((await release("web", "i9")).status).toBe(3);
  expect((await release("wbe")).status).toBe(3);
});

test("a release of more instances than fit into one entry takes several requests (long)", async () => {
  expect(releasedMax).toBeLessThanOrEqual(registryLimits.expiriesPerEntry);
  const { as, member } = await scaledDown(releasedMax + 1);
  for (let i = 0; i < 3; i += 1) member.advance(100);
  expect((await as("staging", "holds", "release", "web", "-n", "staging")).status).toBe(0);
  expect(member.registry.instances("staging", "web")).toEqual([]);
});

test("a hold names its namespace only to a token that may see it", async () => {
  const { as, ask } = await scaledDown();
  expect((await as("staging", "holds")).printed).toContain("Expiry is held in the namespace staging");
  expect((await as("production", "holds")).printed).toBe(
    "Expiry is held for 6 instances in namespaces that the token may not see.\n",
  );
  for (const path of ["/v1/holds", "/v1/cluster", "/metrics"]) {
    expect(await (await ask("production", path)).text()).not.toContain("staging");
    expect(await (await ask("reader", path)).text()).toContain("staging");
  }
  expect((await as("production", "doctor")).status).toBe(0);
});

test("a hold in staging neither hides nor explains a problem in production", async () => {
  const { as, register } = await scaledDown();
  await register("production", "pay", "p1", { host: "pay", port: 80, ttlMs: 600_000, status: "down" });
  const { problems } = JSON.parse((await as("operator", "doctor", "-o", "json")).printed) as {
    problems: Verdict[];
  };
  expect(problems).toMatchObject([
    { code: "service_not_up", namespace: "production" },
    { code: "expiry_held", namespace: "staging", problem: expect.stringContaining("2 services: cart, web.") },
  ]);
  expect(problems[1]?.advice).toMatch(
    /holds release SERVICE -n staging\. If they still run, .* may be .* balancer/,
  );
});

test("each held namespace is a problem of its own, and the API has one entry for the cause", async () => {
  const { as, read, start, member } = await scaledDown();
  await start("production", ["api", "db"], 3);
  member.advance(12_000);
  const { problems } = JSON.parse((await as("operator", "doctor", "-o", "json")).printed) as {
    problems: Verdict[];
  };
  expect(problems.map(({ code, namespace }) => `${code} ${namespace}`)).toEqual([
    "expiry_held production",
    "expiry_held staging",
  ]);
  expect(schemas.holds.parse(await read("reader", "/v1/holds")).holds).toMatchObject([
    { cause: "silence", instances: 12 },
  ]);
});

test("the metrics name the held namespace, and do not count its services as mass expiry", async () => {
  const { ask } = await scaledDown();
  const metrics = await (await ask("reader", "/metrics")).text();
  expect(metrics).toMatch(/rollcall_namespace_held_seconds\{namespace="staging",cause="silence".*\} 288\n/);
  expect(metrics).toMatch(/rollcall_expiry_held_seconds\{cause="silence",member="\w+"\} 288\n/);
  expect(metrics).toMatch(/rollcall_problems\{code="service_protected".*\} 0\n/);
});

test("a fault right after `holds end` shows as a hold again", async () => {
  const { as, start, member } = await scaledDown();
  await start("production", ["api", "db"], 3);
  expect((await as("operator", "holds", "end")).printed).toContain("Nothing is held now");
  member.advance(12_000);
  expect((await as("operator", "holds")).printed).toMatch(/^Expiry is held in the namespace production.*\n$/);
});
