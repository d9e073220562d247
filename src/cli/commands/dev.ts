import type { Command } from "commander";
import { resolve } from "node:path";
import { numberBetween } from "../arguments.ts";
import { LocalCluster } from "../local-cluster.ts";

interface Options {
  readonly members: number;
  readonly data: string;
  readonly port: number;
  readonly reset?: true;
  readonly demo?: true;
}

export function define(command: Command): void {
  command
    .option("--members <n>", "the number of members, 1 to 9", numberBetween(1, 9), 3)
    .option("--data <dir>", "the folder for their data", ".rollcall")
    .option(
      "--port <base>",
      "client ports follow this port; peer ports are 100 higher",
      numberBetween(1, 65_400),
      7_400,
    )
    .option("--reset", "starts with empty members: removes what an earlier cluster left in --data")
    .option("--demo", "adds example services that call each other")
    .action(async ({ members, data, port, reset, demo }: Options) => {
      const kind = { isReset: reset === true, isDemo: demo === true };
      await new LocalCluster({ size: members, folder: resolve(data), port, ...kind }).run();
    });
}
