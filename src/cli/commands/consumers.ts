import type { Command } from "commander";
import { servicePath } from "../../client/cluster/paths.ts";
import { limitOption, printClients } from "../output/client-table.ts";
import { contextOf } from "../context.ts";
import { readName } from "../../base/lib/written-names.ts";

export function define(command: Command): void {
  command
    .argument("<service>")
    .addOption(limitOption())
    .addHelpText("after", help)
    .action((service: string) => {
      const path = `${servicePath(contextOf(command).namespace, readName(service))}/consumers`;
      return printClients(command, path, [{ title: "READS", of: ({ reads }) => reads }]);
    });
}

const help = `
Lists the clients that discover the service, through any member and protocol. READS is "list" for a client that only
fetches many services at once, such as a Eureka client or Prometheus. A member forgets its clients when it restarts.`;
