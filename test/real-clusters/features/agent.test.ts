// `rollcall agent` in front of real members with TLS and tokens.

import { hash } from "node:crypto";
import { Resolver } from "node:dns/promises";
import { chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { folderWith } from "../../agent/folder.ts";
import { certificatesFor } from "../../support/machine/certificates.ts";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { rollcall } from "../../support/machine/command.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { runPage } from "../../support/manual/manual-page.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";

const reader = "the-secret-of-the-reader";

async function start(size: number) {
  const cluster = await TestCluster.prepare({ size });
  const certificates = certificatesFor("n1");
  const flags = cluster.useTokens();
  const { tokens } = JSON.parse(readFileSync(flags["auth-tokens-file"]!, "utf8")) as { tokens: object[] };
  tokens.push({ name: "reader", sha256: hash("sha256", reader), rights: ["read"] });
  writeFileSync(flags["auth-tokens-file"]!, JSON.stringify({ tokens }));
  const [http, dns, ...ports] = await freePorts(2 + size);
  const tls = {
    "tls-cert-file": certificates.file("n1.crt"),
    "tls-key-file": certificates.file("n1.key"),
    "tls-mode": "both",
  };
  for (const [i, member] of cluster.members.entries())
    member.start({ ...flags, ...tls, "consul-listen": `127.0.0.1:${ports[i]}` });
  await cluster.ready();

  const folder = join(cluster.folder, "consul.d");
  mkdirSync(folder);
  const write = (name: string, text: string): void => writeFileSync(join(folder, name), text);
  const settings = {
    node_name: "m1",
    advertise_addr: "127.0.0.7",
    data_dir: join(cluster.folder, "agent"),
    ca_file: certificates.file("ca.crt"),
    verify_outgoing: true,
    ports: { http, dns },
  };
  write("agent.json", JSON.stringify({ ...settings, acl: { tokens: { agent: cluster.token } } }));
  write("dns.hcl", `acl { tokens { dns = "${reader}" } }`);
  write("web.hcl", 'service { name = "web", port = 80 }');
  const urls = ports.map((port) => `https://127.0.0.1:${port}`);
  const run = (more = "") =>
    new ShellProcess(`./scripts/rollcall agent --config-dir ${folder} --server ${urls.join()} ${more}`);
  const ask = (path: string, init: RequestInit = {}) =>
    fetch(`http://127.0.0.1:${http}/v1/${path}`, { headers: { "X-Consul-Token": cluster.token! }, ...init });
  const resolver = new Resolver({ timeout: 10_000, tries: 1 });
  resolver.setServers([`127.0.0.1:${dns}`]);
  const lookUp = (service: string) => resolver.resolve4(`${service}.service.consul`);
  return { cluster, folder, urls, write, run, ask, lookUp };
}

test("no read fails when the agent's member freezes or is killed, and DNS outlasts the whole cluster", async () => {
  const { cluster, urls, run, ask, lookUp } = await start(3);
  const agent = run();
  await agent.printed("node registered");
  await ask("kv/color", { method: "PUT", body: "blue" });
  for (const loss of ["pause", "kill"] as const) {
    const index = (await ask("kv/color")).headers.get("X-Consul-Index");
    const blocked = ask(`kv/color?raw&index=${index}`);
    await lookUp("web");
    const [, url] = [...agent.output.matchAll(/"url":"(.*?)"/g)].at(-1)!;
    const member = cluster.members[urls.indexOf(url!)]!;
    await member[loss]();
    const [read, addresses] = await Promise.all([ask("health/service/web?passing"), lookUp("web")]);
    expect(await read.json()).toMatchObject([{ Node: { Node: "m1" } }]);
    expect(addresses).toEqual(["127.0.0.7"]);
    expect((await ask("kv/color", { method: "PUT", body: loss })).status).toBe(200);
    expect((await blocked).status).toBe(200);
    if (loss === "pause") member.resume();
    await cluster.ready();
  }

  await Promise.all(cluster.running.map((member) => member.kill()));
  expect(await lookUp("web")).toEqual(["127.0.0.7"]);
  expect(await (await ask("kv/color")).text()).toContain("No member responds");
  expect((await ask("agent/service/register", { method: "PUT", body: '{"Name": "late"}' })).status).toBe(200);
  for (const member of cluster.members) member.start();
  await waitFor(() => lookUp("late"), { what: "the members have the late registration" });
}, 180_000);

test("the agent names the leader and the other members while they respond, and itself always", async () => {
  const { cluster, run, ask } = await start(1);
  await run().printed("node registered");
  const described = async () => {
    const [self, members] = await Promise.all(
      ["self", "members"].map(async (path) => (await ask(`agent/${path}`)).json()),
    );
    return { self, members };
  };
  const selfWith = (consul: object) => ({ Config: { NodeName: "m1" }, Stats: { consul } });
  const own = { Name: "m1", Addr: "127.0.0.7" };
  expect(await described()).toMatchObject({
    self: selfWith({ leader_addr: expect.stringContaining("127.0.0.1:"), known_servers: "1" }),
    members: [own, { Name: "127.0.0.1" }],
  });
  await cluster.members[0]!.kill();
  expect(await described()).toMatchObject({ self: selfWith({ leader_addr: "" }), members: [own] });
});

test("the agent lends no rights, reloads at SIGHUP, and ends at SIGTERM", async () => {
  const { folder, write, run, ask, lookUp } = await start(1);
  const agent = run();
  await agent.printed("node registered");
  for (const path of ["kv/a", "agent/service/deregister/web", "agent/reload"])
    expect((await ask(path, { method: "PUT", headers: {} })).status, path).toBe(403);
  const leaving = await ask("rollcall/leave/m1", { method: "PUT", headers: {} });
  expect([leaving.status, await leaving.text()]).toEqual([400, expect.stringContaining("must have the key")]);
  const asReader = { headers: { "X-Consul-Token": reader } };
  expect(await (await ask("agent/services", asReader)).json()).toMatchObject({ web: { Datacenter: "dc1" } });
  expect((await ask("agent/service/deregister/web", { method: "PUT", ...asReader })).status).toBe(403);
  const asWrong = { headers: { "X-Consul-Token": "wrong" } };
  expect((await ask("agent/services", asWrong)).status).toBe(403);
  await waitFor(async () => (await ask("kv/a", asWrong)).status === 429, { what: "too many wrong tokens" });
  expect((await ask("agent/services", asWrong)).status, "this 429 is no outage").toBe(403);
  await run().printed("another process uses this port");

  write("db.hcl", 'service {\n  name = "db"\n  prot = 1\n}');
  agent.signal("SIGHUP");
  await agent.printed("db.hcl:3");
  expect(await rollcall(["agent", "validate", folder])).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("db.hcl:3"),
  });
  write("db.hcl", 'service { name = "db" }');
  agent.signal("SIGHUP");
  await waitFor(() => lookUp("db"), { what: "the new service is in DNS" });

  write("dns.hcl", "");
  expect((await ask("agent/reload", { method: "PUT" })).status).toBe(200);
  await expect(lookUp("db")).rejects.toThrow("EREFUSED");
  agent.signal("SIGTERM");
  expect(await agent.ended()).toBe(0);
  expect(agent.output).not.toContain("the-secret");
});

