/** A traffic split with real consumers, and with real programs that write a listed instance back. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test, type TestContext } from "vitest";
import { Registry } from "../../src/client/registry.ts";
import type { TestCluster } from "../support/clusters/cluster.ts";
import { freePorts } from "../support/machine/free-ports.ts";
import { startProvider } from "../support/targets/http-provider.ts";
import { needs } from "../support/needs.ts";
import { ShellProcess } from "../support/machine/shell-process.ts";
import { waitFor } from "../support/time/wait-for.ts";
import { build, startAs, startServers, type Servers } from "./clients.ts";
import { provide } from "./xds/provider.ts";

/** An even spread gives v2 20 %. */
const fleet = ["v1", "v1", "v1", "v1", "v2"];
const callsCounted = 10_000;

/** Returns what the command has printed. */
async function rollcall(command: string): Promise<string> {
  const program = new ShellProcess(`./scripts/rollcall ${command}`);
  expect(await program.ended(), program.output).toBe(0);
  return program.output;
}

function splitEcho({ members }: TestCluster, shares = "v2=5"): Promise<string> {
  return rollcall(`--token admin --server ${members[0]!.clientUrl} split echo ${shares}`);
}

/** Makes one call after the other until the test ends. The providers count those that arrive. */
function keepCalling(call: () => Promise<Response>): void {
  const ended = new AbortController();
  const loop = async (): Promise<void> => {
    while (!ended.signal.aborted)
      await call()
        .then((response) => response.text())
        .catch(() => sleep(100));
  };
  const running = loop();
  onTestFinished(() => (ended.abort(), running));
}

/** Registers a provider for each version. Returns a list that gets the version of each call that arrives. */
async function startFleet(
  cluster: TestCluster,
  versions: readonly string[],
  zone?: string,
  start: typeof provide | typeof startProvider = startProvider,
): Promise<readonly string[]> {
  const called: string[] = [];
  for (const version of versions) {
    const { port } = await start(version, () => (called.push(version), 200));
    const instance = { host: "127.0.0.1", port, version, zone, ttlMs: 600_000 };
    await cluster.request(cluster.member("n1"), "PUT", `/v1/services/echo/instances/a${port}`, instance);
  }
  return called;
}

async function nextCallsToV2(called: readonly string[]): Promise<number> {
  const from = called.length;
  await waitFor(() => called.length >= from + callsCounted, { what: "all calls", withinMs: 300_000 });
  return called.slice(from, from + callsCounted).filter((version) => version === "v2").length;
}

interface Consumer {
  readonly name: string;
  readonly protocol: "nacos" | "dns" | "xds" | "native";
  /** How long it may keep the list from before the split. */
  readonly cacheMs?: number;
  readonly ignoresWeights?: true;
  /** Starts to call `echo` without a pause. */
  readonly start: (context: TestContext, servers: Servers) => unknown;
}

function spring(variables: string): Pick<Consumer, "protocol" | "cacheMs" | "start"> {
  return {
    protocol: "nacos",
    cacheMs: 35_000,
    start: (context, { addresses }) =>
      startAs(
        "consumer",
        `PAUSE_MS=0 ${variables} ${build(context, "nacos/spring")} call shop echo ${addresses.join(",")}`,
      ),
  };
}

