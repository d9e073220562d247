/** The options that every command has. */

import { InvalidArgumentError, Option, type Command } from "commander";
import { ConfigError } from "../base/config/start-error.ts";
import { readPem } from "../base/config/text-file.ts";
import { serverUrls } from "../base/lib/server-urls.ts";
import { duration } from "./arguments.ts";
import { CommandFailure, exitCodes } from "./exit-codes.ts";
import { outputFormats, type OutputFormat } from "./output/output.ts";
import { isTyped } from "./unused-options.ts";

export interface GlobalOptions {
  /** As it was given. `serversOf` has the URLs. */
  readonly server: string;
  readonly namespace: string;
  readonly output: OutputFormat;
  readonly headings: boolean;
  readonly timeout: number;
  readonly token?: string;
  readonly caFile?: string;
}

const usualServers = "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403";

export function addGlobalOptions(program: Command): void {
  program
    .addOption(
      new Option("-s, --server <urls>", "members' URLs, separated by commas")
        .env("ROLLCALL_SERVER")
        .argParser(servers)
        .default(usualServers, "ports 7401 to 7403 of this machine"),
    )
    .addOption(
      new Option("-n, --namespace <name>", "the namespace").env("ROLLCALL_NAMESPACE").default("default"),
    )
    .addOption(
      new Option("-o, --output <format>", "the output format")
        .env("ROLLCALL_OUTPUT")
        .choices(outputFormats)
        .default("table"),
    )
    .option("--no-headings", "prints tables without headings")
    .addOption(
      new Option("--timeout <time>", "how long to wait for a response")
        .env("ROLLCALL_TIMEOUT")
        .argParser(duration)
        .default(10_000, "10s"),
    )
    .addOption(new Option("--token <token>", "the access token").env("ROLLCALL_TOKEN"))
    .addOption(
      new Option("--ca-file <file>", "a CA to trust, in PEM; the members must then have TLS").env(
        "ROLLCALL_CA_FILE",
      ),
    );
}

/** Every connection of this process trusts the CA from now on, also those of the client library. */
export function trustCa(file: string): void {
  // Loaded only here: most commands need no TLS.
  const tls = process.getBuiltinModule("node:tls");
  const what = `The CA file ${file}`;
  try {
    tls.setDefaultCACertificates([...tls.getCACertificates("default"), readPem(what, file)]);
  } catch (error) {
    const { message } = error as Error;
    throw new CommandFailure(
      exitCodes.usage,
      error instanceof ConfigError ? message : `${what} cannot be used: ${message}`,
    );
  }
}

/** The option or variable that names a CA, if one does. */
export function caSourceOf(command: Command): string | undefined {
  if (command.optsWithGlobals<GlobalOptions>().caFile === undefined) return undefined;
  return isTyped(command, "caFile") ? "--ca-file" : "ROLLCALL_CA_FILE";
}

/** Throws a CommandFailure if a CA is named, and a member would be asked without TLS. */
export function serversOf(command: Command): readonly string[] {
  try {
    return serverUrls(command.optsWithGlobals<GlobalOptions>().server, caSourceOf(command));
  } catch (error) {
    throw new CommandFailure(exitCodes.usage, (error as Error).message);
  }
}

function servers(text: string): string {
  try {
    serverUrls(text);
    return text;
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}
