import { Option, type Command } from "commander";
import { protections } from "../../api/diagnosis/clients.ts";
import { limitOption, printClients } from "../output/client-table.ts";

export function define(command: Command): void {
  command
    .addOption(limitOption())
    .addOption(new Option("--without <what>", "only the clients without it").choices(protections))
    .addHelpText("after", help)
    .action(() =>
      printClients(command, "/v1/clients", [
        { title: "TLS", of: ({ tls }) => (tls === undefined ? undefined : tls ? "yes" : "no") },
        { title: "MEMBERS", of: ({ members }) => members.join(",") },
      ]),
    );
}

const help = `
Lists the clients of all members and protocols: subscribers first, then the most recent. A member forgets its clients
when it restarts. While requests without a token or without TLS are allowed, it also says since when none has come.`;
