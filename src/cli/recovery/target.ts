/** Finds out from the flags and the member's options which data folder a restore writes, and for what kind of start. */

import { Option, type Command } from "commander";
import { advertisedUrls } from "../../base/config/addresses.ts";
import { readConfig } from "../../base/config/read-config.ts";
import { readConfigFile } from "../../base/config/read-file.ts";
import type { NewCluster } from "../../cluster/storage/disaster/new-cluster.ts";
import { memberUrl } from "../arguments.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";

export interface TargetOptions {
  readonly config?: string;
  readonly data?: string;
  readonly id?: string;
  readonly alone?: true;
  readonly peerUrl?: string;
  readonly clientUrl?: string;
}

export type Target = { readonly dir: string } &
  /** The listed members create the cluster at their next start. `listed` is empty if the options were not read. */
  (
    | { readonly kind: "together"; readonly listed: readonly string[] }
    /** The command creates a cluster of one member. With `newFolder`, it refuses a folder that has data. */
    | { readonly kind: "alone" | "newFolder"; readonly member: NewCluster["member"] }
  );

/** The URLs of a member that is started without --listen and --peer-listen. */
const usualUrls = { peerUrl: "http://127.0.0.1:7501", clientUrl: "http://127.0.0.1:7401" } as const;

export function addTargetOptions(command: Command): Command {
  return command
    .addOption(new Option("--config <FILE>", "the member's config file, as for serve").env("ROLLCALL_CONFIG"))
    .option("--data <dir>", "the member's data folder, if its options do not name it")
    .option("--alone", "creates a cluster of only this member, which does not wait for the others")
    .option(
      "--id <name>",
      "the member's name. With --data and without --config, it implies --alone, and the folder must be empty",
    )
    .option("--peer-url <url>", "the member's peer URL, for --alone", memberUrl)
    .option("--client-url <url>", "the member's client URL, for --alone", memberUrl);
}

export function targetOf(command: Command): Target {
  const { config: path, data, id, alone, peerUrl, clientUrl } = command.opts<TargetOptions>();
  const urls = { ...(peerUrl && { peerUrl }), ...(clientUrl && { clientUrl }) };
  if (data !== undefined && command.getOptionValueSource("config") !== "cli") {
    if (id !== undefined)
      return { kind: alone ? "alone" : "newFolder", dir: data, member: { id, ...usualUrls, ...urls } };
    if (!alone) return { kind: "together", dir: data, listed: [] };
  }
  if (path === undefined && process.env["ROLLCALL_ID"] === undefined)
    throw misuse(`Name the member's config file with --config, or give --data${alone ? " and --id" : ""}.`);
  const config = readConfig({
    flags: { ...(data && { data }), ...(id && { id }) },
    env: process.env,
    file: path === undefined ? null : readConfigFile(path),
  });
  if (alone) {
    const advertised = advertisedUrls(config, { client: config.listen.port, peer: config.peerListen.port });
    return { kind: "alone", dir: config.data, member: { id: config.id!, ...advertised, ...urls } };
  }
  if (config.members.length === 0)
    throw misuse(
      `${config.id} has no --members, so it cannot create a cluster with others. Give all members the same list, or add --alone.`,
    );
  return { kind: "together", dir: config.data, listed: config.members.map((member) => member.id) };
}

function misuse(message: string): CommandFailure {
  return new CommandFailure(exitCodes.usage, message);
}
