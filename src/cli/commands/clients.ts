import type { Command } from "commander";
import { limitOption, printClients } from "../client-table.ts";

export function define(command: Command): void {
  command
    .addOption(limitOption())
    .addHelpText("after", help)
    .action(() =>
      printClients(command, "/v1/clients", [{ title: "MEMBERS", of: ({ members }) => members.join(",") }]),
    );
}

const help = `
Lists the clients of all members and protocols: subscribers first, then the most recent. A member forgets its clients
when it restarts.`;
