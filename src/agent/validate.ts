/** `agent validate`: tries what a start needs on this machine, as this user. It changes nothing, and asks no member. */

import { once } from "node:events";
import { accessSync, constants, existsSync } from "node:fs";
import { createServer } from "node:net";
import { dirname, resolve } from "node:path";
import { folderError, openPort, StartError } from "../base/config/start-error.ts";
import type { HostAndPort } from "../base/lib/host-and-port.ts";
import { readCa, readFiles } from "./agent.ts";
import { reportOf } from "./files/report.ts";
import { setupOf, type AgentFlags } from "./setup.ts";

/** Says what the agent would do. Rejects with a StartError if it would not start, lose its data, or warn of a mistake. */
export async function validate(flags: AgentFlags): Promise<string> {
  const configuration = readFiles(flags);
  if (configuration.mistakes.length > 0) throw new StartError(configuration.mistakes.join("\n"));
  const { warnings, caFile, dataDir, http, dns } = setupOf(flags, configuration.settings);
  if (caFile !== null) readCa(caFile);
  if (dataDir !== null) tryFolder(dataDir);
  for (const address of http) await openPort("The HTTP address", address, () => tryAddress(address));
  for (const address of dns) await openPort("The DNS address", address, () => tryAddress(address));
  return [reportOf(configuration), ...warnings].join("\n");
}

function tryFolder(folder: string): void {
  let existing = resolve(folder);
  while (!existsSync(existing)) existing = dirname(existing);
  try {
    // With the slash, a file fails too.
    accessSync(`${existing}/`, constants.W_OK | constants.X_OK);
  } catch (error) {
    throw folderError(folder, error as NodeJS.ErrnoException) ?? error;
  }
}

/** Consul or the running agent may have the port. So the port itself is tried only if it needs a privilege. */
async function tryAddress({ host, port }: HostAndPort): Promise<void> {
  const server = createServer().listen({ host, port: port < 1024 ? port : 0 });
  await once(server, "listening").catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "EADDRINUSE") throw error;
  });
  server.close();
}
