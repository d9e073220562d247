/** Frameworks whose providers announce themselves by a key keep calling during a move. */

import { test } from "vitest";
import { linkGrants } from "../../links/move.ts";
import { build, startServers } from "../clients.ts";
import { keepCalling } from "./keep-calling.ts";
import { startEtcd, startZooKeeper } from "./servers.ts";

test("go-zero keeps calling while its providers move from a real etcd, and back", async (context) => {
  const command = build(context, "frameworks/go-zero");
  const { at: old } = await startEtcd(context);
  const servers = await startServers("etcd-listen", {
    tokens: {
      provider: { write: ["services:greeter", "keys:greeter.rpc/"] },
      consumer: { read: ["services"] },
      link: linkGrants("keys:greeter.rpc/"),
    },
  });
  const home = servers.addresses.join(",");
  const link = `etcd://${old} --gateway etcd://${home} --prefix greeter.rpc/`;
  await keepCalling(servers, { command, old, home, link });
});

test.for([
  ["by default", "dubbo", ""],
  [
    "by application in a group",
    "prod",
    "-Ddubbo.registry.group=prod -Ddubbo.application.register-mode=instance",
  ],
])(
  "Dubbo keeps calling while its providers move from a real ZooKeeper, and back: %s",
  async ([, group, properties], context) => {
    const command = build(context, "frameworks/dubbo").replace("java ", `java ${properties} `);
    const { at: old } = await startZooKeeper(context);
    const keys = [...new Set([group, "dubbo", "services"])].map((root) => `keys:${root}/`);
    const servers = await startServers("zookeeper-listen", {
      tokens: {
        provider: { write: ["services:Main$Greeter", "services:greeter", ...keys] },
        consumer: { read: ["services"], write: keys },
        link: linkGrants("keys:rollcall-links/", ...keys),
      },
    });
    const home = servers.addresses.join(",");
    const link = `zookeeper://${old} --gateway zookeeper://${home} --prefix /${group} --prefix /services`;
    await keepCalling(servers, { command, old, home, link });
  },
);
