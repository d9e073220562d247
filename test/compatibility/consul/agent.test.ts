/** Consul's agent and ours get the same folder and the same events. After each, consumers must see the same. */

import { execFile } from "node:child_process";
import { Resolver } from "node:dns/promises";
import { rmSync } from "node:fs";
import { promisify } from "node:util";
import { expect, test, vi } from "vitest";
import { folderWith, writeFiles } from "../../agent/folder.ts";
import { CheckTargets } from "../../support/targets/check-targets.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { needs } from "../../support/needs.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { startConsul, startRollcall } from "./side-by-side.ts";

type Json = Record<string, unknown>;
type Entry = { Node: { Meta: Json }; Service: { ID: string }; Checks: Json[] };

const get = async <Body = Record<string, Json>>(url: string): Promise<Body> =>
  (await (await fetch(url)).json()) as Body;
const pick = (from: Json, names: string): Json =>
  Object.fromEntries(names.split(" ").map((name) => [name, from[name]]));

function serviceOf(service: Json): Json {
  // Go writes null for an empty map.
  return {
    ...pick(service, "ID Service Tags Address Port Weights EnableTagOverride"),
    Meta: service["Meta"] ?? {},
  };
}

/** Our probes use their own words, and Consul 1.7 gives a check of the node no type. */
function checksOf(checks: readonly Json[]): Json {
  const shown = (check: Json): Json => ({
    ...pick(check, "Node Name Status Notes ServiceID ServiceName"),
    ...(check["ServiceID"] !== "" && pick(check, "Type")),
    ...(!["http", "tcp"].includes(check["Type"] as string) &&
      check["CheckID"] !== "serfHealth" &&
      pick(check, "Output")),
  });
  return Object.fromEntries(checks.map((check) => [check["CheckID"], shown(check)]));
}

