/**
 * A RegistryMember without Raft: the real registry, in which every command is applied at once. Cluster time
 * only moves when the test says so. A test can order every error that a cluster may return.
 */

import type { DownReason } from "../../../src/api/diagnosis/member.ts";
import { thresholdOf } from "../../../src/api/diagnosis/condition.ts";
import type { ReadinessCheck } from "../../../src/api/types.ts";
import { RollcallError } from "../../../src/base/lib/errors.ts";
import { decodeCommands, encodeCommands } from "../../../src/state/machine/command-codec.ts";
import type { Command, CommandResult, RegistryEvent } from "../../../src/state/machine/commands.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import type {
  ClusterPicture,
  MembershipRequest,
  ReadOptions,
  RegistryMember,
  Renewal,
  RenewalResult,
  WriteOptions,
} from "../../../src/cluster/replica/registry-member.ts";
import type {
  ClientsByMember,
  ListenersByMember,
  LocalClients,
  LocalListeners,
} from "../../../src/cluster/replica/members/clients.ts";
import type { ClientsQuery, ListenersQuery, ServingReport } from "../../../src/cluster/replica/ports.ts";
import type { WatchProgress } from "../../../src/cluster/replica/members/watch-progress.ts";
import { commandVersion } from "../../../src/state/common/versions.ts";
import { originFor } from "../../../src/state/machine/command-facts.ts";
import { expireAt, hasEffect } from "../values/expiry.ts";

type Listener = (events: readonly RegistryEvent[]) => void;

export class LocalMember implements RegistryMember {
  readonly id: string;
  clusterId = "c-test";
  readonly version = "0.0.0-test";
  clientUrl = "http://127.0.0.1:7401";
  registry = new Machine();
  /** Of the next commands. An earlier one: as in a cluster that is not upgraded yet. */
  commandVersion = commandVersion;
  /** The errors for the next writes and renewals, in this order. */
  readonly refusals: RollcallError[] = [];
  /** The number of reads that were allowed. */
  reads = 0;
  /** Applies commands without notifying the listeners. */
  isSilent = false;
  /** Holds back all writes until `release`. */
  held: (() => void)[] | null = null;
  stale = 0;
  writeWait = 0;
  leaderId: string | null;
  /** Without it, the member counts as cut off after `withoutLeaderMsMax`. */
  givenDownReason: DownReason | null = null;
  withoutLeaderMsMax = thresholdOf("down");
  #hadLeaderAtMs = performance.now();
  /** Every write with its options. */
  readonly submitted: { readonly command: Command; readonly options: WriteOptions }[] = [];
  readonly membershipRequests: MembershipRequest[] = [];
  readonly transfers: (string | null)[] = [];
  checks: ReadinessCheck[] = [{ name: "leader", ok: true, detail: "" }];
  /** Members that do not answer questions about their watches. */
  unreachable: string[] = [];
  otherReports = (): readonly (readonly [string, ServingReport | null])[] => [];
  hasServingPeer = (): boolean => true;
  #servingReport = (): ServingReport | null => null;
  starting = false;
  /** Stamps the next commands. */
  wallClock = (): number => 1_760_000_000_000 + this.#clusterTime;
  #localListeners: LocalListeners = () => [];
  #localClients: LocalClients = () => ({ clients: [], security: null });
  #watchProgress: WatchProgress = (_revision, _budgetMs, end) => end(true);
  /** Everything that was applied. */
  readonly #log: { readonly payload: Uint8Array; readonly clusterTime: number }[] = [];
  #clusterTime = 1_000;
  readonly #listeners = new Set<Listener>();

  constructor(id = "n1") {
    this.id = id;
    this.leaderId = id;
  }

  leader(): string | null {
    return this.leaderId;
  }

