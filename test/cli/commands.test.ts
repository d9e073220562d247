import { createHash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { storeEndpoints } from "../../src/protocols/native/endpoints.ts";
import { permanentMark } from "../../src/base/lib/reserved.ts";
import { forEnvoy } from "../../src/cli/envoy.ts";
import { commandNames } from "../../src/cli/program.ts";
import type { AccessToken } from "../../src/base/lib/access-token.ts";
import { flagOf, optionNames } from "../../src/base/config/options.ts";
import { readConfig } from "../../src/base/config/read-config.ts";
import { serve } from "../protocols/native/harness.ts";
import { rollcall } from "./commands.ts";
import { fakeApi, type FakeAnswer } from "./fake-api.ts";
import { servedMember } from "./served-member.ts";

const address = ["--host", "10.0.0.1", "--port", "80"];

test("it says its version", async () => {
  expect((await rollcall("--version")).printed).toMatch(/^\d+\.\d+\.\d+\n$/);
});

test("every command has help, as COMMAND --help and as help COMMAND", async () => {
  for (const name of commandNames) {
    const help = await rollcall("help", name);
    expect(help).toMatchObject({ status: 0, noted: "" });
    expect(help.printed).toContain(`Usage: rollcall ${name}`);
    expect(await rollcall(name, "--help")).toEqual(help);
  }
  expect((await rollcall("help")).printed).toContain("When something is wrong:");
});

test("status says who leads, and how each member is", async () => {
  const { url } = await servedMember();
  const { printed } = await rollcall("status", "-s", url);
  expect(printed).toBe(
    `1 voter, n1 leads in term 3, revision 0; a single voter, so no fault tolerance.\nMEMBER\tROLE\tSTATE\tENTRIES BEHIND\tCLIENT URL\tVERSION\nn1\tleader\tok\t0\t${url}\t0.0.0-test\n`,
  );
});

test("services and instances are a line each, below their headings", async () => {
  const { url } = await servedMember();
  await rollcall("register", "web", "a1", ...address, "--tag", "eu", "--tag", "blue", "-s", url);
  const service = "web\t1\t1\t0\t0\t0\t0\tno\t\n";
  expect((await rollcall("services", "-s", url)).printed).toBe(
    `SERVICE\tINSTANCES\tUP\tSTARTING\tDRAINING\tDOWN\tSUSPECT\tPROTECTED\tREMARK\n${service}`,
  );
  expect((await rollcall("services", "--no-headings", "-s", url)).printed).toBe(service);
  expect((await rollcall("instances", "web", "-s", url)).printed).toBe(
    "INSTANCE\tADDRESS\tSTATUS\tWEIGHT\tVERSION\tZONE\tTAGS\tREMARK\tPROTOCOL\na1\t10.0.0.1:80\tup\t1\t\t\teu,blue\t\tnative\n",
  );
});

test("without a service, instances lists those of all services, by names that can be pasted back", async () => {
  const { url } = await servedMember();
  await rollcall("register", "web", "a1", ...address, "-s", url);
  await rollcall("register", "db", "a/1", ...address, "--tag", "eu", "-s", url);
  await rollcall("register", "db", "b1", ...address, "-n", "team", "-s", url);
  expect((await rollcall("instances", "-o", "name", "-s", url)).printed).toBe("db/a%2F1\nweb/a1\n");
  expect((await rollcall("instances", "--tag", "eu", "-o", "name", "-s", url)).printed).toBe("db/a%2F1\n");
  expect((await rollcall("instances", "-A", "--no-headings", "-s", url)).printed).toMatch(
    /^db\/a%2F1\t10\.0\.0\.1:80\tup\t1\t\t\teu\t\tdefault\tnative\n.*\ndb\/b1\t.*\tteam\tnative\n$/,
  );
});

test("explain says when the program itself has reported that it is down", async () => {
  const { url } = await servedMember();
  const body = JSON.stringify({ host: "10.0.0.1", port: 80, status: "down" });
  const headers = { "content-type": "application/json" };
  await fetch(`${url}/v1/services/web/instances/a1`, { method: "PUT", headers, body });
  expect((await rollcall("explain", "web", "-s", url)).printed).toContain("its client has set this status");
});

test("-o name prints what was changed, or what it happened to, once and without a sentence", async () => {
  const { url } = await servedMember();
  const named = async (...args: readonly string[]): Promise<string> =>
    (await rollcall(...args, "-o", "name", "-s", url)).printed;
  expect(await named("register", "web/a1", ...address)).toBe("web/a1\n");
  expect(await named("drain", "--host", "10.0.0.1", "--yes")).toBe("web/a1\n");
  expect(await named("history")).toBe("web/a1\n");
  expect(await named("doctor")).toBe("service_not_up\n");
});

test("a token that is limited to some services sees those, and what is wrong with them", async () => {
  const token = (name: string, limits: Partial<AccessToken>): AccessToken => ({
    name,
    sha256: createHash("sha256").update(name).digest(),
    rights: ["read", "write"],
    namespace: null,
    servicePrefix: null,
    ...limits,
  });
  const tokens = [
    token("admin", {}),
    token("team", { namespace: "team" }),
    token("pay", { servicePrefix: "pay-" }),
  ];
  const { url, member } = await servedMember({ tokens });
  for (const service of ["pay-eu", "web"])
    for (const namespace of ["default", "team"])
      await rollcall("register", `${service}/a1`, ...address, "-n", namespace, "--token", "admin", "-s", url);
  member.advance(60_000);
  const asked = async (name: string, ...args: readonly string[]): Promise<string> =>
    (await rollcall(...args, "--token", name, "-s", url)).printed;
  expect(await asked("team", "doctor")).toContain("Looked at 1 member and 2 services.");
  await asked("admin", "register", "old/a1", ...address);
  await asked("admin", "deregister", "old/a1");
  expect(await asked("admin", "doctor")).toContain("5 services in 2 namespaces (1 stopped).");
  expect(await asked("team", "services", "-A", "-o", "name")).toBe("pay-eu\nweb\n");
  expect(await asked("pay", "doctor")).toContain("1. pay-eu has no instance left");
  expect(await asked("pay", "services", "-o", "name")).toBe("pay-eu\n");
  expect(await asked("pay", "history", "-o", "name")).toBe("pay-eu/a1\n");
});

test("services --unhealthy lists only those that doctor complains about", async () => {
  const { url, member } = await servedMember();
  await rollcall("register", "web", "a1", ...address, "--ttl", "1h", "-s", url);
  await rollcall("register", "pay", "a1", ...address, "-s", url);
  member.advance(60_000);
  expect((await rollcall("services", "--unhealthy", "-o", "name", "-s", url)).printed).toBe("pay\n");
});

test("an address of IPv6 can be pasted", async () => {
  const { url } = await servedMember();
  await rollcall("register", "web", "a1", "--host", "::1", "--port", "80", "-s", url);
  expect((await rollcall("instances", "web", "-s", url)).printed).toContain("\t[::1]:80\t");
});

test("register sends what was given, and nothing that was not", async () => {
  const { url, asked } = await fakeApi(() => ({
    status: 201,
    body: { revision: 4, created: true, instance: { ttlMs: 5_000 } },
  }));
  const flags = ["--ttl", "5s", "--tag", "eu", "--tag", "blue", "--meta", "k=v=w", "--meta", "empty="];
  const { printed, noted } = await rollcall("register", "web", "a1", ...address, ...flags, "-s", url);
  const body =
    '{"host":"10.0.0.1","port":80,"tags":["eu","blue"],"metadata":{"k":"v=w","empty":""},"ttlMs":5000}';
  expect(asked).toEqual([`PUT /v1/services/web/instances/a1 ${body}`]);
  expect({ printed, noted }).toEqual({ printed: "web/a1 registered (revision 4).\n", noted: "" });
});

test("who registers without a time is told when the instance is gone, and how to keep it", async () => {
  const { url } = await servedMember();
  const { printed, noted } = await rollcall("register", "web", ...address, "-s", url);
  expect(printed).toContain("web/10.0.0.1:80 registered");
  expect(noted).toMatch(/expires in 30s.*--keep/);
});

test("a permanent instance is marked, so that the members renew it", async () => {
  const { url, member } = await servedMember();
  const { noted } = await rollcall(
    "register",
    "db",
    "main",
    ...address,
    "--permanent",
    "--meta",
    "a=b",
    "-s",
    url,
  );
  expect(noted).toBe("");
  const instance = member.registry.instance({ namespace: "default", service: "db", id: "main" });
  expect(instance?.declared.metadata).toEqual([["a", "b"], permanentMark]);
  expect((await rollcall("instances", "db", "-o", "wide", "-s", url)).printed).toContain("\tpermanent\t");
  expect((await rollcall("deregister", "db", "main", "-s", url)).noted).toBe("");
});

test("a file of instances is registered, and each refusal is told", async () => {
  const { url } = await servedMember();
  const folder = mkdtempSync(join(tmpdir(), "rollcall-register-test-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "instances.json");
  const instance = { service: "web", host: "h", port: 1 };
  writeFileSync(
    file,
    JSON.stringify([
      { ...instance, id: "a1" },
      { ...instance, id: "a2" },
    ]),
  );
  expect((await rollcall("register", "-f", file, "-s", url)).printed).toBe("2 of 2 instances registered.\n");
  writeFileSync(
    file,
    JSON.stringify([
      { ...instance, id: "a1" },
      { ...instance, id: "a1", namespace: "default" },
    ]),
  );
  expect(await rollcall("register", "-f", file, "-s", url)).toMatchObject({
    status: 0,
    printed: "1 of 2 instances registered.\n",
    noted: expect.stringContaining("instance 2 replaced instance 1, because both are web/a1") as string,
  });
  writeFileSync(file, JSON.stringify({ ...instance, id: "a1", ttlMs: "600000" }));
  expect((await rollcall("register", "-f", file, "-s", url)).noted).toContain("without quotes");
  writeFileSync(file, JSON.stringify({ ...instance, id: "a1", hots: "h" }));
  const { status, noted } = await rollcall("register", "-f", file, "-s", url);
  expect(status).toBe(8);
  expect(noted).toContain("hots");
  writeFileSync(file, "{");
  expect((await rollcall("register", "-f", file, "-s", url)).noted).toContain(`${file} cannot be read`);
});

test("an unknown service is told, with the one that was probably meant", async () => {
  const { url } = await servedMember();
  await rollcall("register", "payments", "a1", ...address, "-s", url);
  for (const command of ["instances", "history", "explain"]) {
    const { status, noted } = await rollcall(command, "paymets", "-s", url);
    expect(status).toBe(3);
    expect(noted).toBe(
      "rollcall: There is no service paymets in namespace default. Did you mean payments?\n",
    );
  }
});

test("renew gives an instance its whole TTL again, and fails for one that is gone or has no lease", async () => {
  const { url } = await servedMember();
  await rollcall("register", "web", "a1", ...address, "--ttl", "10m", "-s", url);
  await rollcall("register", "db", "main", ...address, "--check", "tcp", "-s", url);
  expect(await rollcall("renew", "web/a1", "-s", url)).toMatchObject({
    status: 0,
    printed: "web/a1 renewed for 10m.\n",
  });
  expect(await rollcall("renew", "web/a2", "-s", url)).toMatchObject({ status: 3, printed: "" });
  expect(await rollcall("renew", "db/main", "-s", url)).toMatchObject({
    status: 4,
    noted: "rollcall: db/main has no lease to renew. It stays until it is deregistered.\n",
  });
});

test("renew does not say that a permanent instance will expire", async () => {
  const { url } = await servedMember();
  await rollcall("register", "db", "main", ...address, "--permanent", "-s", url);
  expect(await rollcall("renew", "db/main", "-s", url)).toMatchObject({
    status: 0,
    printed: "db/main is permanent, and needs no renewal.\n",
  });
});

test("renew needs the right write, and not the right read", async () => {
  const tokens = (["read", "write"] as const).map((right): AccessToken => ({
    name: right,
    sha256: createHash("sha256").update(right).digest(),
    rights: [right],
    namespace: null,
    servicePrefix: null,
  }));
  const { url } = await servedMember({ tokens });
  await rollcall("register", "web", "a1", ...address, "--ttl", "10m", "--token", "write", "-s", url);
  expect(await rollcall("renew", "web/a1", "--token", "write", "-s", url)).toMatchObject({
    status: 0,
    printed: "web/a1 renewed for 10m.\n",
  });
  expect(await rollcall("renew", "web/a1", "--token", "read", "-s", url)).toMatchObject({ status: 7 });
});

test("who deregisters a living instance is told that it comes back, and what to do instead", async () => {
  const { url } = await servedMember();
  await rollcall("register", "web", "a1", ...address, "-s", url);
  const { printed, noted } = await rollcall("deregister", "web", "a1", "-s", url);
  expect(printed).toBe("web/a1 deregistered (revision 2).\n");
  expect(noted).toContain("registers again within 10s");
  expect(noted).toContain("rollcall override web/a1 --status down");
  const gone = await rollcall("deregister", "web", "a1", "-s", url);
  expect(gone).toMatchObject({
    status: 3,
    noted: "rollcall: web has no instance a1 now. Why: ./scripts/rollcall explain web/a1\n",
  });
});

test("explain tells of instances that are filtered, overridden or gone", async () => {
  const { url, member } = await servedMember();
  for (const id of ["a1", "a2", "a3"])
    await rollcall("register", "web", id, ...address, "--ttl", "1h", "-s", url);
  await rollcall("register", "web", "a4", ...address, "-s", url);
  member.advance(60_000);
  await rollcall("override", "web", "a2", "--status", "down", "--reason", "bad disk", "-s", url);
  await rollcall("override", "web", "a3", "--weight", "0", "--reason", "canary", "-s", url);
  const lines = (await rollcall("explain", "web", "--no-headings", "-s", url)).printed.split("\n");
  expect(lines[0]).toBe("a1\tyes\t");
  expect(lines[1]).toMatch(/^a2\tno\tdown \(an operator's override: bad disk\)/);
  expect(lines[2]).toBe(
    "a3\tyes\toverridden by an operator: canary (weight was 1); its weight is 0, so Consul clients see it as critical",
  );
  expect(lines[3]).toMatch(/^a4\tno\texpired .* ago: not renewed for 30000 ms/);
  expect((await rollcall("explain", "web", "a4", "-s", url)).printed).toMatch(/^INSTANCE.*\na4\t.*\n$/);
  expect((await rollcall("explain", "web", "a5", "-s", url)).status).toBe(3);
});

test("undrain takes an instance back, unless an override says otherwise", async () => {
  const { url } = await servedMember();
  const on = ["web", "a1", "-s", url];
  await rollcall("register", ...on, ...address);
  expect((await rollcall("drain", ...on, "--reason", "deploy 7")).printed).toContain("web/a1 is draining");
  expect((await rollcall("history", ...on)).printed).toContain("up -> draining: deploy 7");
  expect((await rollcall("undrain", ...on)).printed).toContain("web/a1 is up");
  await rollcall("override", ...on, "--status", "down", "--reason", "bad disk");
  const refused = await rollcall("undrain", ...on);
  expect(refused.status).toBe(4);
  expect(refused.noted).toContain("rollcall override web/a1 --clear");
});

test("drain refuses an instance that an override keeps up, because clients would go on calling it", async () => {
  const { url } = await servedMember();
  const on = ["web", "a1", "-s", url];
  await rollcall("register", ...on, ...address);
  await rollcall("override", ...on, "--status", "up", "--reason", "its health check is wrong");
  const refused = await rollcall("drain", ...on);
  expect(refused).toMatchObject({ status: 4, printed: "" });
  expect(refused.noted).toContain("web/a1 stays up, because of an operator's override");
});

test("an argument too many is an error, so that nobody believes two instances were drained", async () => {
  const { url } = await servedMember();
  for (const id of ["a1", "a2"]) await rollcall("register", "web", id, ...address, "-s", url);
  const { status, noted } = await rollcall("drain", "web", "a1", "a2", "-s", url);
  expect(status).toBe(2);
  expect(noted).toContain("too many arguments for 'drain'. Expected 2 arguments but got 3: web, a1, a2.");
  expect((await rollcall("instances", "web", "-o", "name", "-s", url)).printed).toBe("a1\na2\n");
});

test("drain of what is not registered says where to look", async () => {
  const { url } = await servedMember();
  await rollcall("register", "web", "a1", ...address, "-s", url);
  const { status, noted } = await rollcall("drain", "web", "a2", "-s", url);
  expect(status).toBe(3);
  expect(noted).toBe("rollcall: web has no instance a2 now. Why: ./scripts/rollcall explain web/a2\n");
});

test("settings of a misspelt service change nothing, and --create sets them before the first instance", async () => {
  const { url, member } = await servedMember();
  await rollcall("register", "payments", "a1", ...address, "-s", url);
  const change = ["--hold", "1m", "-s", url];
  const refused = await rollcall("settings", "paymenst", ...change);
  expect(refused).toMatchObject({ status: 3, printed: "" });
  expect(refused.noted).toContain(
    "There is no service paymenst in namespace default. Did you mean payments?",
  );
  expect(refused.noted).toContain("add --create");
  expect(member.registry.services("default", { prefix: "", after: null, limit: 9 })).toHaveLength(1);
  expect((await rollcall("settings", "payments", ...change)).printed).toContain("--hold\t60s");
  expect((await rollcall("settings", "refunds", "--create", ...change)).status).toBe(0);
  expect((await rollcall("settings", "refunds", "-s", url)).printed).toContain("--hold\t60s");
});

test("doctor finds protected services and overridden instances, and ends with status 1", async () => {
  const { url, member } = await servedMember();
  expect(await rollcall("doctor", "-s", url)).toMatchObject({
    status: 0,
    printed: "Looked at 1 member and 0 services. All is well.\n",
  });
  for (let i = 1; i <= 6; i += 1) await rollcall("register", "pay", `a${i}`, ...address, "-s", url);
  await rollcall("override", "pay", "a6", "--weight", "0", "--reason", "canary", "-s", url);
  member.advance(31_000);
  const { status, printed } = await rollcall("doctor", "-s", url);
  expect(status).toBe(1);
  expect(printed).toContain(
    "pay has 3 held instances of 3, because too many instances of the service fell silent at once",
  );
  expect(printed).toContain("a6 of pay is up with weight 0");
  expect(printed).toMatch(/Manual: http:\S+\/#\/manual\/troubleshooting\/service_protected\n/);
});

const member = (id: string, fields: object = {}): object => ({
  id,
  role: "follower",
  voter: true,
  clientUrl: `http://${id}:7401`,
  peerUrl: `http://${id}:7501`,
  reachable: true,
  ...fields,
});
const cluster = {
  members: [member("n1"), member("n2", { role: "leader" }), member("n3", { reachable: false })],
  checks: [],
  weaknesses: [{ member: "n3", peer: null, cause: "down", detail: "n3 does not respond" }],
};
const changes: Readonly<Record<string, FakeAnswer>> = {
  "GET /v1/cluster": { body: cluster },
  "POST /v1/cluster/members": { body: cluster },
  "POST /v1/cluster/members/n3/promote": { body: cluster },
  "DELETE /v1/cluster/members/n3": { body: cluster },
};

test("drain waits for no member that is down, and fails while its consumers are not known", async () => {
  const down = member("n3", { reachable: false, lastContactMs: null, clientUrl: "http://127.0.0.1:1" });
  const { url } = await fakeApi(drainWaitingFor(down));
  const { status, printed, noted } = await rollcall("drain", "web", "a1", "-s", url);
  expect({ status, printed }).toEqual({ status: 1, printed: "" });
  expect(noted).toContain("It is not known whether consumers");
  expect(noted).toContain(
    "n3 is down (http://127.0.0.1:1: connection refused). Its subscribers are notified when",
  );
});

test("drain fails when a member cannot be reached: it may still have watchers", async () => {
  const { url } = await fakeApi(drainWaitingFor(member("n3", { reachable: false, lastContactMs: null })));
  const { status, noted } = await rollcall("drain", "web", "a1", "-s", url);
  expect(status).toBe(1);
  expect(noted).toContain("n3 could not notify all its subscribers");
});

test("drain fails when a member that runs has not told its watchers, and names it", async () => {
  const slow = await fakeApi(() => ({
    body: { member: "n3", leader: "n1", members: [], checks: [], weaknesses: [] },
  }));
  const { url } = await fakeApi(drainWaitingFor(member("n3", { clientUrl: slow.url })));
  const { status, noted } = await rollcall("drain", "web", "a1", "-s", url);
  expect(status).toBe(1);
  expect(noted).toContain("web/a1 is draining, but not all consumers know yet. n3 could not notify all");
});

function drainWaitingFor(late: object): (question: string) => FakeAnswer {
  return (question) => {
    if (question.endsWith("/drain")) return { body: { revision: 2, propagated: false, waitingFor: ["n3"] } };
    if (question === "GET /v1/cluster")
      return { body: { member: "n1", leader: "n1", members: [late], checks: [], weaknesses: [] } };
    return { body: { instance: { id: "a1", status: "up" } } };
  };
}

test("a voter is not promoted again, which would be waited out as a conflict", async () => {
  const { url, writes } = await fakeApi((question) => changes[question] ?? {});
  expect((await rollcall("member", "promote", "n2", "-s", url)).printed).toBe("n2 is a voter already.\n");
  expect(writes).toEqual([]);
});

test("replace removes the old incarnation when the new one is there, adds that, and promotes it when the cluster is willing", async () => {
  const { url, writes } = await fakeApi((question, times) => {
    const isEarly = question.startsWith("POST") && times < 2;
    return isEarly ? { status: 409, body: { detail: "not yet" } } : (changes[question] ?? {});
  });
  const started = await fakeApi((_question, times) => {
    expect(writes).toEqual([]);
    return { status: 503, body: `[-]start ${times < 1 ? "the member is starting" : "this folder is new"}\n` };
  });
  const { status } = await rollcall("member", "replace", "n3", "--client-url", started.url, "-s", url);
  expect(status).toBe(0);
  expect(started.asked).toEqual(["GET /readyz", "GET /readyz"]);
  const add = `POST /v1/cluster/members {"id":"n3","peerUrl":"http://n3:7501","clientUrl":"${started.url}"}`;
  const promote = "POST /v1/cluster/members/n3/promote";
  expect(writes).toEqual(["DELETE /v1/cluster/members/n3", add, add, add, promote, promote, promote]);
});

test("replace changes nothing if the member that was started has its data", async () => {
  const { url, writes } = await fakeApi((question) => changes[question] ?? {});
  const old = await fakeApi(() => ({ status: 503, body: "[+]running ok\n[-]leader no leader is known\n" }));
  const { status, noted } = await rollcall("member", "replace", "n3", "--client-url", old.url, "-s", url);
  expect(status).toBe(4);
  expect(noted).toContain(`The member at ${old.url} has data, so it does not need to be replaced`);
  expect(writes).toEqual([]);
});

test("replace only promotes a member that an earlier attempt has added", async () => {
  const added = { members: [member("n1"), member("n3", { voter: false })] };
  const { url, writes } = await fakeApi(() => ({ body: added }));
  expect((await rollcall("member", "replace", "n3", "-s", url)).status).toBe(0);
  expect(writes).toEqual(["POST /v1/cluster/members/n3/promote"]);
});

test("replace takes a member for lost before the leader notices, if a new one waits in its place", async () => {
  const { url, writes } = await fakeApi((question) => changes[question] ?? { body: cluster });
  const started = await fakeApi(() => ({ status: 503, body: "[-]start this folder is new\n" }));
  const { status } = await rollcall("member", "replace", "n1", "--client-url", started.url, "-s", url);
  expect(status).toBe(0);
  expect(writes[0]).toBe("DELETE /v1/cluster/members/n1");
});

test("replace leaves a healthy member alone, unless it is forced", async () => {
  const { url, writes } = await fakeApi((question) => changes[question] ?? {});
  const healthy = await fakeApi(() => ({ body: "[+]running ok\n[+]leader ok\n" }));
  const { status, noted } = await rollcall("member", "replace", "n1", "--client-url", healthy.url, "-s", url);
  expect(status).toBe(4);
  expect(noted).toContain("n1 is reachable and votes");
  expect(writes).toEqual([]);
});

test("check and wait say what is missing", async () => {
  const { url } = await fakeApi(() => ({ status: 503, body: "[-]leader no leader is known" }));
  const checked = await rollcall("check", "ready", "-s", url);
  expect(checked.status).toBe(1);
  expect(checked.noted).toContain("[-]leader no leader is known");
  const waited = await rollcall("wait", "ready", "--for", "150ms", "-s", url);
  expect(waited.status).toBe(5);
  expect(waited.noted).toContain("Not ready after 150ms.");
});

test.each([
  [400, { outcome: "not_applied" }, 8],
  [401, {}, 7],
  [404, { outcome: "none" }, 3],
  [409, {}, 4],
  [412, {}, 4],
  [413, {}, 8],
  [500, { outcome: "unknown" }, 6],
  [500, {}, 6],
  [507, { outcome: "not_applied" }, 1],
])("an answer with status %d and %j ends with exit status %d", async (answered, problem, exitStatus) => {
  const { url } = await fakeApi(() => ({ status: answered, body: { detail: "this is why", ...problem } }));
  const { status, noted } = await rollcall("undrain", "web", "a1", "-s", url);
  expect(status).toBe(exitStatus);
  expect(noted).toContain("this is why");
});

test("every field that is wrong is told once", async () => {
  const { url } = await servedMember();
  const flags = ["--host", "a b", "--port", "70000", "-s", url];
  const { status, noted } = await rollcall("register", "web", "a1", ...flags);
  expect(status).toBe(8);
  expect(noted.match(/--port/g)).toHaveLength(1);
  expect(noted.match(/--host/g)).toHaveLength(1);
});

test.each([
  [["statsu"], /Did you mean status\?/],
  [["--sever", "x", "status"], /there is no option --sever. Did you mean --server\?/],
  [["wait"], /'ready\|leader\|can-stop\|up'\nIts arguments and options: \.\/scripts\/rollcall help wait/],
  [["heartbeat"], /Did you mean renew, register --keep, or run\?/],
  [["discover", "web"], /Did you mean instances SERVICE\?/],
  [["uncordon"], /Did you mean undrain\?/],
  [["constructor"], /there is no command constructor; \.\/scripts\/rollcall --help/],
  [["member", "remvoe"], /Did you mean remove\?/],
  [["serve", "--electoin-ms", "5"], /Did you mean --election-ms\?/],
  [["register", "web", "a1", "--host", "h"], /--port/],
  [["wait", "sunshine"], /Allowed choices are ready, leader/],
  [["status", "-o", "yaml"], /Allowed choices are table, wide, json, name/],
  [["status", "--timeout", "soon"], /--timeout.* must be a time such as/],
  [["status", "-s", "ftp://host"], /ftp:\/\/host is not a URL such as/],
  [["register", "web", "a1", ...address, "--port", "http"], /--port.* must be a whole number/],
  [["register", "web", "a1", ...address, "--ttl", "1 week"], /--ttl.* must be a time such as/],
  [["register", "web", "a1", ...address, "--weight", "-1"], /--weight.* must be a whole number/],
  [["register", "web", "a1", ...address, "--meta", "colour"], /--meta.* must be KEY=VALUE/],
  [["override", "web", "a1"], /give --status, --weight or --tag, or --clear/],
  [["override", "web", "a1", "--weight", "0"], /--reason is missing/],
  [["recover", "some-folder", "--i-accept-data-loss"], /with --config, or give --data/],
  [["restore", "file", "--data", ""], /--data is empty/],
  [["run", "--service", "web", "--port", "1", ""], /the name of the program is empty/],
  [["restore", "file", "--data", "d", "--id", "n1", "--peer-url", "n1:7501"], /must be http:\/\/HOST:PORT/],
])("%j is wrong usage", async (args, words) => {
  const { status, noted } = await rollcall(...args);
  expect(status).toBe(2);
  expect(noted).toMatch(words);
});

test("nobody is led by a slip of the pen to a command that makes a new cluster", async () => {
  for (const slip of ["restor", "recove", "store"]) {
    const { status, noted } = await rollcall(slip);
    expect(status).toBe(2);
    expect(noted).not.toMatch(/restore|recover/);
  }
});

test("a member starts where variables of the command line are set", async () => {
  const help = (await rollcall("--help")).printed.replaceAll(/\s+/g, " ");
  const variables = [...help.matchAll(/env: (ROLLCALL_\w+)/g)].map(([, name = ""]) => name);
  expect(variables).toContain("ROLLCALL_NAMESPACE");
  const env = Object.fromEntries(variables.map((name) => [name, "x"]));
  expect(() => readConfig({ flags: { id: "n1" }, env, file: null })).not.toThrow();
});

test("an empty variable is none, as compose files write one without a value", async () => {
  const { url } = await servedMember();
  for (const name of ["SERVER", "NAMESPACE", "OUTPUT", "TIMEOUT", "TOKEN", "CA_FILE", "CONFIG", "JOIN"])
    vi.stubEnv(`ROLLCALL_${name}`, "");
  expect(await rollcall("services", "-s", url)).toMatchObject({ status: 0 });
  // What `serve` reads.
  expect(() => readConfig({ flags: { id: "n1" }, env: process.env, file: null })).not.toThrow();
});

test("a token may end in a line break, and one that cannot be sent is refused without showing it", async () => {
  const sha256 = createHash("sha256").update("from-a-file").digest();
  const token = { name: "ci", sha256, rights: ["read"], namespace: null, servicePrefix: null } as const;
  const { url } = await serve({ tokens: [token] });
  expect((await rollcall("services", "-s", url, "--token", "from-a-file\r\n")).status).toBe(0);
  const refused = await rollcall("services", "-s", url, "--token", "from a file");
  expect(refused).toMatchObject({
    status: 2,
    noted: expect.stringMatching(/^rollcall: the token must be one/),
  });
  expect(refused.noted).not.toContain("from a file");
});

test("serve has a flag for every option, in groups", async () => {
  const { printed } = await rollcall("serve", "--help");
  for (const name of optionNames) expect(printed).toContain(` --${flagOf(name)} <`);
  expect(printed).toMatch(/The cluster:\n +--members <ID=URL,...>/);
});

test("inspect of what is not there, or is neither a folder nor a backup, is told", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-inspect-test-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "file");
  writeFileSync(file, "");
  for (const path of [join(folder, "nothing"), join(file, "below")])
    expect(await rollcall("inspect", path)).toMatchObject({
      status: 3,
      noted: `rollcall: There is no ${path}.\n`,
    });
  const noBackup = await rollcall("inspect", file);
  expect(noBackup.status).toBe(1);
  expect(noBackup.noted).toContain(`${file} is not a backup, or it is damaged`);
  rmSync(file);
  expect((await rollcall("inspect", folder)).printed).toContain(
    "empty; a member that starts here is a new one",
  );
});

test("a damaged backup is not written to standard output", async () => {
  const { url } = await fakeApi(() => ({ body: "half a backup" }));
  expect(await rollcall("backup", "-", "-s", url)).toEqual({
    status: 1,
    printed: "",
    noted: expect.stringContaining("is not a backup, or it is damaged"),
  });
});

test("a backup to where no file can be made is refused in a sentence", async () => {
  const { url } = await fakeApi(() => ({ body: "what a member sends" }));
  const file = join(tmpdir(), "rollcall-no-such-folder", "registry.backup");
  const { status, noted } = await rollcall("--server", url, "backup", file);
  expect(status).toBe(1);
  expect(noted).toMatch(/^rollcall: the backup cannot be written: ENOENT.*\.\n$/);
});

test.each([
  [["st"], "status\n"],
  [["instances", ""], "web\n"],
  [["explain", "web", ""], "a1\n"],
  [["drain", "web/"], "web/a1\n"],
  [["member", "promote", ""], "n1\n"],
  [["-n", ""], "default\n"],
  [["status", "--outp"], "--output\n"],
  [["services", "-o", "j"], "json\n"],
  [["override", "web", "a1", "--status", "d"], "draining\ndown\n"],
])("the shell completes %j", async (words, found) => {
  const { url } = await servedMember();
  await rollcall("register", "web", "a1", ...address, "-s", url);
  expect((await rollcall("complete", "-s", url, "--", ...words)).printed).toBe(found);
});

test("an instance can be named as messages write it", async () => {
  const { url } = await servedMember();
  const on = ["web/a1", "-s", url];
  expect((await rollcall("register", ...on, ...address)).printed).toContain("web/a1 registered");
  expect((await rollcall("drain", ...on)).printed).toContain("web/a1 is draining");
  expect((await rollcall("undrain", ...on)).printed).toContain("web/a1 is up");
  expect((await rollcall("override", ...on, "--weight", "0", "--reason", "canary")).status).toBe(0);
  expect((await rollcall("explain", ...on)).printed).toContain("a1\t");
  expect((await rollcall("history", ...on)).printed).toContain("\toverride\ta1\tcanary\t");
  expect((await rollcall("deregister", ...on)).printed).toContain("web/a1 deregistered");
  const { status, noted } = await rollcall("drain", "web", "-s", url);
  expect(status).toBe(2);
  expect(noted).toContain("the id is missing: web/ID");
});

test("an override ends after the time of --for", async () => {
  const { url, member, register, get } = await serve();
  await register("a1", { ttlMs: 600_000 });
  await rollcall("override", "web/a1", "--weight", "7", "--reason", "canary", "--for", "1m", "-s", url);
  member.advance(59_000);
  expect((await get("/v1/services/web/instances")).json.instances).toMatchObject([{ weight: 7 }]);
  member.advance(2_000);
  expect((await get("/v1/services/web/instances")).json.instances).toMatchObject([{ weight: 1 }]);
});

test("keys delete --prefix leaves a key that has changed since it was listed, and names it", async () => {
  const keys = [
    { key: "a1", revision: 4 },
    { key: "a2", revision: 5 },
  ];
  const { url } = await fakeApi((question) => {
    if (question.startsWith("GET")) return { body: { keys } };
    return question.startsWith("POST") || question.endsWith("key=a2&ifRevision=5")
      ? { status: 412, body: { detail: "It has revision 6." } }
      : { body: { revision: 7 } };
  });
  expect(await rollcall("keys", "delete", "etcd", "a", "--prefix", "--yes", "-s", url)).toEqual({
    status: 4,
    printed: "1 of 2 keys deleted.\n",
    noted: expect.stringMatching(/a2: .*It has revision 6/),
  });
});

test.for(["consul", "zookeeper"])(
  "keys delete --prefix removes many keys of %s with few writes",
  async (store) => {
    const { url, member } = await servedMember({ gateways: storeEndpoints });
    const root = store === "zookeeper" ? "/a" : "a";
    const names = [root, `${root}/b`, ...Array.from({ length: 300 }, (_, i) => `${root}/b/${i}`)];
    for (const part of [names.slice(0, 200), names.slice(200)]) {
      const body = JSON.stringify({ keys: part.map((key) => ({ key, valueBase64: "" })) });
      expect((await fetch(`${url}/v1/keys/${store}/import`, { method: "POST", body })).status).toBe(200);
    }
    const { revision } = member.registry;
    const { printed } = await rollcall("keys", "delete", store, root, "--prefix", "--yes", "-s", url);
    expect(printed).toBe("302 of 302 keys deleted.\n");
    expect(member.registry.revision - revision).toBeLessThanOrEqual(4);
    expect(await (await fetch(`${url}/v1/keys/${store}?prefix=${root}`)).json()).toEqual({ keys: [] });
  },
);

test("watch asks for the changes after the revision of --after", async () => {
  // The refusal ends the command.
  const { url, asked } = await fakeApi(() => ({
    status: 400,
    body: { code: "invalid_argument", retryable: false },
  }));
  await rollcall("watch", "web", "--prefix", "pay", "--after", "7", "-s", url);
  expect(asked).toContain("GET /v1/watch?service=web&prefix=pay&afterRevision=7");
});

test("services that were stopped are hidden, and those whose last instance expired are not", async () => {
  const { url, member } = await servedMember();
  for (const name of ["web/a1", "batch/b1", "pay/c1"])
    await rollcall("register", name, ...address, "--ttl", "1h", "-s", url);
  await rollcall("deregister", "batch/b1", "-s", url);
  await rollcall("register", "pay/c1", ...address, "--ttl", "1s", "-s", url);
  member.advance(5_000);
  const listed = async (...flags: readonly string[]): Promise<string> =>
    (await rollcall("services", "-o", "name", ...flags, "-s", url)).printed.replaceAll("\n", " ");
  expect((await rollcall("services", "-s", url)).printed).toMatch(
    /^pay\t0\t.*\tno instance left: c1 expired/m,
  );
  expect(await listed()).toBe("pay web ");
  expect(await listed("--all")).toBe("batch pay web ");

  const asked = await rollcall("forget", "--all-empty", "-s", url);
  expect(asked.status).toBe(2);
  expect(asked.noted).toContain("2 services will be forgotten:");
  expect((await rollcall("forget", "--all-empty", "--yes", "-s", url)).printed).toBe(
    "2 of 2 services forgotten.\n",
  );
  expect(await listed("--all")).toBe("web ");
  const refused = await rollcall("forget", "web", "-s", url);
  expect(refused).toMatchObject({ status: 4, printed: "0 of 1 service forgotten.\n" });
  expect(refused.noted).toContain("the service web has 1 instance; it can be removed when that is gone");
  expect((await rollcall("forget", "-s", url)).status).toBe(2);
});

test("split shares the calls among versions, and says what each gets now", async () => {
  const { url } = await servedMember();
  for (const [id, version] of [
    ["a1", "v1"],
    ["a2", "v1"],
    ["b1", "v2"],
    ["c1", "v3"],
  ] as const)
    await rollcall("register", "pay", id, ...address, "--release", version, "-s", url);
  const split = async (...args: readonly string[]): Promise<string> =>
    (await rollcall("split", "pay", ...args, "--no-headings", "-s", url)).printed;
  expect(await split()).toBe("v1\t\t2\t50%\nv2\t\t1\t25%\nv3\t\t1\t25%\n");
  expect(await split("v2=5")).toBe("v1\t\t2\t63.3%\nv2\t5%\t1\t5%\nv3\t\t1\t31.7%\n");
  const all = "v1\t95%\t2\t95%\nv2\t5%\t1\t5%\nv3\t\t1\t0%\n";
  expect(await split("v1=95", "v2=5%")).toBe(all);
  expect(await split()).toBe(all);
  expect((await rollcall("doctor", "-s", url)).printed).toContain(
    "1 instance of pay with version v3 has no share of the calls: the traffic split v1=95 v2=5 leaves nothing for other versions.",
  );
  expect((await rollcall("explain", "pay/b1", "-s", url)).printed).toContain(
    "version v2 gets 5% of the calls from consumers that follow the traffic split",
  );
  expect((await rollcall("history", "pay", "-s", url)).printed).toContain("trafficSplit v2=5 -> v1=95 v2=5");
  expect(await split("--clear")).toBe("v1\t\t2\t50%\nv2\t\t1\t25%\nv3\t\t1\t25%\n");
});

test("split refuses versions that nobody has, and shares that do not add up", async () => {
  const { url } = await servedMember();
  await rollcall("register", "pay", "a1", ...address, "--release", "2.14.0", "-s", url);
  const refused = async (...args: readonly string[]): Promise<readonly [number, string]> => {
    const { status, noted } = await rollcall("split", "pay", ...args, "-s", url);
    return [status, noted];
  };
  expect(await refused("2.41.0=5")).toEqual([3, expect.stringContaining("Did you mean 2.14.0?")]);
  expect(await refused("2.14.0=95", "2.14.0=5")).toEqual([
    2,
    expect.stringContaining("a version has two shares"),
  ]);
  expect(await refused("2.14.0=95", "3=50")).toEqual([2, expect.stringContaining("145% together")]);
  expect(await refused("2.14.0")).toEqual([2, expect.stringContaining("such as v2=5")]);
  expect(await refused("3=0", "--create")).toEqual([0, ""]);
  await rollcall("register", "pay", "a2", ...address, "--release", "two\nlines", "-s", url);
  expect(await refused("unknown=5")).toEqual([3, expect.stringContaining("two\\nlines")]);
});

test("bootstrap writes the zone, the namespace and the token into the file", async () => {
  const args = ["bootstrap", "10.0.0.1:7443", "--zone", "z1", "-n", "prod", "--token", "secret"];
  const { node } = JSON.parse((await rollcall(...args)).printed) as { node: object };
  expect(node).toMatchObject({ locality: { zone: "z1" }, metadata: { namespace: "prod", token: "secret" } });
});

test("an Envoy with TLS accepts only the certificates of the members", () => {
  const members = ["10.0.0.1", "n2.example"].map((host) => ({ host, port: 7443 }));
  const listen = { host: "127.0.0.1", port: 8000 };
  const text = JSON.stringify(forEnvoy(members, {}, { listen, caFile: "ca.crt" }));
  expect(text).toContain('"trusted_ca":{"filename":"ca.crt"}');
  expect(text).toContain('{"san_type":"IP_ADDRESS","matcher":{"exact":"10.0.0.1"}}');
  expect(text).toContain('{"san_type":"DNS","matcher":{"exact":"n2.example"}}');
  expect(JSON.stringify(forEnvoy(members, {}, { listen, caFile: undefined }))).not.toContain("tls");
});

test("doctor says that holds are off, but does not fail for that choice", async () => {
  const { url } = await servedMember();
  await rollcall("holds", "off", "-s", url);
  const { status, printed } = await rollcall("doctor", "-s", url);
  expect(printed).toContain("Holds are off");
  expect(status).toBe(0);
});

test("an instance at 0.0.0.0 is registered, with a warning and a remark that others cannot reach it", async () => {
  const { url } = await servedMember();
  const { status, noted } = await rollcall("register", "web", "--host", "0.0.0.0", "--port", "80", "-s", url);
  expect([status, noted]).toEqual([0, expect.stringContaining("other machines cannot reach 0.0.0.0")]);
  expect((await rollcall("instances", "web", "-s", url)).printed).toContain("cannot reach it at 0.0.0.0");
});
