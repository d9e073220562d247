// The example's provider and consumer against a real cluster.

import { expect, onTestFinished, test } from "vitest";
import { Registry } from "../../../src/client/registry.ts";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";

/** The number of calls that the consumer has reported so far. */
function callsOf(consumer: ShellProcess): number {
  const counts = [...consumer.output.matchAll(/ (\d+) calls /g)].map(([, count]) => Number(count));
  return counts.reduce((sum, count) => sum + count, 0);
}

test("no call fails while leaders are killed and providers come and go, and only those that go leave the list", async () => {
  const cluster = await TestCluster.start();
  const servers = cluster.members.map(({ clientUrl }) => clientUrl);
  const startProvider = async (id: string): Promise<ShellProcess> => {
    // Who stays has a TTL that outlasts elections, and a machine that stalls.
    const ttlMs = id === "killed" ? 3_000 : 30_000;
    const options = `--id ${id} --ttl ${ttlMs} --servers ${servers.join(",")}`;
    const provider = new ShellProcess(`scripts/example/provider ${options}`);
    await provider.printed("listed as echo");
    return provider;
  };
  const [steady, killed, stopped] = await Promise.all(["steady", "killed", "stopped"].map(startProvider));
  const registry = new Registry({ servers, deregisterOnExit: false });
  onTestFinished(() => registry.close());
  const removed = new Set<string>();
  const watching = (async () => {
    for await (const event of registry.watch({ services: ["echo"] }))
      if (event.type === "delete") removed.add(`${event.id} ${event.reason}`);
  })();
  // The watch ends with its client, after the test.
  watching.catch(() => {});

  const consumer = new ShellProcess(`scripts/example/consumer --rate 200 --servers ${servers.join(",")}`);
  await consumer.printed("retries 0  errors 0");
  const killLeader = async (): Promise<void> => {
    const leader = cluster.member(await cluster.leader());
    await leader.kill();
    await cluster.leader();
    leader.start();
    await cluster.ready();
  };
  killed?.signal("SIGKILL");
  await killLeader();
  stopped?.signal("SIGTERM");
  expect(await stopped?.ended()).toBe(0);
  await killLeader();

  await waitFor(() => removed.size >= 2, { what: "both are off the list" });
  expect([...removed].toSorted()).toEqual(["killed expired", "stopped deregistered"]);
  expect(steady?.output).not.toMatch(/not be listed|again/);
  await waitFor(() => callsOf(consumer) >= 2_000, { what: "2,000 calls are made" });
  consumer.signal("SIGINT");
  expect(await consumer.ended()).toBe(0);
  const summary = JSON.parse(consumer.output.trim().split("\n").at(-1) ?? "") as {
    readonly errors: number;
    readonly byProvider: Record<string, number>;
  };
  expect(summary.errors).toBe(0);
  expect(Object.keys(summary.byProvider).toSorted()).toEqual(["killed", "steady", "stopped"]);
});

test.each(["provider", "consumer"])("the %s names an option that it does not know", async (name) => {
  const program = new ShellProcess(`scripts/example/${name} --colour red`);
  expect(await program.ended()).toBe(1);
  expect(program.output).toMatch(/^Unknown option '--colour'[^\n]*\nUsage: [^\n]+\n$/u);
});
