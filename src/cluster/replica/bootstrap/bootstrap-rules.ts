/**
 * The rules by which a new member joins or creates a cluster, without network or disk. `bootstrap.ts` carries them
 * out.
 *
 * Only the first member of the `--members` list (the founder) creates a cluster. When every listed member is
 * reachable and new, it draws a cluster id and asks each of them for a durable promise to join. When all have
 * promised, it writes the first log entry, and the cluster exists. The others ask the founder who it is, learn that
 * the cluster exists, and join.
 *
 * This cannot create two clusters, whatever crashes and whichever messages come late:
 * 1. A member joins only the cluster of its latest promise (any, if it has made none).
 * 2. A founder first reads what the others have promised, and then draws a new id that replaces exactly these
 *    promises. So on every member a later promise has a later id. If two ids both became clusters, each would have to
 *    be the later one.
 *
 * That covers the listed members. A cluster may have grown beyond the list, and its founder may have lost its disk. The
 * members that were added call it. So a founder listens first, and creates nothing once such a member has called.
 *
 * A restore is a first start with data. The founder is then the member with the most recent seed, and a member with a seed
 * promises nothing to a founder without it. The two rules above hold whichever member is the founder.
 */

import { isAtLeast } from "../../raft/entry.ts";
import type { Member, Membership, NodeId } from "../../raft/types.ts";
import {
  seededIndex,
  type BootstrapIdentity,
  type BootstrapOutcome,
  type BootstrapPeer,
  type ForeignCall,
  type PromiseQuestion,
  type Seed,
} from "./bootstrap-port.ts";

/** This member, as its disk knows it. */
export interface OwnIdentity {
  readonly memberId: NodeId;
  readonly incarnation: string;
  readonly peerUrl: string;
  readonly clientUrl: string;
  readonly clusterId: string | null;
  readonly promisedClusterId: string | null;
  readonly seed?: Seed | null;
  /** A folder with data that a restore has set aside. Beside it, an empty cluster is never what the operator wants. */
  readonly setAside?: string | null;
}

/** The response of one member. */
export interface MemberResponse {
  readonly peer: BootstrapPeer;
  readonly outcome: BootstrapOutcome<BootstrapIdentity>;
}

export interface Poll {
  readonly own: OwnIdentity;
  /** The `--members` list, this member included, in the operator's order; empty with `--join`. */
  readonly list: readonly BootstrapPeer[];
  /** The responses of all other members of the list, or of the cluster to join. */
  readonly seen: readonly MemberResponse[];
  /** The promise that each member had made when this member drew its cluster id. */
  readonly replacedPromises: ReadonlyMap<NodeId, string | null>;
  /** Since this process started. The listed members are left out, because they are asked. */
  readonly calls: readonly ForeignCall[];
  /** Whether a cluster that has this member would have called by now. */
  readonly hasListened: boolean;
}

export interface Question {
  readonly peer: BootstrapPeer;
  /** Its earlier promise. */
  readonly replaces: string | null;
}

export type Step =
  /** Nothing to do until other members are up, or have done their part. */
  | { readonly kind: "wait"; readonly why: string }
  /** Ask these members for their promise. `drawsId`: first draw a new cluster id and promise to join it. */
  | { readonly kind: "ask"; readonly drawsId: boolean; readonly questions: readonly Question[] }
  /** All have promised: create the cluster with this membership. */
  | { readonly kind: "create"; readonly membership: Membership }
  /**
   * The cluster exists, and this member belongs to it. `first`: its first membership if that is still in
   * force; otherwise the log brings it.
   */
  | { readonly kind: "join"; readonly clusterId: string; readonly first: Membership | null }
  /**
   * The cluster knows another incarnation of this member, whose disk is lost. An operator has to replace it.
   */
  | { readonly kind: "wiped"; readonly response: BootstrapIdentity }
  /** The same, known only from the call of a member that is not listed. */
  | { readonly kind: "called"; readonly call: ForeignCall }
  /** The cluster does not know this member. */
  | { readonly kind: "notMember"; readonly response: BootstrapIdentity };

