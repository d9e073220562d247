/** Connections spread out again after a restart, behind real HAProxy. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Registry } from "../../src/client/registry.ts";
import { grpcPortOffset } from "../../src/protocols/nacos/grpc/server.ts";
import { steadyLeader, TestCluster } from "../support/clusters/cluster.ts";
import { freePortRun } from "../support/machine/free-ports.ts";
import type { MemberProcess } from "../support/clusters/member-process.ts";
import { needs } from "../support/needs.ts";
import { ShellProcess } from "../support/machine/shell-process.ts";
import { waitFor } from "../support/time/wait-for.ts";
import { flags, ZooKeeperClient } from "../support/clients/zookeeper-client.ts";
import { build, startAs, tokenFlags, tokensFor } from "./clients.ts";

/** `listeners`: by port, the lines of its section. */
function startHaproxy({ folder }: TestCluster, listeners: ReadonlyMap<number, readonly string[]>): void {
  const defaults = [
    "mode tcp",
    "timeout connect 1s",
    "timeout client 10m",
    "timeout server 10m",
    "option redispatch 1",
  ];
  const sections = [...listeners].flatMap(([port, lines]) => [
    `listen p${port}`,
    `bind 127.0.0.1:${port}`,
    ...lines,
  ]);
  writeFileSync(
    join(folder, "haproxy.cfg"),
    ["global", "maxconn 1000", "defaults", ...defaults, ...sections, ""].join("\n"),
  );
  new ShellProcess(`haproxy -db -f ${folder}/haproxy.cfg`);
}

function server(port: number | string, more = ""): string {
  return `server s${port} 127.0.0.1:${port} check inter 500 rise 1 fall 1 ${more}`;
}

async function subscriptions(cluster: TestCluster, member: MemberProcess, protocol: string): Promise<number> {
  const { body } = await cluster.request<string>(member, "GET", "/metrics");
  return Number(
    new RegExp(`^rollcall_subscriptions{.*protocol="${protocol}".*} (\\d+)`, "m").exec(body)?.[1] ?? 0,
  );
}

/** Collects every event in which an instance leaves or becomes suspect. */
function departures(registry: Registry): readonly unknown[] {
  const seen: unknown[] = [];
  const ended = new AbortController();
  const collect = async (): Promise<void> => {
    for await (const event of registry.watch({ signal: ended.signal }))
      if (event.type === "delete" || (event.type === "put" && event.instance.suspect)) seen.push(event);
  };
  collect().catch((error: unknown) => ended.signal.aborted || seen.push(error));
  onTestFinished(() => ended.abort());
  return seen;
}

// Spreading begins after 15 s, and moves at least two connections a second. Round robin gives the empty member only a
// third of them, so it can take 75 s to get 40.
test.for([
  ["leastconn", 60_000],
  ["roundrobin", 100_000],
] as const)(
  "behind `balance %s`, Node clients spread out after a rolling restart, and no instance leaves",
  async ([balance, withinMs], context) => {
    needs(context, "haproxy");
    const cluster = await TestCluster.start({ flags: steadyLeader });
    const port = await freePortRun([0]);
    const members = cluster.members.map(({ clientUrl }) => server(new URL(clientUrl).port));
    startHaproxy(cluster, new Map([[port, [`balance ${balance}`, ...members]]]));
    const servers = [`http://127.0.0.1:${port}`];
    await waitFor(() => fetch(`${servers[0]}/readyz`), { what: "HAProxy listens" });
    // Each has a watch and a presence connection.
    const left: (readonly unknown[])[] = [];
    for (let i = 0; i < 75; i += 1) {
      const registry = new Registry({ servers });
      onTestFinished(() => registry.close());
      await registry.register({ service: "shop", id: `i${i}`, host: "127.0.0.1", port: 1 + i });
      left.push(departures(registry));
    }
    const counts = (): Promise<number[]> =>
      Promise.all(cluster.members.map((member) => subscriptions(cluster, member, "native")));
    const whenAllConnected = (
      isWanted: (counts: number[]) => boolean,
      what: string,
      withinMs = 60_000,
    ): Promise<number[]> =>
      waitFor(
        async () => {
          const now = await counts();
          return now.reduce((sum, count) => sum + count) === 150 && isWanted(now) && now;
        },
        { what, everyMs: 500, withinMs },
      );

    for (const member of cluster.members) {
      await member.kill("SIGTERM");
      member.start();
      await cluster.ready();
    }
    const before = await whenAllConnected(() => true, "all clients are back");
    expect(Math.min(...before)).toBeLessThan(25);
    const startedAtMs = performance.now();
    const after = await whenAllConnected(
      (now) => Math.min(...now) >= 40,
      "every member has about its share",
      withinMs,
    );
    console.log(
      `${before.join(" ")} became ${after.join(" ")} in ${Math.round(performance.now() - startedAtMs)} ms`,
    );
    expect(left.flat()).toEqual([]);
  },
);

