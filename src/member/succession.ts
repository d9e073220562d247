/**
 * Keeps a restore from leaving two clusters. A member asks its peers at its start, and later whenever one is missing, and
 * does what `succession-rules.ts` says.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { isCutOff } from "../api/diagnosis/cluster.ts";
import { replacedCheck, rivalCheck } from "../api/diagnosis/two-clusters.ts";
import type { ReadinessCheck } from "../api/types.ts";
import type { Config } from "../base/config/options.ts";
import { StartError } from "../base/config/start-error.ts";
import type { Logger } from "../base/observability/logger.ts";
import {
  seededIndex,
  type BootstrapPeer,
  type Standing,
  type TooOldPeer,
} from "../cluster/replica/bootstrap/bootstrap-port.ts";
import {
  foreignCluster,
  judge,
  relativesOf,
  type Judgement,
  type KnownPeer,
  type Peer,
} from "../cluster/replica/bootstrap/succession-rules.ts";
import type { Replica } from "../cluster/replica/replica.ts";
import { SuccessionMarks } from "../cluster/storage/succession-marks.ts";
import type { HttpPeerNetwork } from "../cluster/transport/http-peer-network.ts";
import { originOf } from "../state/machine/origin.ts";

export const successionTickMs = 250;

/** How long to wait for responses, milliseconds. Members that are down must not delay an ordinary start. */
const responseMs = { atStart: 500, whileRunning: 2_000, whileUnused: 5_000 } as const;

/** Between two polls of the others, and between two writes of the last contact, milliseconds. */
const intervalMs = { inTrouble: 1_000, otherwise: 10_000 } as const;

/** A member counts as working for this long after its last contact. That covers an election and a poll. */
const workingMs = 5_000;

type Network = Pick<HttpPeerNetwork, "bootstrap" | "connection">;
type Member = Pick<Replica, "id" | "clusterId" | "status" | "registry" | "staleMs">;

export class Succession {
  readonly #config: Pick<Config, "data" | "members">;
  readonly #member: Member;
  readonly #network: Network;
  readonly #logger: Logger;
  readonly #marks: SuccessionMarks;
  #isUnused: boolean;
  #hasWorked = false;
  #whyReplaced: string | null;
  /** When this member last had a leader. All times here are monotonic, so a step of the clock is no outage. */
  #contactMs: number;
  #savedMs = -Infinity;
  #isSaving = false;
  #hasRivals = false;
  #hasLatePeers = false;
  /** Why the last poll could not talk to a member of an older release; null if it met none. */
  #tooOld: string | null = null;
  #askedMs = -Infinity;
  #peers: readonly Peer[] = [];

  constructor(config: Pick<Config, "data" | "members">, member: Member, network: Network, logger: Logger) {
    this.#config = config;
    this.#member = member;
    this.#network = network;
    this.#logger = logger;
    this.#marks = new SuccessionMarks(config.data);
    this.#whyReplaced = this.#marks.replaced();
    this.#contactMs = performance.now() - (Date.now() - (this.#marks.lastContactMs() ?? Date.now()));
    const { lastIndex, membershipIndex, membership } = member.status;
    this.#isUnused =
      membershipIndex === seededIndex && lastIndex === seededIndex && membership.voters.length === 1;
  }

