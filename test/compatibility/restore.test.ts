/** Providers and consumers keep running through a restore. `src/manual/after-a-restore.md` has the results. */

import { expect, test } from "vitest";
import { backUp, restore } from "../support/clusters/restore.ts";
import { waitFor } from "../support/time/wait-for.ts";
import { build, startAs, startServers, type Servers } from "./clients.ts";

const all = ({ addresses }: Servers): string => addresses.join(",");
const balanced = ({ balancer }: Servers): string => balancer;

/** The folder of the program, the option for its port, and its last argument. */
const programs = [
  ["frameworks/go-zero", "etcd-listen", all],
  ["frameworks/kitex", "etcd-listen", all],
  ["frameworks/go-micro", "etcd-listen", all],
  ["frameworks/kratos", "consul-listen", balanced],
  ["frameworks/dubbo", "zookeeper-listen", all],
  ["frameworks/spring", null, balanced],
  ["zookeeper/curator", "zookeeper-listen", all],
  ["zookeeper/kazoo", "zookeeper-listen", all],
  ["etcd/go", "etcd-listen", all],
  ["etcd/node", "etcd-listen", all],
  ["consul/spring", "consul-listen", balanced],
  ["consul/libkv", "consul-listen", balanced],
  ["nacos/java", "nacos-listen", all],
  ["nacos/go", "nacos-listen", all],
  ["nacos/node", "nacos-listen", all],
  ["eureka/node", null, (servers: Servers) => `:provider@${servers.balancer}`],
] as const;

/** These register once, and the members probe them. So one that is newer than the backup needs a restart. */
const registerOnce: readonly string[] = ["frameworks/kratos", "consul/spring"];

const grants = { read: ["services", "keys"], write: ["services", "keys"], check: ["services"] };

test.for(programs)(
  "%s keeps its providers through a restore",
  async ([folder, listen, addressOf], context) => {
    const command = build(context, folder);
    const servers = await startServers(listen, { size: 1, tokens: { provider: grants } });
    const { cluster } = servers;
    const start = (what: string) => startAs("provider", `${command} ${what} ${addressOf(servers)}`);
    const eventually = (what: string, isMet: () => boolean | Promise<boolean>) =>
      waitFor(isMet, { what, withinMs: 200_000, everyMs: 250 });
    const areUp = (count: number) =>
      eventually(`${count} providers are up`, async () => {
        type Listed = { readonly services: readonly { readonly instances: { readonly up: number } }[] };
        const { services } = (await cluster.request<Listed>(cluster.members[0]!, "GET", "/v1/services")).body;
        return services.length > 0 && services.every(({ instances }) => instances.up === count);
      });

    start("provide early");
    const dead = start("provide dead");
    // Its keys are in no format that announces an instance.
    const hasInstances = folder !== "etcd/node";
    if (hasInstances) await areUp(2);
    let consumer = start(folder === "consul/spring" ? "consume patiently" : "consume");
    const calls = (names: string, from = consumer.output.length) =>
      eventually(`the consumer calls ${names}`, () =>
        new RegExp(`(?::|from) ${names}\n`).test(consumer.output.slice(from)),
      );
    await calls("dead early");
    const backup = await backUp(cluster);
    const late = start("provide late");
    await calls("dead early late");

    const [first, before] = [consumer, consumer.output.length];
    dead.signal("SIGKILL");
    await restore(cluster, backup);
    if (registerOnce.includes(folder)) {
      await areUp(1);
      late.signal("SIGKILL");
      start("provide late");
    }
    // gRPC's resolver never watches again after a compaction, so its consumers need a restart.
    if (folder === "etcd/go") consumer = start("consume");
    start("provide new");
    await calls("early late new");
    // When the dead provider has left, so has everything else that only the backup kept listed.
    await (hasInstances ? areUp(3) : consumer.printed("3 listed, answers from early late new"));
    await calls("early late new");
    expect(first.output.slice(before).match(/^0 (?:listed|answer).*/gm)).toBeNull();
  },
);
