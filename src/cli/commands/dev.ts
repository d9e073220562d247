import { Option, type Command } from "commander";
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
  readonly from?: string;
}

/** Not a member's port, or the clients of a stopped member on this machine would read the backup. */
const backupBasePort = 7_700;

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
    .addOption(
      new Option(
        "--from <backup>",
        `serves this backup read-only instead, by default at port ${backupBasePort + 1}`,
      ).conflicts(["members", "data", "reset", "demo", "gateways"]),
    )
    .action(async ({ members, data, port, reset, demo, gateways, from }: Options) => {
      if (from !== undefined) {
        const base = command.getOptionValueSource("port") === "default" ? backupBasePort : port;
        return (await import("../dev/from-backup.ts")).runFromBackup(from, base + 1);
      }
      const kind = { isReset: reset === true, isDemo: demo === true, hasGateways: gateways === true };
      await new LocalCluster({ size: members, folder: resolve(data), port, ...kind }).run();
    });
}
