/**
 * What `restore` and `recover` have in common: they make the data folder of the first member of a new
 * cluster.
 */

import type { Command } from "commander";
import { createCluster, type CreatedCluster } from "../storage/disaster/new-cluster.ts";
import { memberUrl } from "./arguments.ts";
import { Progress } from "./progress.ts";
import { rollcall } from "../lib/own-command.ts";

export interface NewMember {
  readonly data: string;
  readonly id: string;
  readonly peerUrl: string;
  readonly clientUrl: string;
}

/** The URLs of a member that is started without --listen and --peer-listen. */
const usualUrls = { peer: "http://127.0.0.1:7501", client: "http://127.0.0.1:7401" } as const;

export const dataOption = ["--data <dir>", "the data folder to create; must be empty or missing"] as const;
export const idOption = ["--id <name>", "the name of the new cluster's first member"] as const;

export function addAddressOptions(command: Command): Command {
  return command
    .option("--peer-url <url>", "the member's peer URL", memberUrl, usualUrls.peer)
    .option("--client-url <url>", "the member's client URL", memberUrl, usualUrls.client);
}

export async function makeCluster(
  { data, id, peerUrl, clientUrl }: NewMember,
  records: readonly (readonly [string, Uint8Array])[],
): Promise<CreatedCluster> {
  const progress = new Progress("Writing");
  const onWritten = (count: number): void => progress.tell(`${count} of ${records.length} records`);
  const founded = await createCluster({ dir: data, member: { id, peerUrl, clientUrl }, records, onWritten });
  progress.end();
  return founded;
}

export function clusterInWords(founded: CreatedCluster, member: NewMember): string {
  const { data, id, clientUrl } = member;
  const { clusterId, instances, revision, revisionBefore } = founded;
  return `The new cluster ${clusterId} has ${instances} instances. Its revision is ${revision}; it was ${revisionBefore}.
Start its first member:
  ${rollcall} serve --id ${id} --data ${data}${listenFlags(member)}
Then start others with empty data folders and --join ${clientUrl}
Members of the old cluster are refused, and clients resynchronize.`;
}

/** Those that serve needs to be where the new cluster says that its member is. */
function listenFlags({ peerUrl, clientUrl }: NewMember): string {
  const flag = (name: string, url: string, usual: string): string =>
    url === usual ? "" : ` --${name} ${new URL(url).host}`;
  return flag("listen", clientUrl, usualUrls.client) + flag("peer-listen", peerUrl, usualUrls.peer);
}
