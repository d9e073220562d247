/** The cluster itself: its members, its leader, and what operators do with them. */

import { withTls } from "../../../base/lib/host-and-port.ts";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { constants, createGzip } from "node:zlib";
import {
  canStop,
  failuresTolerated,
  isKnown,
  withNewer,
  type Weakness,
} from "../../../api/diagnosis/tolerance.ts";
import type { ClusterMember, Json, MemberSetup } from "../../../api/types.ts";
import { platform } from "../../../base/config/platform.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import type { Caller } from "../../../serving/contract.ts";
import type { ClusterPicture, MemberFacts } from "../../../serving/member.ts";
import { takesGzip } from "../../../serving/listeners/http/accept.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { read, write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { policies } from "../../../serving/policy.ts";
import { HeldExpiry } from "../../../serving/reads/held-expiry.ts";
import { clusterResource } from "../../../serving/access/rights.ts";
import * as schemas from "../../../api/schemas.ts";
import { body, noBody, optionalBody } from "../../../serving/listeners/http/body.ts";
import { name } from "../../../serving/input/schema-parts.ts";
import { leadership, newMember } from "../schema/request-schemas.ts";

export const getCluster: Endpoint = read({
  id: "getCluster",
  policy: policies.inspectMember,
  kind: "diagnostic",
  path: "/v1/cluster",
  summary:
    "The cluster as this member sees it. What it says about the other members comes from the leader. With the header `Rollcall-Probe: now`, it first checks its data folder and its disk, reads its certificates and its secret again, and tries a new connection to each other member. With `Rollcall-Ask: n2,n3`, it also asks these members about themselves.",
  responses: [{ status: 200, description: "The cluster.", schema: schemas.cluster }],
  handle: async ({ caller, exchange }) => {
    const { "rollcall-probe": probe, "rollcall-ask": ids } = exchange.request.headers;
    const probes = probe === "now";
    const [found, asked] = await Promise.all([
      probes ? caller.core.confirmWeaknesses() : [],
      typeof ids === "string" ? askMembers(caller, ids.split(/ *, */), probes) : undefined,
    ]);
    return json(200, { ...(await clusterFacts(caller, found)), asked });
  },
});

async function askMembers(
  caller: Caller,
  ids: readonly string[],
  probes: boolean,
): Promise<Json<"cluster">["asked"]> {
  return [...(await caller.member.findingsOf(ids, probes))].map(([member, found]) => ({
    member,
    findings: found && {
      checks: [...found.checks],
      weaknesses: [...found.weaknesses],
      setup: shownSetup(caller, found.setup),
    },
  }));
}

function shownSetup({ rights }: Caller, setup: MemberSetup | undefined): MemberSetup | undefined {
  if (setup?.tokenFile === undefined || rights.may("operate", clusterResource)) return setup;
  const { tokens, hash } = setup.tokenFile;
  return { ...setup, tokenFile: rights.may("read", clusterResource) ? { tokens, hash } : undefined };
}

export const getHash: Endpoint = read({
  id: "getStateHash",
  policy: policies.inspectMember,
  kind: "diagnostic",
  path: "/v1/cluster/hash",
  summary: "A hash of the replicated state. Members with the same `appliedIndex` have the same hash.",
  responses: [{ status: 200, description: "The hash.", schema: schemas.stateHash }],
  handle: async ({ caller }) => {
    const { member } = caller;
    const { raft } = await member.cluster();
    // Nothing is applied between these lines, so the hash belongs to the index.
    const { view } = caller;
    return json(200, {
      member: member.id,
      appliedIndex: raft.appliedIndex,
      revision: view.revision,
      hash: view.stateHash(),
    });
  },
});

export const addMember: Endpoint = write({
  id: "addMember",
  policy: policies.operateCluster,
  method: "POST",
  path: "/v1/cluster/members",
  summary: "Add a running member, as a learner. It receives the log, but does not vote until it is promoted.",
  keepsResult: false,
  body: body(newMember),
  responses: [{ status: 200, description: "The cluster with the new member.", schema: schemas.cluster }],
  errors: ["conflict"],
  handle: async ({ caller, body: { id, peerUrl, clientUrl }, options }) => {
    await caller.cluster
      .changeMembership({ kind: "addLearner", id, peerUrl, clientUrl }, options.timeoutMs)
      .catch((error: unknown) => explainRefusal(error, caller.member, id, `${id} is a member already`));
    return clusterResponse({ caller });
  },
});

