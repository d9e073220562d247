/** The protocols whose clients can be the unmodified libraries instead of imitations. */

import { etcd } from "../etcd.ts";
import { nacos } from "../nacos.ts";
import type { Protocol } from "../protocol.ts";
import { zooKeeper } from "../zookeeper.ts";
import { build } from "./build.ts";
import { clientsIn } from "./program.ts";

/** Curator's default. */
const sessionMs = 60_000;

/** Builds the programs unless they are cached, and starts none yet. Rejects if Go, Java or Maven is missing. */
export async function realClients(): Promise<Readonly<Record<"nacos" | "etcd" | "zooKeeper", Protocol>>> {
  return {
    nacos: { ...nacos, ...clientsIn(await build("nacos", "nacos/go"), "nacos") },
    etcd: { ...etcd, ...clientsIn(await build("go-zero", "frameworks/go-zero"), "etcd") },
    zooKeeper: {
      ...zooKeeper,
      ttlMs: sessionMs,
      ...clientsIn(await build("curator", "zookeeper/curator"), "zookeeper"),
    },
  };
}
