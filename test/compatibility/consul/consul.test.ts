import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../support/machine/free-ports.ts";
import { needs } from "../../support/needs.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { build, comeAndGo, startAs, startServers, tokensFor } from "../clients.ts";

const headers = { "X-Consul-Token": "provider" };

test("hashicorp/consul/api 2.0.0, with an HTTP check that the cluster runs", async (context) => {
  const command = build(context, "consul/go");
  const servers = await startServers("consul-listen");
  await comeAndGo(servers, { command, registry: servers.balancer, leaseMs: 8_000 });
});

test("the next leader goes on with the checks", async () => {
  const { cluster, balancer } = await startServers("consul-listen");
  const program = createServer((_request, response) => response.end());
  await new Promise<void>((resolve) => program.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void program.close());
  const { port } = program.address() as AddressInfo;
  const check = { HTTP: `http://127.0.0.1:${port}`, Interval: "1s", Timeout: "1s" };
  const register = (Name: string, Check: object): Promise<unknown> =>
    fetch(`http://${balancer}/v1/agent/service/register`, {
      method: "PUT",
      headers,
      body: JSON.stringify({ Name, Check }),
    });
  const isPassing = async (name: string): Promise<boolean> => {
    const response = await fetch(`http://${balancer}/v1/health/service/${name}?passing`, { headers });
    return ((await response.json()) as unknown[]).length > 0;
  };
  await register("echo-checked", check);
  await waitFor(() => isPassing("echo-checked"), { what: "the first check passes" });
  await cluster.member(await cluster.leader()).kill();
  // Its lease is longer than that of the checked service.
  await register("echo-silent", { TTL: "10s", Status: "passing" });
  await waitFor(async () => !(await isPassing("echo-silent")), { what: "the lease ends" });
  expect(await isPassing("echo-checked")).toBe(true);
});

test("npm consul 2.0.1, with a check by TTL", async (context) => {
  const command = build(context, "consul/node");
  const servers = await startServers("consul-listen");
  await comeAndGo(servers, { command, registry: servers.balancer, leaseMs: 5_000 });
});

test("Spring Cloud 2026.0.0, whose check asks the actuator", async (context) => {
  const command = build(context, "consul/spring");
  const { balancer } = await startServers("consul-listen");
  await startAs("provider", `${command} provide one ${balancer}`).printed("Started Main");
  const listed = await fetch(`http://${balancer}/v1/catalog/service/echo`, { headers });
  const [{ ServicePort }] = (await listed.json()) as [{ readonly ServicePort: number }];
  const actuator = `http://127.0.0.1:${ServicePort}/actuator/health`;
  await waitFor(async () => (await fetch(`${actuator}/readiness`)).ok, { what: "Spring is ready" });
  const health = await fetch(actuator);
  expect(health.status, await health.text()).toBe(200);
});

test("Spring Cloud 2026.0.0 as provider and consumer", async (context) => {
  const command = build(context, "consul/spring");
  const servers = await startServers("consul-listen");
  await comeAndGo(servers, { command, registry: servers.balancer, leaseMs: 8_000 });
});

test("Spring Cloud 2026.0.0 gets each change of its configuration within 3 s", async (context) => {
  const command = build(context, "consul/spring-config");
  const { addresses, balancer } = await startServers("consul-listen", {
    tokens: tokensFor("keys:config/shop"),
  });
  const publish = (greeting: string): Promise<unknown> =>
    fetch(`http://${addresses[1]}/v1/kv/config/shop/data`, {
      method: "PUT",
      headers,
      body: `greeting: ${greeting}`,
    });
  await publish("hello");
  const program = startAs("consumer", `${command} ${balancer}`);
  await program.printed("greeting is hello");
  for (const greeting of ["one", "two", "three", "four"]) {
    await publish(greeting);
    const publishedAt = performance.now();
    await program.printed(`greeting is ${greeting}`);
    expect(performance.now() - publishedAt).toBeLessThan(3_000);
  }
});

test("py-consul 1.9.0, with a check that is registered apart", async (context) => {
  const command = build(context, "consul/python");
  const servers = await startServers("consul-listen");
  await comeAndGo(servers, { command, registry: servers.balancer, leaseMs: 5_000 });
});

