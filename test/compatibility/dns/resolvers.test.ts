/** The resolvers that users put before a member or an agent, with the lines of the manual, and the C library. */

import { execFile } from "node:child_process";
import { Resolver } from "node:dns/promises";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { folderWith } from "../../agent/folder.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { needs, needsMounts } from "../../support/needs.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { startServers } from "../clients.ts";

const page = readFileSync(new URL("../../../src/manual/dns.md", import.meta.url), "utf8");

/** The block that begins with this comment, for the server at `port`. */
function linesFor(comment: string, port: number): string {
  const start = page.indexOf(`# ${comment}`);
  expect(start).toBeGreaterThan(0);
  return page.slice(start, page.indexOf("```", start)).replaceAll("8600", String(port));
}

const resolvers = {
  named: (own: number, to: number) => {
    const local = `directory "${folderWith()}"; pid-file none; session-keyfile none; listen-on port ${own} { 127.0.0.1; }; listen-on-v6 { none; };`;
    const conf = `${linesFor("BIND", to).replace("options {", `options { ${local}`)}controls { };`;
    return `named -g -n 1 -c ${folderWith({ conf })}/conf`;
  },
  unbound: (own: number, to: number) => {
    const local = `server:\n interface: 127.0.0.1@${own}\n username: ""\n chroot: ""\n pidfile: ""\n use-syslog: no\n`;
    return `unbound -d -c ${folderWith({ conf: local + linesFor("unbound", to) })}/conf`;
  },
  dnsmasq: (own: number, to: number) =>
    `dnsmasq -k -R -z -a 127.0.0.1 -p ${own} --pid-file -C ${folderWith({ conf: linesFor("dnsmasq", to) })}/conf`,
  coredns: (own: number, to: number) => {
    const conf = linesFor("CoreDNS", to).replace("consul {", `consul:${own} {\n bind 127.0.0.1`);
    return `coredns -conf ${folderWith({ conf })}/conf`;
  },
};

/** `large` has 1,000 instances, `mixed` one of each kind of host, and `named` only a host name. */
async function startRegistry(agentAt: (port: number) => readonly [string, number]) {
  const [dns = 0, http = 0, agentDns = 0] = await freePorts(3);
  const { cluster, addresses } = await startServers("consul-listen", {
    size: 1,
    flags: { "dns-listen": `127.0.0.1:${dns}` },
    withoutTokens: "DNS has none",
  });
  const put = (service: string, id: number, host: string, tags: readonly string[] = []) =>
    cluster.request(cluster.member("n1"), "PUT", `/v1/services/${service}/instances/i${id}`, {
      host,
      port: 80,
      tags,
      ttlMs: 600_000,
    });
  for (let i = 0; i < 1_000; i += 50)
    await Promise.all(
      Array.from({ length: 50 }, (_, j) => put("large", i + j, `127.1.${(i + j) >> 8}.${(i + j) & 255}`)),
    );
  for (const [i, host] of ["127.0.0.5", "::1", "localhost"].entries()) await put("mixed", i, host);
  await put("named", 1, "localhost", ["_sip._udp"]);
  const [host, port] = agentAt(agentDns);
  const folder = folderWith({ "dns.json": { addresses: { dns: host }, ports: { http, dns: port } } });
  const agent = new ShellProcess(
    `./scripts/rollcall agent --config-dir ${folder} --data-dir ${folderWith()} --node m1 --advertise 127.0.0.1 --server ${addresses[0]}`,
  );
  await agent.printed("node registered");
  return { cluster, ports: { member: dns, agent: port } };
}

test.for(Object.keys(resolvers) as (keyof typeof resolvers)[])(
  "%s finds large, mixed and named services at a member, and at an agent also without members",
  async (program, context) => {
    needs(context, program);
    const { cluster, ports } = await startRegistry((port) => ["127.0.0.1", port]);
    const through = async (to: number): Promise<void> => {
      const [own = 0] = await freePorts(1);
      const server = new ShellProcess(resolvers[program](own, to));
      const resolver = new Resolver();
      resolver.setServers([`127.0.0.1:${own}`]);
      const isUp = () => resolver.resolve4("named.service.consul").then(Boolean, () => false);
      await waitFor(isUp, { what: `${program} answers` });
      // The addresses come first, because a CNAME in the cache would hide the SRV records.
      expect(await resolver.resolve4("named.service.consul")).toEqual(["127.0.0.1"]);
      for (const name of ["named", "_sip._udp.named"])
        expect(await resolver.resolveSrv(`${name}.service.consul`)).toMatchObject([{ name: "localhost" }]);
      expect((await resolver.resolve4("mixed.service.consul")).sort()).toEqual(["127.0.0.1", "127.0.0.5"]);
      expect(await resolver.resolve6("mixed.service.consul")).toEqual(["::1"]);
      expect((await resolver.resolve4("large.service.consul")).length).toBeGreaterThanOrEqual(100);
      expect((await resolver.resolveSrv("large.service.consul")).length).toBeGreaterThanOrEqual(100);
      await expect(resolver.resolve4("other.service.consul")).rejects.toThrow("ENOTFOUND");
      server.signal("SIGTERM");
    };
    await through(ports.member);
    await through(ports.agent);
    await cluster.member("n1").kill();
    await through(ports.agent);
  },
);

test("glibc finds large and mixed services at an agent, also without members", async (context) => {
  needs(context, "getent", "unshare");
  needsMounts(context);
  const { cluster } = await startRegistry(() => ["127.0.53.1", 53]);
  const folder = folderWith({ "resolv.conf": "nameserver 127.0.53.1\n" });
  const addressesOf = async (service: string): Promise<readonly string[]> => {
    const script = `mount --bind ${folder}/resolv.conf /etc/resolv.conf && getent -A ahosts ${service}.service.consul`;
    const { stdout } = await promisify(execFile)("unshare", ["--mount", "sh", "-c", script]);
    return stdout.match(/^\S+(?= +STREAM)/gm)!.sort();
  };
  for (const isOutage of [false, true]) {
    if (isOutage) await cluster.member("n1").kill();
    expect(await addressesOf("large")).toHaveLength(1_000);
    expect(await addressesOf("mixed")).toEqual(["127.0.0.1", "127.0.0.5", "::1"]);
  }
});
