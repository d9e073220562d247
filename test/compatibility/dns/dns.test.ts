import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../support/machine/free-ports.ts";
import { needs } from "../../support/needs.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { build, comeAndGo, startServers } from "../clients.ts";

test("Node's resolver", async (context) => {
  const command = build(context, "dns/node");
  const servers = await startServers("dns-listen", { flags: { "dns-reads": "default/services" } });
  const http = servers.cluster.members.map(({ clientUrl }) => new URL(clientUrl).host);
  const registry = `${http[1]}/${servers.addresses.join(",")}`;
  await comeAndGo(servers, { command, registry, leaseMs: 3_000 });
});

test("dig", async (context) => {
  needs(context, "dig");
  const { cluster, addresses } = await startServers("dns-listen", {
    flags: { "dns-reads": "default/services" },
  });
  const body = { host: "127.0.0.1", port: 80 };
  for (let i = 0; i < 50; i += 1)
    await cluster.request(cluster.member("n1"), "PUT", `/v1/services/web/instances/a${i}`, body);
  const [, port = ""] = addresses[1]?.split(":") ?? [];
  const dig = (...args: readonly string[]): string =>
    execFileSync("dig", ["@127.0.0.1", "-p", port, "web.service.consul", "SRV", ...args], {
      encoding: "utf8",
    });
  // The second member hears of the last instance a moment later.
  await waitFor(() => dig().includes("ANSWER: 50"), { what: "dig finds all instances" });
  expect(dig("+bufsize=8192", "+ignore")).toMatch(/flags: qr aa rd;.*ANSWER: 50,/);
  expect(dig("+bufsize=1232", "+ignore")).toMatch(/flags: qr aa tc rd;.*ADDITIONAL: 1$/m);
  expect(dig("+tcp", "+short").split("\n")).toContain("1 1 80 7f000001.addr.consul.");
});

test("HAProxy holds 60 of 60 servers for a minute", { timeout: 180_000 }, async (context) => {
  needs(context, "haproxy");
  const { cluster, addresses } = await startServers("dns-listen", {
    flags: { "dns-reads": "default/services" },
  });
  // Without `check`, HAProxy never connects to these ports.
  for (let i = 0; i < 60; i += 1) {
    const body = { host: `127.0.0.${1 + (i % 20)}`, port: 1 + i, ttlMs: 600_000 };
    await cluster.request(cluster.member("n1"), "PUT", `/v1/services/shop/instances/a${i}`, body);
  }
  const [port] = await freePorts(1);
  const folder = mkdtempSync(join(tmpdir(), "rollcall-haproxy-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(
    join(folder, "haproxy.cfg"),
    `defaults
      mode http
      timeout connect 5s
      timeout client 5s
      timeout server 5s
    resolvers rollcall
      ${addresses.map((address, i) => `nameserver n${i} ${address}`).join("\n")}
      accepted_payload_size 8192
    backend shop
      server-template shop 60 _shop._tcp.service.consul resolvers rollcall resolve-opts allow-dup-ip init-addr none
    frontend count
      bind 127.0.0.1:${port}
      http-request return status 200 content-type text/plain lf-string %[nbsrv(shop)]\n`,
  );
  const haproxy = new ShellProcess(`haproxy -db -f ${folder}/haproxy.cfg`);
  const usable = async (): Promise<number> => Number(await (await fetch(`http://127.0.0.1:${port}`)).text());
  await waitFor(async () => (await usable()) === 60, { what: "HAProxy has all servers" });
  const since = haproxy.output.length;
  for (let second = 0; second < 60; second += 1) {
    await sleep(1_000);
    expect(await usable()).toBe(60);
  }
  expect(haproxy.output.slice(since)).not.toMatch(/DOWN|maintenance/);
});
