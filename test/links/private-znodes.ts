/** Znodes whose ACLs change under a link. The old registry is a real ZooKeeper, or a second Rollcall. */

import { expect } from "vitest";
import { flags } from "../support/clients/zookeeper-client.ts";
import { linkContext, listed, startLink, statusOf } from "./in-process.ts";
import { serveKeys, zooKeeperAt } from "./key-copies.ts";

export async function expectPrivateZnodesSkipped(old: string): Promise<void> {
  const [home, client] = await Promise.all([serveKeys("zookeeper"), zooKeeperAt(old)]);
  const setReadable = (path: string, isReadable: boolean) =>
    client.ask("setAcl", (request) =>
      request
        .text(path)
        .int(1)
        .int(isReadable ? 31 : 30)
        .text("world")
        .text("anyone")
        .int(-1),
    );
  for (const service of ["web.rpc", "pay.rpc"]) {
    await client.create(`/${service}`);
    await client.create(`/${service}/1`, "10.0.0.1:1", flags.ephemeral);
  }
  const context = linkContext(home.url, "old");
  const settings = { url: `zookeeper://${old}`, gateway: `zookeeper://${home.at}` };
  const first = startLink(context, settings);
  await expect.poll(() => statusOf(context)).toMatchObject({ state: "in sync" });
  await first.stop();

  await setReadable("/pay.rpc", false);
  await client.delete("/web.rpc/1");
  startLink(context, settings);
  await expect.poll(() => listed(context, "web.rpc")).toEqual([]);
  await expect
    .poll(async () => (await statusOf(context))?.report?.notes.items.map(({ id }) => id))
    .toEqual(["/pay.rpc", "/pay.rpc/1"]);
  expect(await listed(context, "pay.rpc")).toHaveLength(1);

  await client.create("/pay.rpc/2", "10.0.0.1:2", flags.ephemeral);
  await setReadable("/pay.rpc", true);
  await expect.poll(() => listed(context, "pay.rpc")).toHaveLength(2);
}