test("clients of other registries move if that is safe for them, and no instance leaves", async (context) => {
  needs(context, "haproxy");
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const tokens = tokenFlags(cluster, {
    ...tokensFor("keys:services/", "keys:discovery/", "services:compatibility"),
    consumer: { read: ["services", "keys:discovery/"], write: ["keys:services/"] },
  });
  const newPorts = async () => ({
    nacos: await freePortRun([0, grpcPortOffset]),
    zookeeper: await freePortRun([0]),
    xds: await freePortRun([0]),
  });
  const [front, atN1, atN3] = [await newPorts(), await newPorts(), await newPorts()];
  const listen = (ports: typeof front) =>
    Object.fromEntries(Object.entries(ports).map(([name, port]) => [`${name}-listen`, `127.0.0.1:${port}`]));
  const [n1, n3] = [cluster.member("n1"), cluster.member("n3")];
  n1.start({ ...tokens, ...listen(atN1) });
  cluster.member("n2").start(tokens);
  n3.start({ ...tokens, ...listen(atN3) });
  await cluster.ready();
  await n3.kill("SIGTERM");
  // Every new connection goes to n3 while that runs.
  const route = (name: keyof typeof front, offset = 0) =>
    [front[name] + offset, [server(atN3[name] + offset), server(atN1[name] + offset, "backup")]] as const;
  startHaproxy(
    cluster,
    new Map([route("nacos"), route("nacos", grpcPortOffset), route("zookeeper"), route("xds")]),
  );

  // These cannot be moved, so n1 asks every client that can.
  const holders: ZooKeeperClient[] = [];
  for (let i = 0; i < 30; i += 1) {
    const holder = await (await new ZooKeeperClient(atN1.zookeeper).start(300_000)).authenticate("any:admin");
    await holder.create(`/held${i}`, "", flags.ephemeral);
    holders.push(holder);
  }
  const programs = ["nacos/go", "nacos/java", "nacos/python", "zookeeper/curator", "zookeeper/kazoo"].map(
    (folder) => {
      const command = `SESSION_MS=10000 ${build(context, folder)}`;
      const address = `127.0.0.1:${folder.startsWith("nacos") ? front.nacos : front.zookeeper}`;
      return {
        folder,
        start: (token: string, what: string) => startAs(token, `${command} ${what} ${address}`),
      };
    },
  );
  const [xds, bootstrap] = [
    build(context, "xds/go"),
    new ShellProcess(`./scripts/rollcall --token consumer bootstrap 127.0.0.1:${front.xds}`),
  ];
  expect(await bootstrap.ended()).toBe(0);
  writeFileSync(join(cluster.folder, "xds.json"), bootstrap.output);
  await new ShellProcess(`env GRPC_XDS_BOOTSTRAP=${cluster.folder}/xds.json ${xds} xds:///names`).printed(
    "answers from",
  );
  const consumers: ShellProcess[] = [];
  for (const { folder, start } of programs) {
    const name = folder.split("/")[1]!;
    start("provider", `provide ${name}`);
    consumers.push(start("consumer", "consume"));
    await consumers.at(-1)!.printed(name);
  }
  const registry = new Registry({ servers: [cluster.member("n2").clientUrl], token: "admin" });
  onTestFinished(() => registry.close());
  const left = departures(registry);
  const echoes = async () =>
    (await registry.discover("echo")).instances.map(({ id, incarnation }) => [id, incarnation]);
  const before = await echoes();

  n3.start();
  const atTheNewMember = () =>
    Promise.all(["nacos", "zookeeper", "xds"].map((protocol) => subscriptions(cluster, n3, protocol)));
  // Providers and consumers on Nacos for Go and Java, the two consumers on ZooKeeper, and the one on xDS.
  await expect.poll(atTheNewMember, { timeout: 90_000, interval: 1_000 }).toEqual([4, 2, 1]);
  const isRegisteredAgain = async (): Promise<boolean> =>
    (await echoes()).filter((one) => !before.some((old) => old.join() === one.join())).length === 2;
  await waitFor(isRegisteredAgain, {
    what: "the two providers that have moved register again",
    everyMs: 500,
  });

  // Consumers still hear of changes.
  for (const { folder, start } of programs)
    if (!/java|python/.test(folder)) start("provider", "provide later");
  for (const consumer of consumers) await consumer.printed("later");
  expect(left).toEqual([]);
  expect(holders.filter(({ isClosed }) => isClosed)).toEqual([]);
  expect(await atTheNewMember()).toEqual([5, 4, 1]);
});
