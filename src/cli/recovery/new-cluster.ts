/**
 * What `restore` and `recover` have in common: they make the data folder of the first member of a new
 * cluster.
 */

import type { Command } from "commander";
import {
  createCluster,
  type CreatedCluster,
  type NewCluster,
} from "../../cluster/storage/disaster/new-cluster.ts";
import { memberUrl } from "../arguments.ts";
import { Progress } from "../output/progress.ts";
import { counted } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";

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

export interface SavedState extends Omit<NewCluster["restoration"], "nowMs"> {
  readonly records: NewCluster["records"];
}

export async function makeCluster(
  { data, id, peerUrl, clientUrl }: NewMember,
  { records, term, savedAtMs }: SavedState,
): Promise<CreatedCluster> {
  const progress = new Progress("Writing");
  const onWritten = (count: number): void => progress.report(`${count} of ${records.length} records`);
  const member = { id, peerUrl, clientUrl };
  const restoration = { term, savedAtMs, nowMs: Date.now() };
  const founded = await createCluster({ dir: data, member, records, restoration, onWritten });
  progress.end();
  return founded;
}

export function clusterInWords(founded: CreatedCluster, member: NewMember): string {
  const { clusterId, instances, revision, revisionBefore } = founded;
  return `The new cluster ${clusterId} has ${counted(instances, "instance")}. Its revision is ${revision}; it was ${revisionBefore}.
${startInWords(member)}
Members of the old cluster are refused, and clients resynchronize.

Later writes are lost. Instances with heartbeats or a session register again by themselves.
These are missing if they were added later, and have their old values if they were changed later:
  Consul services whose checks are HTTP, TCP or gRPC, or that have none: register them again, or restart their programs
  Nacos' persistent instances, Consul's catalog registrations, and other instances without heartbeats
  keys, configurations, settings, overrides, drains, tokens and quotas
Later removals are undone.${tokensInWords(founded.tokens)}`;
}

function startInWords(member: NewMember): string {
  const { data, id, peerUrl, clientUrl } = member;
  // The image sets this variable. There, Compose or Kubernetes starts the members, with the options that they had.
  if (process.env["ROLLCALL_DATA"] !== undefined)
    return `Its first member is ${id}. The others start with empty data folders, and are then added to it.`;
  const hasTls = [peerUrl, clientUrl].some((url) => url.startsWith("https:"));
  return `Start its first member${hasTls ? ", and add your options for TLS and tokens" : ""}:
  ${rollcall} serve --id ${id} --data ${data}${listenFlags(member)}
Then start others with empty data folders and --join ${clientUrl}
Make each of them a voter: ${rollcall} members promote ID`;
}

/** With `-o json` all are listed. */
const tokensNamed = 20;

function tokensInWords(tokens: readonly string[]): string {
  if (tokens.length === 0) return "";
  const more = tokens.length > tokensNamed ? `, and ${tokens.length - tokensNamed} more` : "";
  return `

These tokens are valid with the secrets and grants of this state, even if they were removed, rotated or changed later:
  ${tokens.slice(0, tokensNamed).join(", ")}${more}
Repeat those changes before clients can reach the cluster: ${rollcall} tokens --help`;
}

/** The options that make `serve` listen at the addresses that the new cluster has for its member. */
function listenFlags({ peerUrl, clientUrl }: NewMember): string {
  const flag = (name: string, url: string, usual: string): string =>
    url === usual ? "" : ` --${name} ${new URL(url).host}`;
  return flag("listen", clientUrl, usualUrls.client) + flag("peer-listen", peerUrl, usualUrls.peer);
}