test("libkv 0.5.1, on which rpcx's plugin for Consul stands", async (context) => {
  const command = build(context, "consul/libkv");
  const servers = await startServers("consul-listen", {
    tokens: tokensFor("keys:rpcx/Echo", "services:Echo"),
  });
  await comeAndGo(servers, { command, registry: servers.balancer, leaseMs: 6_000 });
});

test("a lock of hashicorp/consul/api, whose holder keeps it when a member is killed", async (context) => {
  const command = build(context, "consul/lock");
  const { cluster, balancer } = await startServers("consul-listen", { tokens: tokensFor("keys:leader") });
  const one = startAs("provider", `${command} one ${balancer}`);
  await one.printed("one has the lock");
  const two = startAs("provider", `${command} two ${balancer}`);
  await cluster.member("n1").kill();
  await sessionEnds(balancer);
  expect(one.output + two.output).not.toContain("two has");
  one.signal("SIGKILL");
  await two.printed("two has the lock");
  expect(one.output).not.toContain("lost");
});

test("Prometheus with consul_sd_configs", async (context) => {
  needs(context, "prometheus");
  const { cluster, balancer } = await startServers("consul-listen");
  const [port] = await freePorts(1);
  const config = join(cluster.folder, "prometheus.yml");
  writeFileSync(
    config,
    JSON.stringify({
      scrape_configs: [
        {
          job_name: "found",
          consul_sd_configs: [{ server: balancer, token: "consumer", refresh_interval: "1s" }],
          relabel_configs: [
            { source_labels: ["__meta_consul_service_id"], target_label: "id" },
            // The servers are a service too.
            { source_labels: ["__meta_consul_service"], regex: "consul", action: "drop" },
          ],
        },
      ],
    }),
  );
  const listen = `--web.listen-address=127.0.0.1:${port}`;
  const data = join(cluster.folder, "prometheus");
  const server = new ShellProcess(`prometheus --config.file=${config} --storage.tsdb.path=${data} ${listen}`);
  // Debian builds it without them.
  const isWithout = (): boolean => server.output.includes("field consul_sd_configs not found");
  await waitFor(() => isWithout() || server.output.includes("ready to receive web requests"), {
    what: "Prometheus starts",
  });
  if (isWithout()) needs(context, "prometheus with consul_sd_configs");
  const prometheus = `http://127.0.0.1:${port}`;
  const finds = (ids: string): Promise<true> =>
    waitFor(async () => (await targets(prometheus)) === ids, {
      what: `Prometheus finds ${ids}`,
    });

  const register = (id: string): Promise<unknown> =>
    cluster.request(cluster.member("n2"), "PUT", `/v1/services/web/instances/${id}`, {
      host: "127.0.0.1",
      port: 9,
    });
  await register("one");
  await finds("web:one");
  await cluster.member("n1").kill();
  await register("two");
  await finds("web:one web:two");
  expect(await targets(prometheus)).toBe("web:one web:two");
});

/** Waits for as long as a session like that of the lock lasts without a renewal. */
async function sessionEnds(registry: string): Promise<void> {
  const sessions = `http://${registry}/v1/session`;
  const created = await fetch(`${sessions}/create`, {
    method: "PUT",
    headers,
    body: JSON.stringify({ TTL: "2s" }),
  });
  const { ID } = (await created.json()) as { readonly ID: string };
  const hasEnded = async (): Promise<boolean> =>
    (await (await fetch(`${sessions}/info/${ID}`, { headers })).text()) === "[]";
  await waitFor(hasEnded, { what: "the session ends" });
}

async function targets(url: string): Promise<string> {
  const response = await fetch(`${url}/api/v1/targets`).catch(() => null);
  if (response?.ok !== true) return "";
  const { data } = (await response.json()) as {
    readonly data: { readonly activeTargets: readonly { readonly labels: { readonly id: string } }[] };
  };
  return data.activeTargets
    .map(({ labels }) => labels.id)
    .sort()
    .join(" ");
}
