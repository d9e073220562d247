import { InvalidArgumentError, Option, type Command } from "commander";
import type { AgentFlags } from "../../agent/setup.ts";
import { isNetwork, networkRule } from "../../base/net/networks.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { serversOf, type GlobalOptions } from "../global-options.ts";
import { asJson, print } from "../output/output.ts";

/** The flags have the names that `consul agent` gives them. */
export function define(command: Command): void {
  const paths: string[] = [];
  const addPath = (path: string): string => (paths.push(path), path);
  const flags = (): AgentFlags => {
    const hasServers = command.getOptionValueSourceWithGlobals("server") !== "default";
    return { ...command.optsWithGlobals<AgentFlags>(), paths, server: hasServers ? serversOf(command) : [] };
  };
  command
    .option("--config-dir <folder>", "reads Consul's .json and .hcl files there; repeatable", addPath)
    .option("--config-file <file>", "reads one such file; repeatable", addPath)
    .option("--data-dir <folder>", "keeps the agent's identity, and what registers through its API")
    .option("--node <name>", "the name of this machine's node; by default the host name")
    .option("--advertise <ip>", "the node's address; by default the one that reaches the members")
    .option("--client <ips>", "where HTTP and DNS listen, separated by commas; by default 127.0.0.1")
    .addOption(
      new Option("--client-networks <cidrs>", "who may use those ports besides this machine").argParser(
        networks,
      ),
    )
    .option("--http-port <port>", "by default 8500; -1 turns it off", port)
    .option("--dns-port <port>", "by default 8600; -1 turns it off", port)
    .option("--enable-local-script-checks", "runs the script checks in the files")
    .addHelpText(
      "after",
      "\n--server takes the members' --consul-listen addresses. --token is the agent's own, and no caller gets it. A flag wins over the files.",
    )
    .action(async () => {
      if (flags().server.length === 0)
        throw new CommandFailure(
          exitCodes.usage,
          "agent needs --server with the members' --consul-listen addresses, such as https://n1:8500,https://n2:8500,https://n3:8500.",
        );
      await (await import("../../agent/agent.ts")).runAgent(flags());
    });
  command
    .command("validate")
    .description("reads the files, runs nothing, and says what would not work")
    .argument("[paths...]", "folders and files, besides those of --config-dir and --config-file")
    .action(async (more: readonly string[]) => {
      paths.push(...more);
      if (paths.length === 0)
        throw new CommandFailure(exitCodes.usage, "agent validate needs a folder or a file.");
      const report = await (await import("../../agent/validate.ts")).validate(flags());
      const isJson = command.optsWithGlobals<GlobalOptions>().output === "json";
      print(isJson ? asJson(report.split("\n")) : report);
    });
}

function port(text: string): number {
  if (!/^(?:-1|[1-9]\d*)$/.test(text) || Number(text) > 65_535)
    throw new InvalidArgumentError("It must be a port from 1 to 65535, or -1.");
  return Number(text);
}

function networks(text: string, previous: readonly string[] = []): readonly string[] {
  const cidrs = text.split(",").map((one) => one.trim());
  if (!cidrs.every(isNetwork)) throw new InvalidArgumentError(`It takes ${networkRule}.`);
  return [...previous, ...cidrs];
}
