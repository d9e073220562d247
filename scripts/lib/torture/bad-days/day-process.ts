/** The process that plays one day, and sends its report to `run.ts`. Its argument is a `Play` as JSON. */

import { agent } from "./clients/agent.ts";
import { consulHttp, consulTtl } from "./clients/consul.ts";
import { etcd } from "./clients/etcd.ts";
import { eureka } from "./clients/eureka.ts";
import { nacos } from "./clients/nacos.ts";
import { node } from "./clients/node.ts";
import { realClients } from "./clients/real/index.ts";
import { zooKeeper } from "./clients/zookeeper.ts";
import { days } from "./days.ts";
import type { Play } from "./run.ts";
import { ask, startSite } from "./site.ts";
import { Stage } from "./stage.ts";

/** Bad days have Eureka's default lease. With that, each ordinary day would wait a minute longer for its dead. */
const eurekaTtlMs = { bad: 90_000, ordinary: 30_000 };

for (const event of ["SIGINT", "SIGTERM", "SIGHUP", "disconnect"]) process.once(event, () => process.exit(1));

const { name, hasHolds, checkout, isReal } = JSON.parse(process.argv[2]!) as Play;
const day = days[name]!;
const clients = isReal ? await realClients() : { nacos, zooKeeper, etcd };
const site = await startSite(checkout);
if (!hasHolds) await ask(site, "POST", "/v1/holds/off");
const protocols =
  day.hasAgents === true
    ? [agent(site)]
    : [
        node,
        clients.nacos,
        eureka(eurekaTtlMs[day.kind]),
        consulHttp,
        consulTtl,
        clients.zooKeeper,
        clients.etcd,
      ];
const stage = new Stage(site, protocols);
await day.play(stage);
process.send?.(await stage.end(), () => process.exit(0));