export const promoteMember: Endpoint = write({
  id: "promoteMember",
  policy: policies.operateCluster,
  method: "POST",
  path: "/v1/cluster/members/{id}/promote",
  summary: "Promote a learner that has caught up to a voter.",
  params: { id: name },
  keepsResult: false,
  body: noBody,
  responses: [{ status: 200, description: "The cluster with the new voter.", schema: schemas.cluster }],
  errors: ["conflict", "not_found"],
  handle: async ({ caller, params: { id }, options }) => {
    await mustBeMember(caller.member, id);
    await caller.cluster
      .changeMembership({ kind: "promote", id }, options.timeoutMs)
      .catch((error: unknown) =>
        explainRefusal(error, caller.member, id, `${id} is a voter already`, isVoter),
      );
    return clusterResponse({ caller });
  },
});

export const removeMember: Endpoint = write({
  id: "removeMember",
  policy: policies.operateCluster,
  method: "DELETE",
  path: "/v1/cluster/members/{id}",
  summary: "Remove a member from the cluster.",
  params: { id: name },
  keepsResult: false,
  body: noBody,
  responses: [{ status: 200, description: "The cluster without the member.", schema: schemas.cluster }],
  errors: ["conflict", "not_found"],
  handle: async ({ caller, params: { id }, options }) => {
    await mustBeMember(caller.member, id);
    await caller.cluster.changeMembership({ kind: "remove", id }, options.timeoutMs);
    return clusterResponse({ caller });
  },
});

export const transferLeadership: Endpoint = write({
  id: "transferLeadership",
  policy: policies.operateCluster,
  method: "POST",
  path: "/v1/cluster/leader",
  summary:
    "Transfer leadership to the member `to`, or to the voter with the most complete log. Responds once that member leads.",
  keepsResult: false,
  body: optionalBody(leadership),
  responses: [{ status: 200, description: "The new leader.", schema: schemas.leader }],
  errors: ["conflict", "not_found"],
  handle: async ({ caller, body: { to }, options }) => {
    if (to !== undefined) await mustBeMember(caller.member, to);
    await caller.cluster.transferLeadership(to ?? null, options.timeoutMs);
    return json(200, { leader: caller.member.leader(), term: caller.member.term() });
  },
});

export const compact: Endpoint = write({
  id: "compactLog",
  policy: policies.operateCluster,
  method: "POST",
  path: "/v1/cluster/compact",
  summary: "Write a snapshot on this member, and remove the log entries that it covers.",
  keepsResult: false,
  body: noBody,
  responses: [
    { status: 200, description: "The last index that the snapshot covers.", schema: schemas.compacted },
  ],
  handle: async ({ caller }) => json(200, { index: await caller.cluster.compact() }),
});

export const backup: Endpoint = read({
  id: "backup",
  kind: "diagnostic",
  policy: policies.operateCluster,
  path: "/v1/cluster/backup",
  summary: "A consistent backup of everything that this member has applied, for `rollcall restore`.",
  responses: [
    { status: 200, description: "The backup.", schema: null, mediaTypes: ["application/octet-stream"] },
  ],
  handle: async ({ caller, exchange }) => {
    const bytes = await caller.cluster.backup();
    const isCompressed = takesGzip(exchange.request);
    return {
      kind: "stream",
      mediaType: "application/octet-stream",
      headers: {
        "Content-Disposition": 'attachment; filename="rollcall.backup"',
        ...(isCompressed ? { "Content-Encoding": "gzip" } : {}),
      },
      open: (response) => {
        const packing = isCompressed ? [createGzip({ level: constants.Z_BEST_SPEED })] : [];
        // `pipeline` adds seven listeners to those of every request, and Node would warn of a leak.
        response.setMaxListeners(20);
        // A backup ends with a checksum, so a client notices when a part is missing.
        void pipeline([Readable.from(bytes), ...packing, response]).catch(() => response.destroy());
      },
    };
  },
});

/**
 * Gives a refused change a plainer reason, if the cluster shows one. Asked only after the refusal: what this
 * member knows may be older than what the leader knows, and must not prevent a change that is possible.
 */
async function explainRefusal(
  error: unknown,
  member: MemberFacts,
  id: string,
  reason: string,
  isMet: (picture: ClusterPicture, id: string) => boolean = () => true,
): Promise<never> {
  const isRefusal =
    error instanceof RollcallError && (error.code === "conflict" || error.code === "unavailable");
  if (!isRefusal || error.outcome !== "not_applied") throw error;
  const picture = await member.cluster();
  if (!picture.members.some((one) => one.id === id) || !isMet(picture, id)) throw error;
  throw new RollcallError("conflict", `${reason}. GET /v1/cluster shows every member.`, { cause: error });
}

