// Programs that use the packed client, as a team would write them.

import { execFile } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { freePortRun } from "../../support/machine/free-ports.ts";
import { startProvider } from "../../support/targets/http-provider.ts";
import { nodeFromNpm } from "../../support/machine/node-from-npm.ts";
import { appWithPackedClient } from "../../support/clients/packed-client.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { startSilentMachine } from "../../support/targets/silent-machine.ts";
import { waitFor } from "../../support/time/wait-for.ts";

let app = "";
beforeAll(() => void (app = appWithPackedClient(["express"])));
afterAll(() => rmSync(app, { recursive: true, force: true }));

/** Its TTL is shorter than the outage. At its end it prints how many orders it has taken. */
const provider = `
import express from "express";
import { Registry } from "@rollcall/client";

const [name] = process.argv.slice(2);
let orders = 0;
const app = express();
app.get("/orders", (request, response) => response.json(name));
app.post("/orders", express.json(), (request, response) => {
  orders += request.body.count;
  setTimeout(() => response.json(name), 30);
});
const server = app.listen(0, "127.0.0.1");
const registry = new Registry();
await registry.register({ service: "orders", server, ttlMs: 10_000 });
process.once("SIGTERM", async () => {
  await registry.shutDown();
  console.log(orders);
  process.exit(0);
});`;

/** Calls all the time, and prints a report as a line of JSON ten times a second. */
const consumer = `
import { setTimeout as sleep } from "node:timers/promises";
import { Registry } from "@rollcall/client";

const orders = await new Registry().service("orders").ready();
const report = { failures: [], served: {}, posts: 0 };
const print = () => console.log(JSON.stringify({ ...report, ageMs: orders.state.ageMs, listed: orders.instances.length }));
const post = { method: "POST", headers: { "content-type": "application/json" }, body: '{"count":1}' };
let isStopping = false;
process.once("SIGTERM", () => (isStopping = true));
setInterval(print, 100).unref();
await Promise.all([{}, post, post, post].map(async (init) => {
  for (; !isStopping; await sleep(10)) {
    try {
      const response = await orders.fetch("/orders", init);
      if (!response.ok) throw new Error("status " + response.status);
      const name = await response.json();
      report.served[name] = (report.served[name] ?? 0) + 1;
      if (init === post) report.posts += 1;
    } catch (error) {
      if (report.failures.length < 10) report.failures.push(error.message);
    }
  }
}));
print();`;

interface Report {
  readonly failures: readonly string[];
  /** Calls by provider. */
  readonly served: Readonly<Record<string, number>>;
  readonly posts: number;
  readonly ageMs: number;
  readonly listed: number;
}