  downReason(): DownReason | null {
    if (this.leaderId !== null) this.#hadLeaderAtMs = performance.now();
    else if (performance.now() - this.#hadLeaderAtMs >= this.withoutLeaderMsMax)
      return { kind: "cutOff", isOtherBetter: false };
    return this.givenDownReason;
  }

  term(): number {
    return 3;
  }

  staleMs(): number {
    return this.stale;
  }

  clusterNow(): number {
    return this.#clusterTime;
  }

  writeWaitMs(): number {
    return this.writeWait;
  }

  /**
   * Notifies the listeners, as after installing a snapshot, which may report fewer changes than there were.
   */
  tell(events: readonly RegistryEvent[]): void {
    for (const listener of this.#listeners) listener(events);
  }

  get listeners(): number {
    return this.#listeners.size;
  }

  /** Moves cluster time, and removes leases as they run out. */
  advance(ms: number): void {
    const end = this.#clusterTime + ms;
    for (;;) {
      const deadline =
        this.registry.expiry.markCount > 0 ? this.#clusterTime - 1 : this.registry.nextDeadline();
      if (deadline === null || deadline >= end) break;
      this.#clusterTime = Math.max(this.#clusterTime, deadline + 1);
      const expire = expireAt(this.registry, this.#clusterTime);
      if (hasEffect(expire, this.registry, this.#clusterTime)) this.#apply(expire, null);
      else if (this.#clusterTime >= end) break;
      // A hold keeps what is due.
      else this.#clusterTime = Math.min(end, this.#clusterTime + 100);
    }
    this.#clusterTime = end;
    this.registry.advance(end);
  }

  /** Applies a command that came from another member. */
  commit(command: Command): CommandResult {
    return this.#apply(command, null);
  }

  /** Replaces the state without notifying the listeners, as installing a snapshot does. */
  replaceRegistry(registry: Machine): void {
    this.registry = registry;
    this.#clusterTime = Math.max(this.#clusterTime, registry.clusterTime);
  }

  /** Applies the entries of the leader that this member lacks. */
  catchUp(leader: LocalMember): void {
    for (const { payload, clusterTime } of leader.#log.slice(this.#log.length)) {
      this.#clusterTime = clusterTime;
      this.#applyEntry(payload);
    }
  }

  release(): void {
    const held = this.held ?? [];
    this.held = null;
    for (const go of held) go();
  }

  async submit(command: Command, options: WriteOptions): Promise<CommandResult> {
    await this.#turn();
    this.submitted.push({ command, options });
    return this.#apply(command, options);
  }

  async renew(renewals: readonly Renewal[], timeoutMs: number): Promise<RenewalResult[]> {
    const refusal = this.refusals[0];
    if (refusal !== undefined) {
      this.refusals.shift();
      const { code, message: detail, outcome, retryAfterMs } = refusal;
      return renewals.map(() => ({ ok: false, code, detail, outcome, retryAfterMs }));
    }
    await this.#turn();
    return renewals.map(({ key, incarnation, status, loadPercent }): RenewalResult => {
      const options = { timeoutMs, idempotencyKey: null, by: null };
      const load = loadPercent === undefined ? {} : { loadPercent };
      return renewalResult(this.#apply({ kind: "renewOne", ...key, incarnation, status, ...load }, options));
    });
  }

  async renewLease(id: string): Promise<RenewalResult> {
    await this.#turn();
    return renewalResult(this.#apply({ kind: "renewLease", id }, null));
  }

  async read({ consistency, minRevision, waitMs, maxStaleMs }: ReadOptions): Promise<void> {
    if (consistency === "linearizable" && this.leaderId === null)
      throw new RollcallError("no_leader", "no leader confirmed the read in time", { retryAfterMs: 500 });
    if (minRevision !== null) await this.#reach(minRevision, waitMs);
    if (maxStaleMs !== null && this.stale > maxStaleMs)
      throw new RollcallError("too_stale", `this member may be ${this.stale} ms behind`);
    this.reads += 1;
  }

  onEvents(listener: Listener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  setWatchProgress(progress: WatchProgress): void {
    this.#watchProgress = progress;
  }

  async awaitWatches(revision: number, budgetMs: number): Promise<readonly string[]> {
    const reached = await new Promise<boolean>((resolve) => this.#watchProgress(revision, budgetMs, resolve));
    return [...(reached ? [] : [this.id]), ...this.unreachable];
  }

  setServingReport(report: () => ServingReport): void {
    this.#servingReport = report;
  }

  servingReports(): ReadonlyMap<string, ServingReport | null> {
    return new Map([[this.id, this.#servingReport()], ...this.otherReports()]);
  }

  setLocalClients(local: LocalClients): void {
    this.#localClients = local;
  }

  clients(query: ClientsQuery): Promise<ClientsByMember> {
    return Promise.resolve(
      new Map([[this.id, this.#localClients(query)], ...this.unreachable.map((id) => [id, null] as const)]),
    );
  }

  setLocalListeners(local: LocalListeners): void {
    this.#localListeners = local;
  }

  configurationListeners(query: ListenersQuery): Promise<ListenersByMember> {
    return Promise.resolve(
      new Map([[this.id, this.#localListeners(query)], ...this.unreachable.map((id) => [id, null] as const)]),
    );
  }

  setLocalFindings(): void {}

  findingsOf(): ReturnType<RegistryMember["findingsOf"]> {
    return Promise.resolve(new Map());
  }

  hasJustRestarted(): boolean {
    return this.starting;
  }

  delaysReads(): boolean {
    return this.starting;
  }

  async cluster(): Promise<ClusterPicture> {
    const members = [
      { id: this.id, incarnation: "i1", peerUrl: "http://127.0.0.1:7501", clientUrl: this.clientUrl },
      { id: "n2", incarnation: "i2", peerUrl: "http://127.0.0.1:7502", clientUrl: "http://127.0.0.1:7402" },
      { id: "n3", incarnation: "i3", peerUrl: "http://127.0.0.1:7503", clientUrl: "http://127.0.0.1:7403" },
      { id: "n4", incarnation: "i4", peerUrl: "http://127.0.0.1:7504", clientUrl: "http://127.0.0.1:7404" },
    ];
    const index = this.#log.length;
    return {
      clusterId: this.clusterId,
      member: this.id,
      members,
      raft: {
        id: this.id,
        role: "leader",
        term: this.term(),
        vote: this.id,
        leader: this.leaderId,
        commitIndex: index,
        appliedIndex: index,
        firstIndex: 1,
        lastIndex: index,
        durableIndex: index,
        membership: { voters: [this.id, "n2", "n3"], outgoing: [], learners: ["n4"], members },
        membershipIndex: 1,
        recovering: false,
        removed: false,
        storageFailed: false,
        transferringTo: null,
        peers: [],
      },
      revision: this.registry.revision,
      quorum: 2,
      failuresTolerated: 1,
      weaknesses: [
        { member: "n3", peer: null, cause: "recovering", detail: "n3 is recovering lost log entries" },
        ...this.readiness()
          .filter(({ name, ok }) => name === "disk" && !ok)
          .map(({ detail }) => ({ member: this.id, peer: null, cause: "disk", detail }) as const),
      ],
      health: new Map([[this.id, { writeMs: 0.4, lagMs: 0 }]]),
      peers: [
        {
          id: "n2",
          reachable: true,
          lastContactMs: 12,
          matchIndex: index,
          appliedIndex: index,
          recovering: false,
          version: "0.0.0-test",
        },
        {
          id: "n3",
          reachable: true,
          lastContactMs: 9,
          matchIndex: 0,
          appliedIndex: 0,
          recovering: true,
          version: "0.0.0-test",
        },
      ],
    };
  }

  async transferLeadership(to: string | null): Promise<void> {
    this.#refuse();
    this.transfers.push(to);
  }

  async changeMembership(request: MembershipRequest): Promise<void> {
    this.#refuse();
    this.membershipRequests.push(request);
  }

  async compact(): Promise<number> {
    return this.#log.length;
  }

  async backup(): Promise<AsyncIterable<Uint8Array>> {
    const parts = ["all ", "of it"].map((part) => Buffer.from(part));
    return (async function* () {
      yield* parts;
    })();
  }

  readiness(): ReadinessCheck[] {
    return this.checks;
  }

  #refuse(): void {
    const refusal = this.refusals.shift();
    if (refusal !== undefined) throw refusal;
  }

  async #turn(): Promise<void> {
    this.#refuse();
    const { held } = this;
    if (held !== null) await new Promise<void>((resolve) => held.push(resolve));
  }

  async #reach(revision: number, waitMs: number): Promise<void> {
    if (this.registry.revision >= revision) return;
    const reached = await new Promise<boolean>((resolve) => {
      const timer = setTimeout(() => finish(false), waitMs);
      const stop = this.onEvents(() => this.registry.revision >= revision && finish(true));
      const finish = (result: boolean): void => {
        clearTimeout(timer);
        stop();
        resolve(result);
      };
    });
    if (!reached)
      throw new RollcallError(
        "revision_not_reached",
        `this member has applied revision ${this.registry.revision}, and did not reach revision ${revision} within ${waitMs} ms`,
      );
  }

  #apply(command: Command, options: WriteOptions | null): CommandResult {
    const envelope = {
      command,
      member: this.id,
      at: this.wallClock(),
      idempotencyKey: options?.idempotencyKey ?? null,
      by: options?.by ?? null,
      origin: originFor(command, options?.origin, {
        commandVersion,
        key: (name) => this.registry.key(name),
        lease: (id) => this.registry.lease(id),
        hasDeadInstanceAt: (address) => this.registry.hasDeadInstanceAt(address),
      }),
    };
    // Encoded and decoded, as between members.
    const payload = encodeCommands({ version: this.commandVersion, envelopes: [envelope] });
    if (command.kind === "deregister" && command.afterMs !== undefined) this.#passByItself(command.afterMs);
    return this.#applyEntry(payload);
  }

  /** The moment after a disconnect passes in real time, since other connections may take over meanwhile. */
  #passByItself(ms: number): void {
    const end = this.#clusterTime + ms + 1;
    setTimeout(() => this.advance(Math.max(0, end - this.#clusterTime)), ms).unref();
  }

  #applyEntry(payload: Uint8Array): CommandResult {
    const { results, events } = this.registry.apply(decodeCommands(payload), this.#clusterTime);
    this.#log.push({ payload, clusterTime: this.#clusterTime });
    if (events.length > 0 && !this.isSilent) for (const listener of this.#listeners) listener(events);
    const [result] = results;
    if (result === undefined) throw new Error("a command got no result");
    return result;
  }
}

function renewalResult(result: CommandResult): RenewalResult {
  if (!result.ok) {
    const { code, detail } = result;
    return { ok: false, code, detail, outcome: "not_applied", retryAfterMs: null };
  }
  if (result.kind !== "renewOne" && result.kind !== "renewLease")
    throw new Error(`a renewal got the result of a ${result.kind}`);
  return { ok: true, incarnation: result.incarnation, ttlMs: result.ttlMs };
}