export function nextStep(poll: Poll): Step {
  const responses = poll.seen.flatMap(({ outcome }) =>
    outcome.kind === "response" ? [outcome.response] : [],
  );
  const running = responses.filter((response) => response.clusterId !== null && !isReplaced(response));
  if (running.length > 0) return joinRunning(poll.own, running);

  const { list, own, calls } = poll;
  // The caller's membership has this very folder, so an operator has added it. The log brings the addresses.
  const added = calls.find(({ incarnation }) => incarnation === own.incarnation);
  if (added !== undefined && own.promisedClusterId === null)
    return { kind: "join", clusterId: added.clusterId, first: null };
  const [call] = calls;
  if (call !== undefined && added === undefined) return { kind: "called", call };
  const missing = poll.seen.flatMap(({ outcome }) => (outcome.kind === "response" ? [] : [outcome.reason]));
  if (list.length === 0)
    return { kind: "wait", why: missing.join("; ") || "no member of the cluster answers" };
  if (missing.length > 0) {
    const why = `${list.length - missing.length} of ${list.length} members are up: ${missing.join("; ")}`;
    return { kind: "wait", why };
  }
  const listed = list.flatMap(({ id }) => [own, ...responses].filter(({ memberId }) => memberId === id));
  const founder = founderAmong(listed);
  const why = obstacle(listed, responses);
  if (why !== null) return { kind: "wait", why };
  if (founder === own.memberId)
    return poll.hasListened
      ? createTogether(poll, responses)
      : { kind: "wait", why: `listening for members of a cluster that has ${founder} already` };
  return {
    kind: "wait",
    why: `all ${list.length} members are up: waiting for ${founder} to create the cluster`,
  };
}

function isReplaced({ standing }: BootstrapIdentity): boolean {
  return standing?.phase === "replaced";
}

/** The first member that has all that was restored. Without seeds, that is the first of the list. */
function founderAmong(listed: readonly OwnIdentity[]): NodeId | undefined {
  return listed.find((one) => listed.every((other) => covers(one.seed, other.seed)))?.memberId;
}

/** Whether a cluster that begins with `seed` has what an operator has asked for with `other`. */
function covers(seed: OwnIdentity["seed"], other: OwnIdentity["seed"]): boolean {
  if (other == null) return true;
  if (seed?.clusterId !== other.clusterId || !isAtLeast(seed.last, other.last)) return false;
  // A member that was behind does not know the last revocations.
  if (other.tokensAt !== undefined && !isAtLeast(seed.tokensAt ?? seed.last, other.tokensAt)) return false;
  return other.isSurvivor || isAtLeast(other.last, seed.last);
}

/** Why no cluster can be created, although all listed members are up; null if one can. */
function obstacle(listed: readonly OwnIdentity[], others: readonly BootstrapIdentity[]): string | null {
  const replaced = others.find(isReplaced);
  if (replaced !== undefined)
    return `${replaced.memberId} still has the data of an earlier cluster: start it with an empty folder`;
  const seeds = listed.flatMap(({ memberId, seed }) =>
    seed == null ? [] : `${memberId} at entry ${seed.last.index} of cluster ${seed.clusterId}`,
  );
  if (seeds.length === 0) return listed.map(whyNotEmpty).find((why) => why !== null) ?? null;
  return founderAmong(listed) === undefined
    ? `the members have restored different states (${seeds.join(", ")}): restore the same backup on each`
    : null;
}

function whyNotEmpty({ memberId, setAside }: OwnIdentity): string | null {
  if (setAside == null) return null;
  return `a restore has moved the data of ${memberId} to ${setAside}, but no member has a restored state: stop ${memberId}, and restore again. To begin empty, move that folder away`;
}

/** This member is the founder, and all listed members responded and are new. */
function createTogether(poll: Poll, others: readonly BootstrapIdentity[]): Step {
  const { own, replacedPromises } = poll;
  /** It has promised something that this member did not see when it drew its cluster id. */
  const hasOtherPromise = (other: BootstrapIdentity): boolean =>
    other.promisedClusterId !== null &&
    other.promisedClusterId !== own.promisedClusterId &&
    other.promisedClusterId !== replacedPromises.get(other.memberId);
  const drawsId = own.promisedClusterId === null || others.some(hasOtherPromise);
  const questions = poll.seen.flatMap(({ peer, outcome }) => {
    const replaces = outcome.kind === "response" ? outcome.response.promisedClusterId : null;
    return drawsId || replaces !== own.promisedClusterId ? [{ peer, replaces }] : [];
  });
  if (drawsId || questions.length > 0) return { kind: "ask", drawsId, questions };
  return { kind: "create", membership: firstMembership([own, ...others]) };
}