const consumers: readonly Consumer[] = [
  {
    name: "Spring Cloud Alibaba 2025.1.0.0 with its weighted balancer",
    ...spring("SPRING_CLOUD_LOADBALANCER_NACOS_ENABLED=true"),
  },
  { name: "Spring Cloud Alibaba 2025.1.0.0 with the default balancer", ...spring(""), ignoresWeights: true },
  {
    name: "Nacos' client for Go 2.3.6",
    protocol: "nacos",
    start: (context, { addresses }) =>
      startAs("consumer", `${build(context, "nacos/go")} balance ${addresses.join(",")}`),
  },
  {
    name: "HAProxy on SRV records",
    protocol: "dns",
    start: async (context, { cluster, addresses }) => {
      needs(context, "haproxy");
      const [port] = await freePorts(1);
      const file = join(cluster.folder, "haproxy.cfg");
      writeFileSync(
        file,
        `defaults
          mode http
          timeout connect 5s
          timeout client 5s
          timeout server 5s
        resolvers rollcall
          ${addresses.map((address, i) => `nameserver n${i} ${address}`).join("\n")}
          accepted_payload_size 8192
        listen echo
          bind 127.0.0.1:${port}
          server-template echo 10 _echo._tcp.service.consul resolvers rollcall resolve-opts allow-dup-ip init-addr none\n`,
      );
      new ShellProcess(`haproxy -db -f ${file}`);
      keepCalling(() => fetch(`http://127.0.0.1:${port}`));
    },
  },
  {
    name: "gRPC for Go 1.86.0 through xDS",
    protocol: "xds",
    start: async (context, { cluster, balancer }) => {
      const file = join(cluster.folder, "xds.json");
      writeFileSync(file, await rollcall(`--token consumer bootstrap ${balancer}`));
      new ShellProcess(`env GRPC_XDS_BOOTSTRAP=${file} ${build(context, "xds/go")} balance xds:///echo`);
    },
  },
  {
    name: "the Node client",
    protocol: "native",
    start: (_, { cluster }) => {
      const servers = cluster.members.map(({ clientUrl }) => clientUrl);
      const registry = new Registry({ servers, token: "consumer" });
      onTestFinished(() => registry.close());
      const echo = registry.service("echo");
      keepCalling(() => echo.fetch("/"));
    },
  },
];

for (const { name, protocol, cacheMs = 0, ignoresWeights, start } of consumers)
  test(`${name} ${ignoresWeights ? "ignores a split, and is named" : "follows a split"}`, async (context) => {
    const servers = await startServers(protocol === "native" ? null : `${protocol}-listen`, {
      flags: protocol === "dns" ? { "dns-reads": "default/services" } : {},
      // Spring's program registers itself.
      tokens: { consumer: { read: ["services", "configurations:greeting"], write: ["services:shop"] } },
    });
    const { cluster } = servers;
    const called = await startFleet(cluster, fleet, undefined, protocol === "xds" ? provide : startProvider);
    await start(context, servers);
    await waitFor(() => called.includes("v2"), { what: "the consumer calls v2", withinMs: 120_000 });

    const printed = await splitEcho(cluster);
    await sleep(cacheMs + 3_000);
    const toV2 = await nextCallsToV2(called);
    const isNamed = printed.includes(`127.0.0.1 (${protocol}`);
    console.log(`${name}: v2 got ${toV2} of ${callsCounted} calls. Named by \`split\`: ${isNamed}`);

    const target = ignoresWeights ? 20 : 5;
    expect(Math.abs((100 * toV2) / callsCounted - target)).toBeLessThanOrEqual(1);
    expect(isNamed, printed).toBe(protocol === "nacos" || protocol === "dns");
    expect(printed.includes("80% to v1, 20% to v2"), printed).toBe(isNamed);
  });

/** A version without a share has the weight 1 beside 255. The first calls after a change may still follow the old split. */
async function expectRollout(
  cluster: TestCluster,
  called: readonly string[],
  canaryPercent = 5,
): Promise<void> {
  for (const [shares, percent] of [
    ["v2=5", canaryPercent],
    ["v2=100", 98.5],
    ["v2=0", 0.1],
  ] as const) {
    await splitEcho(cluster, shares);
    const isFollowed = async (): Promise<boolean> => {
      const toV2 = await nextCallsToV2(called);
      console.log(`${shares}: v2 got ${toV2} of ${callsCounted} calls`);
      return Math.abs((100 * toV2) / callsCounted - percent) <= 0.75;
    };
    expect((await isFollowed()) || (await isFollowed()), shares).toBe(true);
  }
}