  get #phase(): Standing["phase"] {
    if (this.#whyReplaced !== null) return "replaced";
    if (this.#isUnused) return "unused";
    return this.#hasWorked && performance.now() - this.#contactMs <= workingMs ? "working" : "idle";
  }

  standing(): Standing {
    const origin = originOf(this.#member.registry);
    const nowMs = Date.now();
    return {
      phase: this.#phase,
      lineage: origin?.lineage ?? this.#member.clusterId,
      // A restore in the future was made with a wrong clock, and says nothing.
      restoredAgoMs: origin === null || origin.restoredAtMs > nowMs ? null : nowMs - origin.restoredAtMs,
      idleMs: this.#phase === "working" ? 0 : Math.max(0, performance.now() - this.#contactMs),
    };
  }

  /** Why this member must not serve, and what to do; null if it may. */
  get refusal(): string | null {
    if (this.#whyReplaced === null) return null;
    return `${this.#whyReplaced}. Its data is kept. To add it to that cluster, start it with an empty data folder. To use its data instead, stop that cluster, delete ${this.#marks.replacedPath}, and restart this member`;
  }

  /**
   * Before the member takes part. Throws a StartError if its folder and its list belong to different clusters,
   * or if the cluster has a member that is too old for this release.
   */
  async start(isNew: boolean): Promise<void> {
    if (this.#whyReplaced !== null) return;
    if (isNew) return this.#begin();
    while ((await this.#poll(this.#isUnused ? responseMs.whileUnused : responseMs.atStart)) === "askAgain")
      await sleep(successionTickMs);
    if (this.#whyReplaced === null && this.#mayHaveMissedSuccessor())
      await this.#poll(responseMs.whileRunning);
    if (this.#whyReplaced !== null) return;
    if (this.#tooOld !== null) throw new StartError(`The member ${this.#tooOld}.`);
    this.#mustBeListedCluster();
    if (this.#isUnused) await this.#begin();
  }

  /** Every `successionTickMs`, one call at a time. */
  async tick(): Promise<void> {
    const staleMs = this.#member.staleMs();
    const hasLeader = !isCutOff(staleMs);
    const isPeerMissing = this.#isPeerMissing();
    // After an outage, a leader counts only when this member has looked for a successor.
    const isResuming = hasLeader && this.#phase === "idle";
    const isDue =
      performance.now() - this.#askedMs >= (hasLeader ? intervalMs.otherwise : intervalMs.inTrouble);
    const contactMs = performance.now() - staleMs;
    if (!isPeerMissing) this.#peers = [];
    else if (isDue || isResuming) await this.#poll(responseMs.whileRunning);
    if (!hasLeader || this.#whyReplaced !== null) return;
    this.#hasWorked = true;
    this.#contactMs = contactMs;
    const saveEveryMs = isPeerMissing || isResuming ? intervalMs.inTrouble : intervalMs.otherwise;
    if (performance.now() - this.#savedMs >= saveEveryMs) void this.#saveContact();
  }

  checks(): readonly ReadinessCheck[] {
    const own = this.#own();
    return relativesOf(own, this.#peers).flatMap((other) => {
      const { phase, restoredAgoMs } = other.standing;
      if (phase === "unused") return [];
      if (phase === "replaced") return [replacedCheck(other.memberId)];
      const isNewer = (restoredAgoMs ?? Infinity) < (own.standing.restoredAgoMs ?? Infinity);
      return [isNewer ? rivalCheck(other.memberId, own.memberId) : rivalCheck(own.memberId, other.memberId)];
    });
  }

  /** A machine that has just booted is slow. That matters only if the old members are about to elect a leader. */
  #mayHaveMissedSuccessor(): boolean {
    const isWorking = ({ clusterId, standing }: Peer): boolean =>
      clusterId === this.#member.clusterId && standing?.phase === "working";
    return this.#hasLatePeers && !this.#isUnused && !this.#peers.some(isWorking);
  }

  /** A new cluster counts as working before its first election. */
  #begin(): Promise<void> {
    this.#isUnused = false;
    this.#hasWorked = true;
    this.#contactMs = performance.now();
    return this.#saveContact();
  }

  async #saveContact(): Promise<void> {
    if (this.#isSaving) return;
    this.#isSaving = true;
    this.#savedMs = performance.now();
    await this.#marks.saveContact(Date.now() - (this.#savedMs - this.#contactMs));
    this.#isSaving = false;
  }

  #own(): KnownPeer {
    return { memberId: this.#member.id, clusterId: this.#member.clusterId, standing: this.standing() };
  }

  /** Listed members outside the membership matter only after a restore. Otherwise they were removed. */
  #isPeerMissing(): boolean {
    const { id, status, registry } = this.#member;
    const listed = originOf(registry) === null ? [] : this.#config.members;
    return [...status.membership.members, ...listed].some(
      (peer) => peer.id !== id && !this.#network.connection(peer.id).connected,
    );
  }

  async #poll(waitMs: number): Promise<Judgement["kind"]> {
    // Before the questions, so that the wait for a silent peer does not count as time without a leader.
    const own = this.#own();
    const { membership } = this.#member.status;
    const byId = new Map([...membership.members, ...this.#config.members].map((peer) => [peer.id, peer]));
    byId.delete(own.memberId);
    this.#peers = await this.#ask([...byId.values()], waitMs);
    this.#askedMs = performance.now();
    const judgement = judge(own, membership, this.#peers);
    if (judgement.kind === "stop") await this.#giveWay(own, judgement.for);
    else this.#logRivals();
    return judgement.kind;
  }

  #logRivals(): void {
    const rival = this.checks().find(({ code }) => code === "two_clusters");
    if (rival !== undefined && !this.#hasRivals)
      this.#logger.error({ reason: rival.detail }, "found another cluster");
    this.#hasRivals = rival !== undefined;
  }

  async #ask(peers: readonly BootstrapPeer[], waitMs: number): Promise<readonly Peer[]> {
    const late = sleep(waitMs, null, { ref: false });
    const asked = peers.map((peer) => Promise.race([this.#network.bootstrap.identity(peer), late]));
    const outcomes = await Promise.all(asked);
    this.#hasLatePeers = outcomes.includes(null);
    this.#tooOld =
      outcomes.filter((one) => one?.kind === "refused").find(({ tooOld }) => this.#mayStillWork(tooOld))
        ?.reason ?? null;
    return outcomes.flatMap((outcome) => {
      if (outcome?.kind !== "response") return [];
      const { memberId, clusterId, standing = null } = outcome.response;
      return clusterId === null ? [] : [{ memberId, clusterId, standing }];
    });
  }

  /** An old member that cannot read this member's state is out of the cluster already, and must not prevent a restart. */
  #mayStillWork(peer: TooOldPeer | undefined): boolean {
    const { clusterId, registry } = this.#member;
    return peer?.clusterId === clusterId && peer.commandVersion >= registry.commandVersion;
  }

  async #giveWay(own: KnownPeer, { memberId, clusterId }: KnownPeer): Promise<void> {
    this.#whyReplaced =
      own.standing.phase === "unused"
        ? `${own.memberId} was restored on its own, but ${memberId} already serves this registry as cluster ${clusterId}`
        : `a restore has replaced the cluster of ${own.memberId} by cluster ${clusterId}, which ${memberId} serves`;
    await this.#marks.markReplaced(this.#whyReplaced).catch((error: unknown) => {
      this.#logger.error({ err: error }, "could not mark the data folder as replaced");
    });
  }

  #mustBeListedCluster(): void {
    const { data, members } = this.#config;
    const { clusterId, registry } = this.#member;
    const listed = members.map(({ id }) => id);
    const foreign = foreignCluster(clusterId, listed, this.#peers);
    // Old members that have come back must not keep their successor from restarting.
    const origin = originOf(registry);
    const relatives = relativesOf(this.#own(), this.#peers).map((one) => one.clusterId);
    const isSuccessor =
      !this.#isUnused &&
      origin !== null &&
      [origin.clusterId, origin.lineage, ...relatives].includes(foreign ?? "");
    if (foreign === null || isSuccessor) return;
    throw new StartError(
      `The data folder ${data} belongs to cluster ${clusterId}, but the members listed with --members to cluster ${foreign}: correct one of the two.`,
    );
  }
}