async function mustBeMember(member: MemberFacts, id: string): Promise<void> {
  const { members } = await member.cluster();
  if (members.some((one) => one.id === id)) return;
  const known = members.map((one) => one.id).join(", ");
  throw new RollcallError("not_found", `"${id}" is not a member of this cluster. Its members are ${known}.`);
}

async function clusterResponse({
  caller,
}: {
  readonly caller: Caller;
}): Promise<HttpResponse<Json<"cluster">>> {
  return json(200, await clusterFacts(caller));
}

/**
 * The cluster as this member sees it. What it says about the other members comes from the leader. `found`: weaknesses of
 * which the leader may not have heard yet.
 */
export async function clusterFacts(
  caller: Caller,
  found: readonly Weakness[] = [],
): Promise<Json<"cluster">> {
  const { member, core, request, rights } = caller;
  const picture = await member.cluster();
  const { raft } = picture;
  // A learner counts for nothing, and a new one is behind anyway. But a connection that fails would stop its promotion.
  const weaknesses = withNewer(picture.weaknesses, found).filter((one) =>
    one.peer !== null && isKnown(one)
      ? true
      : isVoter(picture, one.member) && isVoter(picture, one.peer ?? one.member),
  );
  const expiry = core.shared(HeldExpiry).report(caller);
  return {
    clusterId: picture.clusterId,
    member: picture.member,
    leader: raft.leader,
    term: raft.term,
    commitIndex: raft.commitIndex,
    appliedIndex: raft.appliedIndex,
    revision: picture.revision,
    quorum: picture.quorum,
    failuresTolerated:
      found.length === 0 ? picture.failuresTolerated : failuresTolerated(raft.membership, weaknesses),
    weaknesses,
    members: picture.members.map(({ id, clientUrl, peerUrl }) => ({
      id,
      role: roleOf(picture, id),
      voter: isVoter(picture, id),
      canStop: canStop(id, raft.membership, weaknesses),
      // Tools follow these URLs, and must not send their token without TLS.
      clientUrl: request.isEncrypted === true ? withTls(clientUrl) : clientUrl,
      peerUrl,
      ...(id === picture.member ? ownRow(picture, member.version) : rowOf(picture, id)),
      diskWriteMs: picture.health.get(id)?.writeMs ?? null,
      eventLoopLagMs: picture.health.get(id)?.lagMs ?? null,
      peerTls: picture.health.get(id)?.peerTls ?? null,
    })),
    checks: core.checks(),
    restoredFrom: picture.restoredFrom,
    platform,
    expiry,
    requests: rights.may("read", clusterResource) ? core.requests.report() : undefined,
    setup: shownSetup(caller, core.setup),
  };
}

function isVoter({ raft }: ClusterPicture, id: string): boolean {
  return raft.membership.voters.includes(id) || raft.membership.outgoing.includes(id);
}

function roleOf(picture: ClusterPicture, id: string): ClusterMember["role"] {
  const { raft, peers } = picture;
  const isRecovering =
    id === picture.member ? raft.recovering : peers.find((peer) => peer.id === id)?.recovering === true;
  if (isRecovering) return "recovering";
  if (id === raft.leader) return "leader";
  return isVoter(picture, id) ? "follower" : "learner";
}

type Progress = Pick<
  ClusterMember,
  "reachable" | "lastContactMs" | "matchIndex" | "appliedIndex" | "version"
>;

/** A member knows this about itself, even without a leader. */
function ownRow({ raft }: ClusterPicture, version: string): Progress {
  const { durableIndex, appliedIndex } = raft;
  return { reachable: true, lastContactMs: 0, matchIndex: durableIndex, appliedIndex, version };
}

/** Null where the leader could not be asked, or does not know. */
function rowOf({ peers }: ClusterPicture, id: string): Progress {
  const peer = peers.find((row) => row.id === id);
  if (peer === undefined)
    return { reachable: false, lastContactMs: null, matchIndex: null, appliedIndex: null, version: null };
  const { reachable, lastContactMs, matchIndex, appliedIndex, version } = peer;
  // A new leader knows the progress of a member only after its first response.
  if (lastContactMs === null)
    return { reachable, lastContactMs, matchIndex: null, appliedIndex: null, version };
  return { reachable, lastContactMs, matchIndex, appliedIndex, version };
}
