/** The story of a move, with real processes. The old registry is a real server, or a second Rollcall. */

import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { instancesPath } from "../../src/client/cluster/paths.ts";
import type { ServiceList } from "../../src/client/types.ts";
import { linkOf, obstaclesOf, type Link } from "../../src/api/diagnosis/links.ts";
import { linksNamespace } from "../../src/base/lib/link-marks.ts";
import { tokenFlags, type Tokens } from "../compatibility/clients.ts";
import { steadyLeader, TestCluster } from "../support/clusters/cluster.ts";
import { rollcall } from "../support/machine/command.ts";
import { freePortRun } from "../support/machine/free-ports.ts";
import { compileCache } from "../support/clusters/member-process.ts";
import { ShellProcess } from "../support/machine/shell-process.ts";
import { protocols, type ProtocolName } from "./protocols.ts";

export interface OldRegistry {
  /** `HOST:PORT` */
  readonly at: string;
  /** Kills it, and starts it without its data. */
  restartEmpty(): Promise<void>;
}

export interface Rollcall extends OldRegistry {
  readonly cluster: TestCluster;
  readonly url: string;
  command(...args: readonly string[]): ReturnType<typeof rollcall>;
  /** Starts `rollcall links run`. */
  link(args: string): ShellProcess;
  /** What `links status` says. `open`: what keeps the old registry in use. */
  status(name: string): Promise<Link & { readonly open: readonly string[] }>;
}

/** The grants of a link. `resources`: the keys and configurations that it writes. */
export function linkGrants(...resources: readonly string[]): Tokens[string] {
  return { write: ["default/services", `${linksNamespace}/services`, ...resources] };
}

/**
 * One member. `at` is its port for the protocol. With `tokens`, the link and the commands use the token `link`. Without
 * them, the member can stand in for an old registry, because the real servers in these tests have no authentication.
 */
export async function startRollcall(protocol?: ProtocolName, tokens?: Tokens): Promise<Rollcall> {
  const own = `127.0.0.1:${await freePortRun([0, 1000])}`;
  const hasPort = protocol !== undefined && protocol !== "eureka";
  const flags = { ...steadyLeader, ...(hasPort && { [`${protocol}-listen`]: own }) };
  const cluster = await TestCluster.prepare({ size: 1, flags });
  const member = cluster.members[0]!;
  member.start(tokens && tokenFlags(cluster, tokens));
  await cluster.ready();
  const token = tokens === undefined ? [] : ["--token", "link"];
  const url = member.clientUrl;
  const command: Rollcall["command"] = (...args) => rollcall([...token, ...args, "--server", url]);
  return {
    cluster,
    url,
    at: hasPort ? own : new URL(url).host,
    command,
    link: (args) =>
      new ShellProcess(
        `env NODE_COMPILE_CACHE=${compileCache} ${process.execPath} src/cli/main.ts link run --server ${url} ${token.join(" ")} ${args}`,
      ),
    async status(name) {
      const path = `${instancesPath(linksNamespace, name)}?status=any`;
      const link = linkOf(name, (await cluster.request<ServiceList>(member, "GET", path)).body.instances);
      if (link === null) throw new Error(`there is no link ${name}`);
      return { ...link, open: obstaclesOf(link, Date.now()) };
    },

    async restartEmpty() {
      await member.kill();
      member.wipe();
      member.start();
      await cluster.ready();
    },
  };
}

/** Asks for the providers all the time, and notes each response that lacks one of `needed`. */
function consumer(consume: () => Promise<readonly number[]>, needed: readonly number[]) {
  const gaps: string[] = [];
  const stop = new AbortController();
  const running = (async () => {
    for (; !stop.signal.aborted; await sleep(25)) {
      const listed = await consume().catch((error: Error) => error.message);
      if (typeof listed === "string" || needed.some((port) => !listed.includes(port)))
        gaps.push(String(listed));
    }
  })();
  return async (): Promise<readonly string[]> => {
    stop.abort();
    await running;
    return gaps;
  };
}

