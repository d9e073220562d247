/** The clients of all protocols share one budget for the names that they watch, and give their part back. */

import { afterEach, expect, test } from "vitest";
import { etcdServer } from "../../../src/protocols/etcd/server.ts";
import { xdsServer } from "../../../src/protocols/xds/server.ts";
import { zooKeeperServer } from "../../../src/protocols/zookeeper/server.ts";
import { WatchedNames } from "../../../src/serving/follow/watched-names.ts";
import { listen, serveHttp } from "../../protocols/nacos/serve-nacos.ts";
import { EtcdClient } from "../../support/clients/etcd-client.ts";
import { XdsClient } from "../../support/clients/xds-client.ts";
import { ZooKeeperClient } from "../../support/clients/zookeeper-client.ts";
import { advanceDuring, advanceUntil, restoreClock, stopClock } from "../../support/time/fake-clock.ts";

afterEach(restoreClock);

/** By default two short names fit. `isUnused`: whether exactly the whole budget is free. */
async function serveSmall(namesBytesMax = 700) {
  const served = await serveHttp({ watchLimits: { namesBytesMax } });
  const watched = served.core.shared(WatchedNames);
  const fits = (bytes: number): boolean => {
    const names = ["x".repeat(bytes - 256)];
    const isTaken = watched.take(null, names);
    if (isTaken) watched.giveBack(null, names);
    return isTaken;
  };
  return { ...served, isUnused: () => fits(namesBytesMax) && !fits(namesBytesMax + 1) };
}

test("a ZooKeeper watch counts once, until it has fired or its client has gone", async () => {
  const { server, isUnused } = await serveSmall();
  const client = await new ZooKeeperClient(await server.openProtocol(listen, zooKeeperServer)).start();
  for (const path of ["/a", "/b", "/c"]) await client.create(path);
  for (const path of ["/a", "/b", "/b"]) await client.data(path, true);
  await client.set("/a", "new");
  await client.untilEvents(1);
  await client.data("/c", true);
  await expect(client.data("/a", true)).rejects.toThrow("disconnected");
  await expect.poll(isUnused).toBe(true);
});

test("an etcd watch beyond the budget waits for room", async () => {
  stopClock();
  const { server, core, isUnused } = await serveSmall();
  const port = await server.openProtocol(listen, (shared) => etcdServer(shared, []), "etcd");
  const client = new EtcdClient(`http://127.0.0.1:${port}`);
  const [first, late] = [client.watch(), client.watch()];
  for (const key of ["a", "b"]) first.send({ create: { key: Buffer.from(key) } });
  expect([await first.next(), await first.next()]).toMatchObject([{ canceled: false }, { canceled: false }]);
  late.send({ create: { key: Buffer.from("c") } });
  await advanceUntil(() => core.overload.waiting.count === 1);
  for (const watchId of [0, 1]) first.send({ cancel: { watchId } });
  expect(await advanceDuring(late.next())).toMatchObject({ created: true, canceled: false });
  late.send({ cancel: { watchId: 0 } });
  await advanceUntil(isUnused);
});

test("the names of an xDS request replace those of the one before, and too many end the stream", async () => {
  const { server, isUnused } = await serveSmall();
  const client = new XdsClient(await server.openProtocol(listen, xdsServer));
  client.ask("endpoints", ["a", "b"]);
  client.ask("endpoints", ["b", "c"], await client.next());
  client.ask("endpoints", ["a", "b", "c"], await client.next());
  await expect(client.next()).rejects.toThrow("Ask another member");
  await expect.poll(isUnused).toBe(true);
});

test("Nacos' subscriptions, listeners and long polls count", async () => {
  stopClock();
  const { connect, ask, core, isUnused } = await serveSmall(1_000);
  // A request that finds no room is refused at once.
  core.overload.waiting.stop();
  const client = connect();
  const subscribe = async (serviceName: string): Promise<string> =>
    (await client.ask("SubscribeServiceRequest", { serviceName, groupName: "G", subscribe: true }))[0];
  const listenTo = async (dataId: string): Promise<string> => {
    const configListenContexts = [{ dataId, group: "G", md5: "" }];
    return (await client.ask("ConfigBatchListenRequest", { listen: true, configListenContexts }))[0];
  };
  const poll = async (): Promise<number> => {
    const listening = { "Listening-Configs": "d\u0002G\u0002\u0001" };
    const polled = ask("POST", "cs/configs/listener", listening, { "Long-Pulling-Timeout": "800" });
    return (await advanceDuring(polled)).status;
  };
  expect([await poll(), await poll()]).toEqual([200, 200]);
  await advanceUntil(isUnused);
  expect([await subscribe("a"), await listenTo("a"), await subscribe("a")]).not.toContain("ErrorResponse");
  expect([await subscribe("b"), await listenTo("b")]).toEqual(["ErrorResponse", "ErrorResponse"]);
  expect(await poll()).toBe(503);
  client.kill();
  await expect.poll(isUnused).toBe(true);
});

test("the services of a watch of the HTTP API count", async () => {
  const { url, get, isUnused } = await serveSmall();
  expect((await get("/v1/watch?service=a&service=b&service=c")).json.code).toBe("overloaded");
  const { body } = await fetch(`${url}/v1/watch?service=a&service=b`);
  expect(isUnused()).toBe(false);
  await body?.cancel();
  await expect.poll(isUnused).toBe(true);
});
