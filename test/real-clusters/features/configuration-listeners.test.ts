import { expect, test } from "vitest";
import { grpcPortOffset } from "../../../src/protocols/nacos/grpc/server.ts";
import { md5Of } from "../../../src/protocols/nacos/configurations/stored-configuration.ts";
import { rollcall } from "../../cli/commands.ts";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { freePortRun } from "../../support/machine/free-ports.ts";
import { NacosClient } from "../../support/clients/nacos-client.ts";

test("put --wait succeeds only when the listeners of all members have the version", async () => {
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const ports = new Map<string, number>();
  for (const member of cluster.members) {
    ports.set(member.id, await freePortRun([0, grpcPortOffset]));
    member.start({ "nacos-listen": `127.0.0.1:${ports.get(member.id)}` });
  }
  const leader = cluster.member(await cluster.ready());
  const follower = cluster.members.find((member) => member !== leader)!;
  const run = (line: string) => rollcall("--server", leader.clientUrl, "configurations", ...line.split(" "));
  const failed = (words: string) => ({ status: 1, noted: expect.stringContaining(words) });
  const path = "/v1/configurations/DEFAULT_GROUP/shop";
  const published = (content: string) =>
    expect
      .poll(async () => (await fetch(leader.clientUrl + path)).json(), { timeout: 30_000 })
      .toMatchObject({ content });
  expect((await run("put shop one --wait")).printed).toContain("No client listens");

  const client = new NacosClient(ports.get(follower.id)! + grpcPortOffset);
  client.say("ConnectionSetupRequest", { labels: { AppName: "cart" } });
  const report = (content: string) =>
    client.ask("ConfigBatchListenRequest", {
      listen: true,
      configListenContexts: [{ dataId: "shop", md5: md5Of(content) }],
    });
  await report("one");
  expect(await run("put shop two --wait 100ms")).toMatchObject(failed("Behind: 127.0.0.1 (cart)."));
  expect((await run("listeners shop")).printed).toContain("127.0.0.1\t1 back\tcart");

  const replaced = run("put shop three --wait");
  await published("three");
  await cluster.request(leader, "PUT", path, { content: "other" });
  expect(await replaced).toMatchObject(failed("changed again"));

  const waiting = run("put shop four --wait");
  await published("four");
  await report("four");
  expect(await waiting).toMatchObject({ status: 0, printed: expect.stringContaining("1 of 1 listener has") });

  await follower.kill();
  for (const line of ["put shop five --wait 100ms", "listeners shop"])
    expect(await run(line)).toMatchObject(failed(`${follower.id} did not respond`));

  follower.start();
  await cluster.ready();
  expect((await run("put shop six --wait")).status).toBe(0);
});
