/** The options of `register` and `run` that describe an instance, and the request body made from them. */

import type { Command } from "commander";
import { isWildcardHost } from "../../base/lib/host-and-port.ts";
import { note } from "../output/output.ts";
import { collect, collectPair, duration, wholeNumber } from "../arguments.ts";
import { addCheckOptions, checksOf, type CheckOptions } from "./check-options.ts";

export interface DeclarationOptions extends CheckOptions {
  readonly host?: string;
  readonly port?: number;
  readonly scheme?: string;
  readonly release?: string;
  readonly zone?: string;
  readonly weight?: number;
  readonly tag?: readonly string[];
  readonly meta?: Readonly<Record<string, string>>;
  readonly ttl?: number;
}

export function addDeclarationOptions(command: Command): Command {
  command
    .option("--host <host>", "the host at which callers reach the instance")
    .option("--port <port>", "the port at which callers reach the instance", wholeNumber)
    .option("--scheme <scheme>", "the instance's protocol, such as https")
    .option("--version, --release <version>", "its version")
    .option("--zone <zone>", "the zone in which the instance runs")
    .option("--weight <n>", "its share of the calls; 0 for none (default: 1)", wholeNumber)
    .option("--tag <tag>", "may be repeated", collect)
    .option("--meta <key=value>", "may be repeated", collectPair)
    .option(
      "--ttl <time>",
      "the lease TTL: how long the instance stays listed without a heartbeat (default: 30s)",
      duration,
    )
    .hook("preAction", () => {
      const { host = "" } = command.opts<DeclarationOptions>();
      if (isWildcardHost(host))
        note(`warning: other machines cannot reach ${host}. Give --host the address that callers use.`);
    });
  return addCheckOptions(command, "a health check that the members run; may be repeated");
}

/** Only the options that were given. */
export function declarationOf<Options extends DeclarationOptions>(options: Options) {
  const { host, port, scheme, release, zone, weight, tag, meta, ttl } = options;
  return {
    ...(host !== undefined && { host }),
    ...(port !== undefined && { port }),
    ...(scheme !== undefined && { scheme }),
    ...(release !== undefined && { version: release }),
    ...(zone !== undefined && { zone }),
    ...(weight !== undefined && { weight }),
    ...(tag !== undefined && { tags: tag }),
    ...(meta !== undefined && { metadata: meta }),
    ...(ttl !== undefined && { ttlMs: ttl }),
    ...(options.check !== undefined && { checks: checksOf(options) }),
  };
}