/** Providers 1 and 2 run all the time, one on each side. Consumers on both sides must never miss them. */
export async function move(
  name: ProtocolName,
  old: OldRegistry,
  { isLinkKilled = true } = {},
): Promise<void> {
  const protocol = protocols[name];
  const { keys, resources } = protocol;
  const home = await startRollcall(name, {
    link: linkGrants(...resources, ...(name === "zookeeper" ? ["keys:rollcall-links/"] : [])),
    provider: { write: ["services:web", ...resources] },
    consumer: { read: ["services", ...resources] },
  });
  const [asProvider, asConsumer] = [`provider@${home.at}`, `consumer@${home.at}`];
  const bothSides = [asConsumer, old.at];
  const bothList = async (...ports: readonly number[]): Promise<void> => {
    for (const at of bothSides) await expect.poll(() => protocol.consume(at), { message: at }).toEqual(ports);
  };
  const open = () => expect.poll(async () => (await home.status("old")).open.join("\n"));
  const options = [
    `old ${name}://${old.at}`,
    keys === undefined ? "" : `--gateway ${name}://${home.at} --keys ${keys.prefix}`,
    name === "eureka" || name === "nacos" ? "--poll 200ms" : "",
  ].join(" ");

  await protocol.provide(old.at, 1);
  await protocol.provide(asProvider, 2);
  let stopThird = await protocol.provide(old.at, 3);
  for (const key of ["kept", "changed", "deleted"]) await keys?.write(old.at, key, "één");
  const unlock = await keys?.lock?.(old.at, "lock");
  await expect.poll(() => protocol.consume(old.at)).toEqual([1, 3]);

  const dryRun = home.link(`${options} --dry-run`);
  expect(await dryRun.ended()).toBe(0);
  expect(dryRun.output.match(/^(?:instances|providers) \w+\tcreate/gm)).toHaveLength(3);
  expect(await Promise.all(bothSides.map((at) => protocol.consume(at)))).toEqual([[2], [1, 3]]);
  await expect(home.status("old")).rejects.toThrow("there is no link old");

  const first = home.link(options);
  await first.printed("in sync");
  const last = isLinkKilled ? home.link(options) : first;
  await bothList(1, 2, 3);
  const path = `/v1/services/web${name === "etcd" ? ".rpc" : ""}/instances`;
  const { instances } = (await home.cluster.request<ServiceList>(home.cluster.members[0]!, "GET", path)).body;
  const origins = Object.fromEntries(
    instances.map(({ port, metadata }) => [port, metadata["rollcall-origin"]]),
  );
  expect(origins).toEqual({ 1: "old", 2: undefined, 3: "old" });
  const [stopAtHome, stopAtOld] = bothSides.map((at) => consumer(() => protocol.consume(at), [1, 2]));

  // A provider moves over, and back.
  await stopThird();
  await bothList(1, 2);
  stopThird = await protocol.provide(asProvider, 3);
  await bothList(1, 2, 3);
  await open().toContain("1 provider of 1 service");
  await stopThird();
  await bothList(1, 2);
  stopThird = await protocol.provide(old.at, 3);
  await bothList(1, 2, 3);

  // It registers at Rollcall before its old registration ends.
  const stopMoved = await protocol.provide(asProvider, 3);
  await stopThird();
  await open().toContain("1 provider of 1 service");
  await bothList(1, 2, 3);

  // The working process is killed, and a provider stops before the standby takes over.
  if (isLinkKilled) {
    await expect.poll(async () => (await home.status("old")).standbys).toBe(1);
    first.signal("SIGKILL");
  }
  await stopMoved();
  await last.printed("in sync");
  await bothList(1, 2);

  if (keys !== undefined) {
    await keys.write(old.at, "changed", "two");
    await keys.write(old.at, "deleted", null);
    const copied = () =>
      Promise.all(["kept", "changed", "deleted", "lock"].map((key) => keys.read(asConsumer, key)));
    await expect.poll(copied).toEqual(["één", "two", null, null]);
    if (unlock !== undefined) await open().toContain("perhaps as locks: 1 key");
    await unlock?.();

    // A value that somebody else has written stays, and prevents the reversal.
    await keys.write(asProvider, "changed", "foreign");
    await open().toContain("Not equal on both sides: 1 persistent key");
    expect((await home.command("link", "reverse", "old")).status).toBe(4);
    expect(await keys.read(asConsumer, "changed")).toBe("foreign");
    await keys.write(old.at, "changed", "foreign");
    await open().not.toContain("Not equal");
    await expect
      .poll(async () => (await home.command("link", "reverse", "old")).stdout)
      .toContain("from this cluster");
    await last.printed("reversed");
    await keys.write(asProvider, "changed", "three");
    await expect.poll(() => keys.read(old.at, "changed")).toBe("three");
    await keys.write(old.at, "late", "from a writer that has not moved");
    await open().toContain("Only there: 1 persistent key");
  }
  expect(await stopAtOld!()).toEqual([]);

  // The old registry restarts empty, and its provider takes a while to come back.
  await old.restartEmpty();
  await expect.poll(() => protocol.consume(old.at)).toEqual([2]);
  await open().toContain("perhaps still there: 1 original");
  const stopFirst = await protocol.provide(old.at, 1);
  await bothList(1, 2);
  await open().toBe("Still registered there: 1 provider of 1 service.");
  expect(await stopAtHome!()).toEqual([]);

  // The last provider moves.
  await stopFirst();
  await protocol.provide(asProvider, 1);
  await bothList(1, 2);
  await expect
    .poll(async () => (await home.command("link", "status", "old")).stdout)
    .toContain("it can be switched off");
  expect((await home.command("link", "remove", "old")).stderr).toContain("still runs");
  last.signal("SIGTERM");
  expect(await last.ended()).toBe(0);
  expect((await home.command("doctor", "--token", "admin")).stdout).toContain(
    "The link old has no running process",
  );
  expect((await home.command("link", "remove", "old")).stdout).toContain("was removed, with 2 copies");
  await expect.poll(() => protocol.consume(old.at)).toEqual([]);
  expect(await protocol.consume(asConsumer)).toEqual([1, 2]);
  if (keys !== undefined)
    expect(await Promise.all(bothSides.map((at) => keys.read(at, "kept")))).toEqual(["één", "één"]);
}