/** An agent, and a server at which consumers on other machines ask. */
async function sideOf(server: string, command: string, folder: string) {
  const [http, dns, serf_lan] = await freePorts(3);
  const own = folderWith({ "own.json": { data_dir: folderWith(), ports: { http, dns, serf_lan } } });
  const start = () => new ShellProcess(`${command} --config-dir ${folder} --config-dir ${own}`);
  let agent = start();
  const local = `http://127.0.0.1:${http}`;
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${dns}`]);
  const names = ["web", "db", "cache", "app"];
  const health = async (query: string): Promise<Entry[]> =>
    (
      await Promise.all(names.map((name) => get<Entry[]>(`${server}/v1/health/service/${name}${query}`)))
    ).flat();
  return {
    start: () => (agent = start()),
    signal: (signal: NodeJS.Signals) => agent.signal(signal),
    ended: () => agent.ended(),
    /** Whether Consul's own command succeeds. */
    consul: (...args: string[]) =>
      promisify(execFile)("consul", args, { env: { ...process.env, CONSUL_HTTP_ADDR: local } }).then(
        () => true,
        () => false,
      ),
    put: async (path: string, body = {}) =>
      (await fetch(`${local}/v1/${path}`, { method: "PUT", body: JSON.stringify(body) })).ok,
    fromOutside: async () => ({
      passing: (await health("?passing")).map(({ Service }) => Service.ID).join(" "),
      sessions: (await get<Json[]>(`${server}/v1/session/node/box`)).length,
      all: (await health("")).map(({ Node, Service, Checks }) => [
        pick(Node, "Node Address"),
        Node.Meta["rack"],
        serviceOf(Service),
        checksOf(Checks),
      ]),
    }),
    onMachine: async () => ({
      services: Object.fromEntries(
        Object.values(await get(`${local}/v1/agent/services`)).map((one) => [one["ID"], serviceOf(one)]),
      ),
      filtered: Object.keys(await get(`${local}/v1/agent/services?filter=blue in Tags`)),
      checks: checksOf(Object.values(await get(`${local}/v1/agent/checks`))),
      health: await Promise.all(
        names.map(async (name) => (await fetch(`${local}/v1/agent/health/service/id/${name}`)).status),
      ),
      addresses: await Promise.all(
        names.map((name) => resolver.resolve4(`${name}.service.consul`).catch(() => [])),
      ),
    }),
  };
}

test("consumers see the same behind Consul's agent and behind ours", async (context) => {
  needs(context, "consul");
  const targets = await CheckTargets.start(1);
  const scripts = folderWith({ db: "echo fine", disk: "echo free" });
  const folder = folderWith({
    "agent.hcl": `
      node_name = "box"
      bind_addr = "127.0.0.3"
      node_meta { rack = "r1" }
      enable_local_script_checks = true
      disable_update_check = true
      check_update_interval = "0s"
      check { name = "disk", args = ["sh", "${scripts}/disk"], interval = "1s" }`,
    "web.hcl": `
      services {
        name = "web" // The id too.
        "port" = 8080
        tags = ["blue",, "\${kept}",]
        meta = { team = "süd" }
        weights { passing = 5 }
        check { tcp = "localhost:${targets.ports[0]}", interval = "1s" }
        checks = [{
          http = "http://localhost:${targets.ports[0]}/health"
          interval = "1s"
          notes = <<-END
          Two
            lines
          END
        }]
      }`,
    "db.json": {
      service: {
        Name: "db",
        address: "192.0.2.7",
        port: 5432,
        check: { args: ["sh", `${scripts}/db`], interval: "1s", timeout: "3s" },
      },
      services: [{ name: "db", port: 1 }],
    },
    "empty.json": "",
  });
  const [{ "127.0.0.1": consul }, rollcall] = await Promise.all([startConsul(), startRollcall()]);
  const { Member } = await get<{ Member: { Port: number } }>(`${consul}/v1/agent/self`);
  const sides = [
    await sideOf(consul, `consul agent -retry-join 127.0.0.1:${Member.Port}`, folder),
    await sideOf(
      rollcall["127.0.0.1"],
      `./scripts/rollcall agent --server ${Object.values(rollcall).join()}`,
      folder,
    ),
  ];
  const both = <Result>(act: (side: (typeof sides)[number]) => Result) =>
    Promise.all(sides.map(async (side) => act(side)));
  const put = async (path: string, body?: object) =>
    expect(await both((side) => side.put(path, body)), path).toEqual([true, true]);
  const run = async (...args: string[]) =>
    expect(await both((side) => side.consul(...args)), args.join(" ")).toEqual([true, true]);
  const agree = (event: string, passing: string, { sessions = 0, isRunning = true } = {}) =>
    vi.waitFor(
      async () => {
        const [theirs, ours] = await both(async (side) => ({
          ...(await side.fromOutside()),
          ...(isRunning && (await side.onMachine())),
        }));
        expect(theirs, `Consul after ${event}`).toMatchObject({ passing, sessions });
        expect(ours, `Rollcall after ${event}`).toEqual(theirs);
      },
      { timeout: 60_000, interval: 250 },
    );

  await agree("the start", "web db");
  for (const script of ["echo slow; exit 1", "echo broken >&2; exit 2", "sleep 100"]) {
    writeFiles(scripts, { db: script });
    await agree(script, "web");
    writeFiles(scripts, { db: "echo fine" });
    await agree("the script's recovery", "web db");
  }
  targets.respond = () => 500;
  await agree("a failing page", "db");
  targets.respond = () => 200;
  writeFiles(scripts, { disk: "echo full; exit 2" });
  await agree("a failing check of the node", "");
  writeFiles(scripts, { disk: "echo free" });

  await put("agent/service/register", { Name: "app", Port: 9000, Check: { TTL: "1h" } });
  await agree("a registration", "web db");
  await put("agent/check/pass/service:app?note=ready");
  await agree("a heartbeat", "web db app");
  const remote = { Name: "remote", Args: ["true"], Interval: "1s" };
  expect(await both((side) => side.put("agent/check/register", remote))).toEqual([false, false]);

  writeFiles(folder, { "cache.hcl": 'service { name = "cache"' });
  rmSync(`${folder}/db.json`);
  expect(await both((side) => side.consul("reload"))).toEqual([false, false]);
  await agree("a broken reload", "web db app");
  writeFiles(folder, { "cache.hcl": 'service { name = "cache" }' });
  await run("reload");
  await agree("a reload", "web cache app");
  rmSync(`${folder}/cache.hcl`);
  await both((side) => side.signal("SIGHUP"));
  await agree("SIGHUP", "web app");

  await run("maint", "-enable", "-reason", "kernel");
  await agree("the node's maintenance", "");
  await run("maint", "-disable");
  await run("maint", "-enable", "-service", "web");
  await agree("a service's maintenance", "app");
  await both((side) => side.signal("SIGTERM"));
  await both((side) => side.ended());
  await agree("a stop", "", { isRunning: false });
  await both((side) => side.start());
  await agree("a restart", "app");
  await run("maint", "-disable", "-service", "web");

  await put("session/create");
  await agree("a new session", "web app", { sessions: 1 });
  await both((side) => side.signal("SIGKILL"));
  await agree("a kill", "", { isRunning: false });
  await both((side) => side.start());
  await agree("the return", "web app");
  await run("services", "deregister", "-id", "app");
  await agree("a deregistration", "web");
});
