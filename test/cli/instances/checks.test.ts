import { expect, onTestFinished, test } from "vitest";
import { Registry } from "../../../src/client/registry.ts";
import { httpCheck, report, tcpCheck } from "../../support/values/checks.ts";
import { aKey } from "../../support/values/commands.ts";
import { rollcall } from "../commands.ts";
import { servedMember } from "../served-member.ts";

const register = ["register", "web/a1", "--host", "10.0.0.1", "--port", "80"];

test("register --check makes an instance without a lease, unless it has a TTL", async () => {
  const { url, member } = await servedMember();
  const checks = ["--check", "https:8443/ready?deep", "--check", "tcp", "--check-header", "Host=shop"];
  await rollcall(...register, ...checks, "--check-interval", "5s", "--check-skip-verify", "-s", url);
  const tls = { verify: false, serverName: null };
  expect(member.registry.instance(aKey("a1"))).toMatchObject({
    hasLease: false,
    checks: [
      {
        definition: httpCheck({
          port: 8443,
          path: "/ready?deep",
          tls,
          headers: [["Host", "shop"]],
          intervalMs: 5_000,
        }),
      },
      { definition: tcpCheck({ intervalMs: 5_000 }) },
    ],
  });
  await rollcall(...register, ...checks, "--ttl", "1m", "-s", url);
  expect(member.registry.instance(aKey("a1"))?.hasLease).toBe(true);
});

test.for([
  ["--check", "udp"],
  ["--check", "tcp/path"],
  ["--check-interval", "5s"],
])("%s %s is wrong usage", async (given) => {
  const { url, member } = await servedMember();
  expect((await rollcall(...register, ...given, "-s", url)).status).toBe(2);
  expect(member.submitted).toEqual([]);
});

test("explain, instances and history tell which check failed, since when, where and why", async () => {
  const { url, member } = await servedMember();
  await rollcall(...register, "--check", "tcp", "-s", url);
  member.commit(report("a1", "tcp", "critical", "connection refused"));
  const printed = async (...words: string[]): Promise<string> =>
    (await rollcall(...words, "-s", url)).printed;
  const failure = /check tcp: failing for .+, seen by n1: connection refused/;
  expect(await printed("explain", "web")).toMatch(new RegExp(`\\tdown; ${failure.source}`));
  expect(await printed("instances", "web", "--status", "any")).toMatch(failure);
  expect(await printed("history", "web", "--type", "check")).toContain(
    'TCP check "tcp" failed: connection refused',
  );
});

test("undrain of an instance whose check fails says that it stays down", async () => {
  const { url, member } = await servedMember();
  await rollcall(...register, "--check", "tcp", "-s", url);
  member.commit(report("a1", "tcp", "critical", "connection refused"));
  await rollcall("drain", "web/a1", "-s", url);
  const { status, printed } = await rollcall("undrain", "web/a1", "-s", url);
  expect([status, printed]).toEqual([0, expect.stringContaining("no longer drained, but down: TCP check")]);
});

test("settings sets, shows and removes the check of a service", async () => {
  const { url } = await servedMember();
  const settings = async (...words: string[]): Promise<string> =>
    (await rollcall("settings", "web", "--create", ...words, "-s", url)).printed;
  await settings("--check", "grpcs:9000/shop.Cart", "--check-failures", "3");
  expect(await settings("--hold", "1m")).toMatch(/--check\tgrpcs:9000\/shop.Cart\n[^]*--check-failures\t3/);
  expect(await settings("--clear-check")).not.toContain("--check");
});

test("a second --check of a service keeps the options of the first, and must repeat its headers", async () => {
  const { url } = await servedMember();
  const settings = (line: string) => rollcall("settings", "web", "--create", ...line.split(" "), "-s", url);
  const header = "--check-header Authorization=secret";
  await settings(`--check https/a --check-failures 3 --check-skip-verify --deregister-after 1h ${header}`);
  expect(await settings("--check https/b")).toMatchObject({
    status: 4,
    noted: expect.stringContaining("Authorization"),
  });
  const { printed } = await settings(`--check https/b --check-interval 5s ${header} -o json`);
  expect(JSON.parse(printed).settings.check).toMatchObject({
    path: "/b",
    intervalMs: 5_000,
    failuresBeforeCritical: 3,
    skipVerify: true,
    deregisterAfterMs: 3_600_000,
  });
  expect((await settings("--check tcp")).printed).toMatch(/--check-interval\t5s\n[^]*--deregister-after/);
});

test("the Node client registers checks beside its heartbeats, and keeps them when it updates", async () => {
  const { url, member } = await servedMember();
  const registry = new Registry({ servers: url, deregisterOnExit: false });
  onTestFinished(() => registry.close());
  const address = { host: "10.0.0.1", port: 80 };
  const registration = await registry.register({
    service: "web",
    id: "a1",
    ...address,
    checks: [{ kind: "tcp" }],
  });
  await registration.update({ weight: 2 });
  expect(registration.instance).toMatchObject({ status: "starting", weight: 2, checks: [{ id: "tcp" }] });
  expect(member.registry.instance(aKey("a1"))?.hasLease).toBe(true);
});