function firstMembership(
  identities: readonly Pick<BootstrapIdentity, "memberId" | "incarnation" | "peerUrl" | "clientUrl">[],
): Membership {
  const members: readonly Member[] = identities
    .map(({ memberId, incarnation, peerUrl, clientUrl }) => ({
      id: memberId,
      incarnation,
      peerUrl,
      clientUrl,
    }))
    .sort((left, right) => (left.id < right.id ? -1 : 1));
  return { voters: members.map(({ id }) => id), outgoing: [], learners: [], members };
}

/** `running`: the members that responded and belong to a cluster, so none is created any more. */
function joinRunning(own: OwnIdentity, running: readonly BootstrapIdentity[]): Step {
  const clusters = new Set(running.map((one) => one.clusterId));
  if (clusters.size > 1) {
    const words = running.map((one) => `${one.memberId} to ${one.clusterId}`).join(", ");
    return {
      kind: "wait",
      why: `the listed members belong to different clusters (${words}): correct the list`,
    };
  }
  const informed = running.filter((one) => one.membership !== null);
  const entryOf = (one: BootstrapIdentity): Member | undefined =>
    one.membership?.members.find((member) => member.id === own.memberId);
  // One response that holds this incarnation is enough: the other members may be behind.
  const response = informed.find((one) => entryOf(one)?.incarnation === own.incarnation);
  if (response !== undefined) return join(own, response);
  const [first] = informed;
  // An old cluster without a leader could not take this member back.
  if (
    own.seed != null &&
    first !== undefined &&
    running.every(({ standing }) => standing?.phase === "idle")
  ) {
    const old = running.map(({ memberId }) => memberId).join(" and ");
    return {
      kind: "wait",
      why: `the restore is incomplete: stop ${old}, and restore there too, unless that is the cluster to keep`,
    };
  }
  if (first === undefined) return { kind: "wait", why: "the members of the cluster are still starting" };
  return { kind: informed.some(entryOf) ? "wiped" : "notMember", response: first };
}

function join(
  own: OwnIdentity,
  { memberId, clusterId, membership, membershipIndex }: BootstrapIdentity,
): Step {
  const { promisedClusterId } = own;
  if (promisedClusterId !== null && promisedClusterId !== clusterId) {
    // The cluster was created with an earlier promise of this member. The founder of the later one has lost
    // its disk.
    const why = `${memberId} belongs to cluster ${clusterId}, but this member has since promised to join ${promisedClusterId}, whose founder lost its data: empty this member's data folder and replace it`;
    return { kind: "wait", why };
  }
  const step = { kind: "join", clusterId: clusterId ?? "" } as const;
  if (promisedClusterId !== clusterId || membership === null) return { ...step, first: null };
  if (membershipIndex !== seededIndex) return { ...step, first: membershipIndex === 1 ? membership : null };
  // Until the snapshot arrives, this member is a learner. So it can vote, but cannot be elected with an empty state.
  const learners = membership.voters.filter((id) => id !== memberId);
  return { ...step, first: { ...membership, voters: [memberId], learners } };
}

/** Why this member refuses to promise; null when it may. */
export function refusal(
  own: OwnIdentity,
  list: readonly BootstrapPeer[],
  question: PromiseQuestion,
): string | null {
  if (own.clusterId !== null) return `${own.memberId} already belongs to cluster ${own.clusterId}`;
  if (question.founder.id === own.memberId) return `two processes have the id ${own.memberId}`;
  const theirs = question.members.map(({ id }) => id);
  const ours = list.map(({ id }) => id);
  const isSameList = theirs.length === ours.length && ours.every((id) => theirs.includes(id));
  const mayCreate = question.founder.id === ours[0] || question.seed !== undefined;
  if (!isSameList || theirs[0] !== ours[0] || !mayCreate) {
    const listed = ours.length === 0 ? "no --members" : `--members ${ours.join(", ")}`;
    return `${own.memberId} was started with ${listed}, but ${question.founder.id} with --members ${theirs.join(", ")}; the list must be the same on every member, with the same member first`;
  }
  if (!covers(question.seed, own.seed))
    return `${own.memberId} has a restored state that ${question.founder.id} lacks`;
  if (own.promisedClusterId !== question.replaces) {
    return `${own.memberId} has promised to join another cluster since it was asked`;
  }
  return question.seed === undefined ? whyNotEmpty(own) : null;
}
