/**
 * Compares the members with each other: tokens, token files, gateways and hosts. It needs the response of each member,
 * so only the command line finds these differences.
 */

import { hasLoopbackHost, hostOfUrl } from "../../base/lib/host-and-port.ts";
import { counted } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import type { Cluster, ClusterMember } from "../types.ts";
import { verdict, type Verdict } from "./verdict.ts";

/** One address, and the response from there, or the HTTP status of its refusal. */
interface View {
  readonly url: string;
  readonly cluster: Cluster | null;
  readonly status?: number;
}

export interface Comparison {
  /** Differences that may be deliberate. They are no problems. */
  readonly remarks: readonly Verdict[];
  /** What could not be compared although the members responded, a sentence each. */
  readonly notCompared: readonly string[];
}

/** A member that did not respond is left out, because that is reported by itself. */
export function compareMembers(views: readonly View[], cluster: Cluster): Comparison {
  const responses = responsesOf(views, cluster);
  return {
    remarks: [...onGateways(responses), ...onHosts(cluster)],
    notCompared: responses.length > 1 ? gapsIn(responses) : [],
  };
}

/** A member without tokens makes the tokens of all others useless, because any member takes any write. */
export function onTokensOff(views: readonly View[], cluster: Cluster): readonly Verdict[] {
  const responses = responsesOf(views, cluster);
  const open = idsOf(responses.filter(({ setup }) => setup?.tokens === false));
  const closed = cluster.members
    .filter(
      ({ id, clientUrl }) =>
        responses.some(({ member, setup }) => member === id && setup?.tokens === true) ||
        views.some((view) => view.url === clientUrl && view.status === 401),
    )
    .map(({ id }) => id);
  if (closed.length === 0) return [];
  return open.map((id) =>
    verdict("tokens_off", {
      member: id,
      problem: `${id} takes every request without a token, although tokens are required at ${closed.join(", ")}. Anyone who reaches ${id} can change everything.`,
      advice: `Copy the token file of ${closed[0]} to ${id}, and restart ${id} with --auth-tokens-file.`,
    }),
  );
}

/** For a member that responds with 401 to the request that brought `accepted` from another member. */
export function tokenRefused(id: string, why: string, accepted: Cluster): Verdict {
  return verdict("token_refused", {
    member: id,
    state: "token refused",
    problem: `${id} refuses a request that ${accepted.member} accepts: ${why}`,
    advice:
      accepted.setup?.tokens === false
        ? `${accepted.member} asks for no token. To ask ${id} too, set ROLLCALL_TOKEN to a token from its token file.`
        : `Their token files probably differ, so other clients may get 401 at ${id} too. ${copyTokenFile}`,
  });
}

const copyTokenFile =
  "Copy the right --auth-tokens-file to every member. Members read it within 10 s, without a restart.";

/** One response of each member that gave one, in the order of the members. */
function responsesOf(views: readonly View[], { members, clusterId }: Cluster): readonly Cluster[] {
  return members.flatMap(
    ({ id }) =>
      views.find(({ cluster }) => cluster?.member === id && cluster.clusterId === clusterId)?.cluster ?? [],
  );
}

/** A problem even while a file is being copied, because a removed secret works until the last member has the file. */
export function onTokenFiles(views: readonly View[], cluster: Cluster): readonly Verdict[] {
  const files = responsesOf(views, cluster).flatMap(({ member, setup }) =>
    setup?.tokenFile === undefined ? [] : [{ member, ...setup.tokenFile }],
  );
  const byGrants = Map.groupBy(files, ({ hash }) => hash);
  const withSecrets = files.filter(({ secretsHash }) => secretsHash !== undefined);
  const [what, found] =
    byGrants.size > 1
      ? ["names, grants or issuers", byGrants]
      : ["secrets", Map.groupBy(withSecrets, ({ secretsHash }) => secretsHash)];
  const groups = [...found.values()];
  if (groups.length <= 1) return [];
  const list = groups.map(
    (same, i) =>
      `${i === 0 ? "one file" : "another"} with ${counted(same[0]!.tokens, "token")} at ${idsOf(same).join(", ")}`,
  );
  return [
    verdict("token_files_differ", {
      problem: `The token files differ in their ${what}: ${list.join("; ")}.`,
      advice: `A new token may work at only some members, and a removed one may still work. ${copyTokenFile} To list the tokens of one member: ${rollcall} tokens list --server URL`,
    }),
  ];
}

function onGateways(responses: readonly Cluster[]): readonly Verdict[] {
  const known = responses.flatMap(({ member, setup }) => (setup === undefined ? [] : [{ member, ...setup }]));
  const names = [...new Set(known.flatMap(({ gateways }) => gateways))];
  const differences = names.flatMap((name) => {
    const on = idsOf(known.filter(({ gateways }) => gateways.includes(name)));
    const off = idsOf(known).filter((id) => !on.includes(id));
    return off.length === 0 ? [] : [{ name, where: `on at ${on.join(", ")}, and off at ${off.join(", ")}` }];
  });
  return [...Map.groupBy(differences, ({ where }) => where)].map(([where, alike]) =>
    verdict("gateways_differ", {
      problem: `The members run different gateways. ${alike.map(({ name }) => name).join(", ")}: ${where}.`,
      advice: `Clients cannot fail over to a member that lacks their gateway. Unless that is intended, restart the members with the same gateway options: ${rollcall} options`,
    }),
  );
}

/** A cluster on loopback is a trial on one machine, and its operator knows that. */
function onHosts({ members, quorum }: Cluster): readonly Verdict[] {
  const voters = members.filter(({ voter }) => voter);
  const hostOf = ({ peerUrl }: ClusterMember): string => hostOfUrl(peerUrl);
  const elsewhere = voters.filter(({ peerUrl }) => URL.canParse(peerUrl) && !hasLoopbackHost(peerUrl));
  return [...Map.groupBy(elsewhere, hostOf)]
    .filter(([, sharing]) => sharing.length > 1)
    .map(([host, sharing]) => {
      const effect =
        voters.length - sharing.length < quorum
          ? "writes stop"
          : `the cluster loses ${sharing.length} of its ${voters.length} voters at once`;
      return verdict("voters_share_host", {
        problem: `The voters ${sharing.map(({ id }) => id).join(", ")} share the host ${host}. If it fails, ${effect}.`,
        advice: `Give each voter a machine of its own. To move a member, start it there with its data folder, and with a new --advertise and --peer-advertise.`,
      });
    });
}

function gapsIn(responses: readonly Cluster[]): readonly string[] {
  const isHidden = responses.some(({ setup }) => setup?.tokens === true && setup.tokenFile === undefined);
  const withoutSecrets = idsOf(
    responses.filter(
      ({ setup }) => setup?.tokenFile !== undefined && setup.tokenFile.secretsHash === undefined,
    ),
  );
  return [
    isHidden && "Not compared: the token files. That needs a token that may read `cluster`.",
    withoutSecrets.length > 0 &&
      `Not compared: the secrets in the token files of ${withoutSecrets.join(", ")}. That needs a token that may operate \`cluster\`, and members of release 2.0 or later.`,
  ].filter((sentence) => sentence !== false);
}

function idsOf(some: readonly { readonly member: string }[]): readonly string[] {
  return some.map(({ member }) => member);
}
