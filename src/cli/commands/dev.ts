import type { Command } from "commander";
import { resolve } from "node:path";
import { numberBetween } from "../arguments.ts";
import { LocalCluster } from "../dev/local-cluster.ts";
import { usualBasePort } from "../dev/local-gateways.ts";

interface Options {
  readonly members: number;
  readonly data: string;
  readonly port: number;
  readonly reset?: true;
  readonly demo?: true;
  readonly gateways?: true;
}

export function define(command: Command): void {
  command
    .option("--members <n>", "the number of members, 1 to 9", numberBetween(1, 9), 3)
    .option("--data <dir>", "the folder for their data", ".rollcall")
    .option(
      "--port <base>",
      "client ports follow this port; peer ports are 100 higher",
      numberBetween(1, 65_400),
      usualBasePort,
    )
    .option("--reset", "starts with empty members: removes what an earlier cluster left in --data")
    .option("--demo", "adds example services that call each other")
    .option("--gateways", "also opens the ports for clients of Consul, etcd, ZooKeeper, Nacos, xDS and DNS")
    .action(async ({ members, data, port, reset, demo, gateways }: Options) => {
      const kind = { isReset: reset === true, isDemo: demo === true, hasGateways: gateways === true };
      await new LocalCluster({ size: members, folder: resolve(data), port, ...kind }).run();
    });
}