test("consul leave stops the agent, if the token may operate the cluster", async () => {
  const { run, ask } = await start(1);
  const agent = run();
  await agent.printed("node registered");
  expect((await ask("agent/leave", { method: "PUT", headers: { "X-Consul-Token": reader } })).status).toBe(
    403,
  );
  expect((await ask("agent/leave", { method: "PUT" })).status).toBe(200);
  expect(await agent.ended()).toBe(0);
});

test("the agent refuses a member from another CA, a member without TLS, and an unknown address template", async () => {
  const { folder, urls, write, run } = await start(1);
  await run(`--ca-file ${certificatesFor("n1").file("ca.crt")}`).printed("no member responds");
  await run(`--server ${urls[0]!.replace("https", "http")}`).printed("The files ask for TLS");
  write("template.hcl", 'advertise_addr = "{{ GetPublicIP }}"');
  expect((await rollcall(["agent", "validate", folder])).stderr).toContain(
    "Give the address with --advertise",
  );
  expect((await rollcall(["agent", "validate", folder, "--advertise", "127.0.0.7"])).status).toBe(0);
});

test("the agent tells systemd that it is ready, without waiting for a member", async () => {
  const [http, server] = await freePorts(2);
  const folder = folderWith({ "systemd-notify": '#!/bin/sh\necho "$NOTIFY_SOCKET $*" > "$0.sent"\n' });
  chmodSync(`${folder}/systemd-notify`, 0o755);
  const flags = `--advertise 127.0.0.1 --http-port ${http} --dns-port -1 --server 127.0.0.1:${server}`;
  const environment = `NOTIFY_SOCKET=${folder}/socket PATH="${folder}:$PATH"`;
  await new ShellProcess(`env ${environment} ./scripts/rollcall agent ${flags}`).printed("agent started");
  const sent = `${folder}/systemd-notify.sent`;
  await waitFor(() => existsSync(sent) && readFileSync(sent, "utf8").endsWith("\n"), {
    what: "systemd is told",
  });
  expect(readFileSync(sent, "utf8")).toBe(`${folder}/socket --ready\n`);
});

test.for(["-config-dir=a", "-node=a", "-syslog"])("Consul's flag %s is refused by its name", async (flag) => {
  expect(await rollcall(["agent", "validate", flag])).toMatchObject({
    status: 2,
    stderr: expect.stringContaining(`${flag.split("=")[0]} has one dash`),
  });
});

test("the commands of the agent's page work", async () => {
  expect(await runPage("agent.md")).toBeDefined();
});
