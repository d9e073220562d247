/** The options that `proxy` and `run --call` share. This file loads nothing of the proxy, because most runs have none. */

import { InvalidArgumentError, type Command } from "commander";
import type { HostAndPort } from "../../base/lib/host-and-port.ts";
import { parseRoute, type Route } from "../../proxy/routes.ts";
import { duration, listenAddress } from "../arguments.ts";

export interface ProxyFlags {
  readonly zone?: string;
  readonly callTimeout?: number;
  readonly hedgeAfter?: number;
  readonly instanceCaFile?: string;
  readonly savedLists?: string;
  readonly metricsListen?: HostAndPort;
}

export const proxyFlagNames = ["callTimeout", "hedgeAfter", "instanceCaFile", "savedLists", "metricsListen"];

export function addProxyFlags(command: Command): Command {
  return command
    .option(
      "--call-timeout <time>",
      "fails a call that has no response after this time (default: never)",
      positiveDuration,
    )
    .option(
      "--hedge-after <time>",
      "an idempotent request then also goes to a second instance (default: 4s)",
      positiveDuration,
    )
    .option("--instance-ca-file <file>", "the only CAs that instances with https may have")
    .option("--saved-lists <folder>", "keeps the lists there, for a start while no member responds")
    .option("--metrics-listen <host:port>", "serves /metrics for Prometheus there", listenAddress);
}

/** For an argument or option that may be repeated. */
export function collectRoute(text: string, previous: readonly Route[] = []): readonly Route[] {
  try {
    return [...previous, parseRoute(text)];
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}

function positiveDuration(text: string): number {
  const ms = duration(text);
  if (ms === 0) throw new InvalidArgumentError("It must be longer than 0.");
  return ms;
}