test("no call fails in a rolling deployment, a rolling restart of the members and an outage of 20 s", async () => {
  const cluster = await TestCluster.start();
  const servers = cluster.members.map(({ clientUrl }) => clientUrl).join();
  const start = (text: string, name: string): ShellProcess => {
    const file = join(app, `${name}.mjs`);
    writeFileSync(file, text);
    return new ShellProcess(`env ROLLCALL_SERVER=${servers} '${process.execPath}' '${file}' ${name}`);
  };
  const running = new Map(["a1", "a2"].map((name) => [name, start(provider, name)]));
  const caller = start(consumer, "consumer");
  const report = (): Report =>
    JSON.parse(
      caller.output
        .slice(-10_000)
        .match(/^\{.*\}$/gm)
        ?.at(-1) ?? "",
    ) as Report;
  const allAreCalled = async (): Promise<void> => {
    const before = await waitFor(() => report().served, { what: "the consumer reports" });
    const isCalled = (name: string): boolean => (report().served[name] ?? 0) > (before[name] ?? 0);
    await waitFor(() => report().ageMs < 3_000 && [...running.keys()].every(isCalled), {
      what: "the list is fresh, and every provider is called",
    });
  };
  let orders = 0;
  const stop = async (name: string): Promise<void> => {
    const old = running.get(name)!;
    running.delete(name);
    old.signal("SIGTERM");
    expect(await old.ended()).toBe(0);
    orders += Number(/^\d+$/m.exec(old.output)?.[0]);
  };
  const deploy = async (version: string): Promise<void> => {
    for (const [index, old] of [...running.keys()].entries()) {
      running.set(`${version}${index + 1}`, start(provider, `${version}${index + 1}`));
      await allAreCalled();
      await stop(old);
    }
  };
  await allAreCalled();

  await deploy("b");

  for (const member of cluster.members) {
    await member.kill("SIGTERM");
    member.start();
    await cluster.ready();
    await allAreCalled();
  }

  await Promise.all(cluster.members.map((member) => member.kill("SIGKILL")));
  const { ageMs } = report();
  await waitFor(() => report().ageMs > ageMs + 20_000, { what: "the outage has lasted 20 s" });
  for (const member of cluster.members) member.start();
  await cluster.ready();
  await allAreCalled();

  // Providers that have lived through the outage leave as smoothly.
  await deploy("c");
  await waitFor(() => report().listed === 2, { what: "only the new providers are listed" });

  caller.signal("SIGTERM");
  expect(await caller.ended()).toBe(0);
  await Promise.all([...running.keys()].map(stop));
  expect(report()).toMatchObject({ failures: [], posts: orders });
});

const calls = `
import { createServer } from "node:http";
import { once } from "node:events";
import { Registry } from "@rollcall/client";

const [silent, living, redirecting] = process.argv.slice(2).map((port) => "http://127.0.0.1:" + port);
const server = createServer((request, response) => response.write("a body without an end")).listen(0, "127.0.0.1");
await once(server, "listening");
const stalling = "http://127.0.0.1:" + server.address().port;
const registry = new Registry({ addresses: { half: [silent, living], redirecting, stalling } });
const post = (name) => registry.service(name, { policy: "roundRobin" }).fetch("/", { method: "POST", body: "x" });
console.log(await (await post("half")).text(), await (await post("half")).text());
console.log(await post("redirecting").catch((error) => error.outcome));
setInterval(gc, 50);
const read = async () => (await registry.service("stalling").fetch("/", { signal: AbortSignal.timeout(1000) })).text();
console.log(await read().catch(() => "ended"));
process.exit(0);`;

test("on the oldest supported Node, a POST leaves a silent machine, a redirected one is sent once, and a timeout signal ends a body", async (context) => {
  const [silent, living] = [await startSilentMachine(context), await startProvider("living")];
  const headers = { location: `http://127.0.0.1:${await freePortRun([0])}/` };
  const redirecting = await startProvider("redirecting", () => ({ status: 303, headers }));
  const node = await nodeFromNpm("26.0.0", join(app, "oldest-node"));
  writeFileSync(join(app, "calls.mjs"), calls);
  const ports = [silent, living, redirecting].map(({ port }) => String(port));
  const options = { cwd: app, timeout: 60_000 };
  const { stdout } = await promisify(execFile)(node, ["--expose-gc", "calls.mjs", ...ports], options);
  expect([stdout, redirecting.seen]).toEqual(["living living\nunknown\nended\n", ["POST /"]]);
});

test.for(["@rollcall/client", "@rollcall/client/testing"])(
  "on Node 24, the import of %s fails with one sentence",
  async (name) => {
    const node = await nodeFromNpm("24.24.0", join(app, "old-node"));
    for (const load of [`import("${name}")`, `Promise.try(() => require("${name}"))`]) {
      const args = ["--eval", `${load}.catch((error) => console.log(error.message))`];
      const { stdout } = await promisify(execFile)(node, args, { cwd: app });
      expect(stdout).toBe("The Rollcall client needs Node 26 or newer, and this is 24.24.0.\n");
    }
  },
);
