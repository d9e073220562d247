/**
 * Providers and consumers of frameworks that announce a provider by a key. A consumer calls the service 20 times, and
 * prints `2 answer: one two`: the names of all providers that answered.
 */

import { expect, test } from "vitest";
import type { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import {
  build,
  killMemberWithoutHolds,
  startAs,
  startServers,
  type Servers,
  type Tokens,
} from "../clients.ts";

/** A consumer needs no grant on keys: it sees the keys that announce the services that it may read. */
function announcing(keys: string): Tokens {
  return { provider: { write: ["services:greeter", keys] }, consumer: { read: ["services"] } };
}

const withoutTokens = "on a developer's machine a program does not log in, and its watches are not filtered";

test("go-zero 1.11", async (context) => {
  const command = build(context, "frameworks/go-zero");
  const servers = await startServers("etcd-listen", { tokens: announcing("keys:greeter.rpc/") });
  await drainAndKill(servers, { command, registry: servers.addresses.join(","), services: ["greeter.rpc"] });
});

test("go-zero without credentials", async (context) => {
  const command = build(context, "frameworks/go-zero");
  const servers = await startServers("etcd-listen", { withoutTokens });
  await drainAndKill(servers, { command, registry: servers.addresses.join(","), services: ["greeter.rpc"] });
});

test("Kitex 0.17", async (context) => {
  const command = build(context, "frameworks/kitex");
  const servers = await startServers("etcd-listen", {
    tokens: announcing("keys:kitex/registry-etcd/greeter/"),
  });
  await drainAndKill(servers, { command, registry: servers.addresses.join(","), services: ["greeter"] });
});

test("go-micro 4.11", async (context) => {
  const command = build(context, "frameworks/go-micro");
  const servers = await startServers("etcd-listen", { tokens: announcing("keys:micro/registry/greeter/") });
  await drainAndKill(servers, { command, registry: servers.addresses.join(","), services: ["greeter"] });
});

/** A provider registers its interface and its application, and a consumer takes either. */
const dubboServices = ["Main$Greeter", "greeter"];

test("Dubbo 3.3", async (context) => {
  const command = build(context, "frameworks/dubbo");
  const shared = ["keys:dubbo/", "keys:services/"];
  const servers = await startServers("zookeeper-listen", {
    tokens: {
      provider: { write: [...dubboServices.map((service) => `services:${service}`), ...shared] },
      consumer: { read: ["services"], write: shared },
    },
  });
  await drainAndKill(servers, { command, registry: servers.addresses.join(","), services: dubboServices });
});

test("Dubbo without credentials", async (context) => {
  const command = build(context, "frameworks/dubbo");
  const servers = await startServers("zookeeper-listen", { withoutTokens });
  await drainAndKill(servers, { command, registry: servers.addresses.join(","), services: dubboServices });
});

interface Framework {
  readonly command: string;
  readonly registry: string;
  /** Each provider is an instance of all of them, with the same id. */
  readonly services: readonly string[];
}

/** Consumers do without a provider as long as it is drained, and after it was killed. */
async function drainAndKill({ cluster }: Servers, { command, registry, services }: Framework): Promise<void> {
  const second = cluster.members[1]!;
  const start = (token: string, what: string): ShellProcess =>
    startAs(cluster.token === null ? "" : token, `${command} ${what} ${registry}`);
  const instances = services.map((service) => `/v1/services/${encodeURIComponent(service)}/instances`);
  const ids = async (): Promise<readonly string[]> => {
    const lists = await Promise.all(
      instances.map((path) => cluster.request<{ instances: readonly { id: string }[] }>(second, "GET", path)),
    );
    return lists.flatMap(({ body }) => body.instances.map(({ id }) => id));
  };
  const areRegistered = async (providers: number, what: string): Promise<void> => {
    await waitFor(async () => (await ids()).length === providers * services.length, { what });
  };
  const patch = async (id: string, status: string): Promise<void> => {
    for (const path of instances) {
      const patched = await cluster.request(second, "PATCH", `${path}/${encodeURIComponent(id)}`, { status });
      expect(patched.status).toBe(200);
    }
  };
  const provide = (name: string): ShellProcess => start("provider", `provide ${name}`);

  const one = provide("one");
  await areRegistered(1, "the provider is an instance");
  const [id = ""] = await ids();
  const consumer = start("consumer", "consume");
  const sees = (text: string): Promise<void> => consumer.printed(text, consumer.output.length);
  // go-micro opens its watch up to 100 ms after its first read, and overlooks a change in between for a minute.
  for (let round = 0; round < 3; round++) await sees("1 answer: one\n");
  provide("two");
  await sees("2 answer: one two\n");

  const called = consumer.output.length;
  await patch(id, "draining");
  await sees("1 answer: two\n");
  await patch(id, "up");
  await sees("2 answer: one two\n");
  expect(consumer.output.slice(called)).not.toContain("failed");

  one.signal("SIGKILL");
  await areRegistered(1, "the killed provider has gone");
  const three = provide("three");
  await sees("2 answer: three two\n");

  await killMemberWithoutHolds(cluster);
  three.signal("SIGKILL");
  // When its lease is over, that of the second provider would be too, if it had not found another member.
  await areRegistered(1, "one provider is left");
  await sees("1 answer: two\n");
}