test("consul-template 0.41.1 takes nginx through a rollout and back", async (context) => {
  needs(context, "nginx");
  const command = build(context, "consul/template");
  const { cluster, balancer } = await startServers("consul-listen");
  const called = await startFleet(cluster, fleet);
  const [port] = await freePorts(1);
  const { folder } = cluster;
  writeFileSync(
    join(folder, "nginx.tpl"),
    `daemon off; pid nginx.pid; events {}
    http {
      access_log off;
      ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`).join(" ")}
      upstream echo { {{range service "echo"}} server {{.Address}}:{{.Port}} weight={{.Weights.Passing}}; {{end}} }
      server { listen 127.0.0.1:${port}; location / { proxy_pass http://echo; } }
    }`,
  );
  const template = startAs(
    "consumer",
    `${command} -consul-addr ${balancer} -template ${folder}/nginx.tpl:${folder}/nginx.conf -exec-reload-signal SIGHUP -exec 'exec nginx -e stderr -p ${folder} -c nginx.conf'`,
  );
  // nginx is in a process group of its own, and consul-template stops it at this signal.
  onTestFinished(() => (template.signal("SIGINT"), template.ended().then(() => {})));
  keepCalling(() => fetch(`http://127.0.0.1:${port}`));
  await expectRollout(cluster, called);
  expect(template.output).not.toContain("[emerg]");
});

test("Nacos' client for Java 3.2.1 follows a rollout in one cluster, and keeps calling a cluster without v2", async (context) => {
  const command = build(context, "nacos/java");
  const { cluster, addresses } = await startServers("nacos-listen");
  const [east, west] = [await startFleet(cluster, fleet, "east"), await startFleet(cluster, ["v1"], "west")];
  for (const name of ["east", "west"])
    startAs("consumer", `CLUSTER=${name} ${command} balance ${addresses.join(",")}`);
  // It reads the list of both clusters, in which east has four fifths of the 95 % for v1.
  await expectRollout(cluster, east, (100 * 5) / (5 + 76));
  expect(await nextCallsToV2(west)).toBe(0);
});

test.for([
  ["nacos", "with-metadata"],
  ["nacos", "without-metadata"],
  ["consul", "with-metadata"],
  ["consul", "without-metadata"],
] as const)(
  "the Go client of %s writes listed instances back %s, and the weights stay",
  async ([protocol, how], context) => {
    const command = build(context, `${protocol}/go`);
    const { cluster, addresses } = await startServers(`${protocol}-listen`);
    for (const [i, version] of fleet.entries()) {
      const { port } = await startProvider(version);
      const response = await (protocol === "nacos"
        ? fetch(
            `http://${addresses[0]}/nacos/v1/ns/instance?serviceName=echo&ip=127.0.0.1&port=${port}&weight=2&ephemeral=false&metadata=version=${version}&accessToken=provider`,
            { method: "POST" },
          )
        : fetch(`http://${addresses[0]}/v1/agent/service/register?token=provider`, {
            method: "PUT",
            body: JSON.stringify({
              ID: `a${i}`,
              Name: "echo",
              Address: "127.0.0.1",
              Port: port,
              Meta: { version },
              Weights: { Passing: 2, Warning: 1 },
            }),
          }));
      expect(response.status).toBe(200);
    }
    await splitEcho(cluster);

    const program = startAs("provider", `${command} rewrite ${how} ${addresses[0]}`);
    expect(await program.ended(), program.output).toBe(0);
    const registry = new Registry({ servers: [cluster.member("n1").clientUrl], token: "admin" });
    onTestFinished(() => registry.close());
    const { instances } = await registry.discover("echo");
    expect(
      instances.map(({ weight, metadata }) => `${metadata["rewritten"]} is ${weight}`).toSorted(),
    ).toEqual([...Array.from({ length: 4 }, () => "252 is 2"), "53 is 2"]);
  },
);
