/**
 * Whole members in one process, for tests of the replica: with virtual time, a network that can be cut, and
 * disks that survive crashes.
 */

import { silentObserver } from "../../../src/cluster/replica/observer.ts";
import type { NodeId, SnapshotMeta } from "../../../src/cluster/raft/types.ts";
import type { Message } from "../../../src/cluster/raft/messages.ts";
import type {
  PeerHandler,
  PeerNetwork,
  PeerOutcome,
  PeerRequest,
  StorageDone,
} from "../../../src/cluster/replica/ports.ts";
import { Replica } from "../../../src/cluster/replica/replica.ts";
import { defaultReplicaSettings, type ReplicaSettings } from "../../../src/cluster/replica/settings.ts";
import type { WriteResponse } from "../../../src/cluster/replica/writes/write-queue.ts";
import type { RaftEvent } from "../../../src/cluster/raft/io.ts";
import type { Command, CommandResult } from "../../../src/state/machine/commands.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { memberOf, membershipOf, noNewcomers } from "./replica-options.ts";
import { probedLag } from "../time/probed-lag.ts";
import { VirtualProcess, VirtualTime } from "../time/virtual-time.ts";
import type {
  BootstrapClient,
  BootstrapPeer,
} from "../../../src/cluster/replica/bootstrap/bootstrap-port.ts";
import { VirtualDisk, VirtualLog, VirtualState } from "./virtual-storage.ts";
import { commandVersion } from "../../../src/state/common/versions.ts";

export interface VirtualClusterOptions {
  readonly members: number;
  readonly random: () => number;
  readonly settings?: Partial<ReplicaSettings>;
  readonly latencyMs?: number;
  readonly commandVersions?: Readonly<Record<NodeId, number>>;
}

interface RunningMember {
  readonly replica: Replica;
  readonly process: VirtualProcess;
}

export class VirtualCluster {
  readonly time = new VirtualTime();
  readonly disks = new Map<NodeId, VirtualDisk>();
  /**
   * The newest version of the commands that a member knows from its next start on, if not the newest of all.
   */
  readonly commandVersions: Map<NodeId, number>;
  /** All Raft events, oldest first. */
  readonly events: { readonly member: NodeId; readonly event: RaftEvent }[] = [];
  readonly #running = new Map<NodeId, RunningMember>();
  readonly #cuts = new Set<string>();
  readonly #openRequests = new Set<{ readonly to: NodeId; readonly breakOff: () => void }>();
  readonly #options: VirtualClusterOptions;
  readonly #settings: ReplicaSettings;
  /** Called before each message is sent. Returns false if the message is lost. */
  messageFilter: (message: Message) => boolean = () => true;
  /** False if `from` cannot connect to `to`. Messages still use the connections that `to` opens. */
  canDial: (to: NodeId, from: NodeId) => boolean = () => true;
  /** Free disk space of each member, bytes. Null if it is unknown. */
  freeBytes: (id: NodeId) => number | null = () => null;
  /** The memory limit of each member, bytes. A member uses just as much as its state takes. */
  memoryBytes: (id: NodeId) => number = () => 2 ** 40;
  /** What happened to the disk reserves, oldest first. */
  readonly reserves: string[] = [];
  /** Called when a member ends because of an error. Tests that expect this replace it. */
  onFatal: (member: NodeId, error: unknown) => void = (_member, error) => {
    throw error;
  };
  onListenerFailure: (error: unknown) => void = (error) => {
    throw error;
  };
  /** The number of snapshot transfers, from the next one on, that break off early. */
  fetchesToBreak = 0;
  newcomers: Pick<BootstrapClient, "identity"> = noNewcomers;
  /** With "lost", the request is handled and its reply is lost. */
  replyFilter: (to: NodeId, request: PeerRequest) => "delivered" | "lost" = () => "delivered";

  constructor(options: VirtualClusterOptions) {
    this.#options = options;
    this.#settings = { ...defaultReplicaSettings, ...options.settings };
    this.commandVersions = new Map(Object.entries(options.commandVersions ?? {}));
    const ids = Array.from({ length: options.members }, (_, position) => `n${position + 1}`);
    const membership = membershipOf(ids);
    for (const id of ids) this.disks.set(id, VirtualDisk.bootstrapped(membership));
    for (const id of ids) this.start(id);
  }

  get ids(): NodeId[] {
    return [...this.disks.keys()];
  }

  get running(): NodeId[] {
    return [...this.#running.keys()];
  }

  replica(id: NodeId): Replica {
    const member = this.#running.get(id);
    if (member === undefined) throw new Error(`${id} is not running`);
    return member.replica;
  }

  /** From now on each round of the member's event loop takes this long. */
  slowDown(id: NodeId, roundMs: number): void {
    const member = this.#running.get(id);
    if (member !== undefined) member.process.roundMs = roundMs;
  }

  /** From now on tasks that the member plans for `soon` wait this long. */
  overload(id: NodeId, soonMs: number): void {
    const member = this.#running.get(id);
    if (member !== undefined) member.process.soonMs = soonMs;
  }

  /** Starts a member from its disk. */
  start(id: NodeId): Replica {
    const process = new VirtualProcess(this.time);
    const disk = this.disks.get(id) ?? new VirtualDisk();
    this.disks.set(id, disk);
    const recovered = disk.recover();
    const { lag, probe } = probedLag(process, this.#settings.raft.tickMs);
    const options = {
      self: memberOf(id),
      clusterId: "test",
      version: "0.0.0",
      ports: {
        log: new VirtualLog(disk, process),
        state: new VirtualState(disk, process),
        peers: this.#network(id, process),
        newcomers: { identity: (peer: BootstrapPeer) => this.newcomers.identity(peer) },
        clock: process,
        scheduler: process,
        lag,
        volume: {
          measure: (done: (freeBytes: number | null) => void) => process.soon(() => done(this.freeBytes(id))),
          releaseReserve: () => void this.reserves.push(`${id} released`),
          restoreReserve: () => void this.reserves.push(`${id} restored`),
        },
        memory: {
          measure: (usedBytes: number) =>
            ({ kind: "heap", usedBytes, limitBytes: this.memoryBytes(id) }) as const,
        },
        random: this.#options.random,
      },
      settings: { ...this.#settings, commandVersion: this.commandVersions.get(id) ?? commandVersion },
      observer: {
        ...silentObserver,
        raft: (event: RaftEvent) => this.events.push({ member: id, event }),
        listenerFailed: (error: unknown) => this.onListenerFailure(error),
        fatal: (error: unknown) => this.onFatal(id, error),
      },
    };
    const { boot, snapshot } = recovered;
    const registry = Machine.load(snapshot.records);
    const replica = new Replica(options, { boot, base: snapshot.base, registry });
    this.#running.set(id, { replica, process });
    replica.start();
    process.every(this.#settings.raft.tickMs, () => {
      probe();
      replica.tick();
    });
    return replica;
  }

  /** Ends a member at once, as kill -9 does. Its peers notice that its connections end. */
  crash(id: NodeId): void {
    this.#running.get(id)?.process.end();
    this.#running.delete(id);
    for (const request of this.#openRequests) if (request.to === id) request.breakOff();
    for (const [other, { replica }] of this.#running) {
      if (!this.isCut(id, other))
        this.time.after(this.#latencyMs, () => this.#running.has(other) && replica.streamLost(id));
    }
  }

  restart(id: NodeId): Replica {
    this.crash(id);
    return this.start(id);
  }

  /** From now on nothing passes between the two. */
  cut(one: NodeId, other: NodeId): void {
    this.#cuts.add(linkOf(one, other));
  }

  isolate(id: NodeId): void {
    for (const other of this.ids) if (other !== id) this.cut(id, other);
  }

  heal(): void {
    this.#cuts.clear();
  }

  isCut(one: NodeId, other: NodeId): boolean {
    return this.#cuts.has(linkOf(one, other));
  }

  /** Waits for a leader that a majority follows. */
  waitForLeader(limitMs = 20_000): NodeId {
    const find = (): NodeId | null => {
      for (const id of this.running) {
        const followers = this.running.filter((other) => this.replica(other).leader() === id);
        if (this.replica(id).isLeader && followers.length > this.ids.length / 2) return id;
      }
      return null;
    };
    this.time.runUntil(() => find() !== null, limitMs, "a leader that a majority follows");
    return find()!;
  }

  /** Submits a command and waits for the answer. */
  submit(
    id: NodeId,
    command: Command,
    options: { readonly timeoutMs?: number; readonly idempotencyKey?: string } = {},
  ): WriteResponse {
    let answer: WriteResponse | null = null;
    const { timeoutMs = 5000, idempotencyKey = null } = options;
    this.replica(id).writes.submit(command, { timeoutMs, idempotencyKey, by: null }, (end) => {
      answer = end;
    });
    this.time.runUntil(() => answer !== null, timeoutMs + 1000, `an answer to ${command.kind} at ${id}`);
    return answer!;
  }

  /** Like `submit`, but throws if the command fails. */
  mustSubmit(id: NodeId, command: Command): Extract<CommandResult, { ok: true }> {
    const end = this.submit(id, command);
    if (end.kind === "error") throw end.error;
    if (!end.result.ok) throw new Error(`${command.kind} failed: ${end.result.detail}`);
    return end.result;
  }

  /** Waits until all running members have applied everything and have the same state. */
  waitForAgreement(limitMs = 20_000): void {
    const isSettled = (id: NodeId): boolean => {
      const { appliedIndex, commitIndex, lastIndex } = this.replica(id).status;
      return appliedIndex === lastIndex && commitIndex === lastIndex;
    };
    const states = (): string[] =>
      this.running.map(
        (id) => `${this.replica(id).status.appliedIndex} ${this.replica(id).registry.stateHash()}`,
      );
    this.time.runUntil(
      () => this.running.every(isSettled) && new Set(states()).size === 1,
      limitMs,
      "equal state on all members",
    );
  }

  get #latencyMs(): number {
    return this.#options.latencyMs ?? 1;
  }

  #network(self: NodeId, process: VirtualProcess): PeerNetwork {
    const handlerOf = (id: NodeId): PeerHandler | null =>
      this.isCut(self, id) ? null : (this.#running.get(id)?.replica ?? null);
    const later = (task: () => void): void => void this.time.after(this.#latencyMs, task);
    return {
      send: (message) => {
        if (!this.messageFilter(message)) return;
        later(() => handlerOf(message.to)?.receive(message));
      },
      request: (to, request, timeoutMs, done) => this.#request(self, process, to, request, timeoutMs, done),
      setPeers: () => {},
      fetchSnapshot: (from, meta, onChunk, done) =>
        this.#fetch(process, () => handlerOf(from), meta, onChunk, done),
      probe: ({ id }, done) =>
        process.after(2 * this.#latencyMs, () => {
          const works = handlerOf(id) !== null && this.canDial(id, self);
          done(works ? null : { cause: "connection", detail: "connection refused" });
        }),
      connection: (id) => {
        const peer = handlerOf(id);
        const commandVersion = peer?.commandVersions.known ?? null;
        return {
          connected: peer !== null && this.canDial(id, self),
          version: "0.0.0",
          commandVersion,
        };
      },
    };
  }

  #request(
    self: NodeId,
    process: VirtualProcess,
    to: NodeId,
    request: PeerRequest,
    timeoutMs: number,
    done: (outcome: PeerOutcome) => void,
  ): void {
    let isOver = false;
    const end = (outcome: PeerOutcome): void => {
      if (isOver) return;
      isOver = true;
      this.#openRequests.delete(open);
      process.soon(() => done(outcome));
    };
    const open = { to, breakOff: () => end({ kind: "broken", reason: "connection reset" }) };
    this.#openRequests.add(open);
    process.after(timeoutMs, () => end({ kind: "broken", reason: `no answer in ${timeoutMs} ms` }));
    this.time.after(this.#latencyMs, () => {
      const handler = this.isCut(self, to) ? null : this.#running.get(to)?.replica;
      if (handler === null) return;
      if (handler === undefined || !this.canDial(to, self))
        return end({ kind: "notSent", reason: "connection refused" });
      handler.handleRequest(self, request, (reply) => {
        if (this.isCut(self, to) || this.replyFilter(to, request) === "lost") return;
        this.time.after(this.#latencyMs, () => end({ kind: "response", response: reply }));
      });
    });
  }

  #fetch(
    process: VirtualProcess,
    source: () => PeerHandler | null,
    meta: SnapshotMeta,
    onChunk: (chunk: Uint8Array, taken: StorageDone) => void,
    done: (failure: { readonly message: string } | null) => void,
  ): void {
    const fetchFrom = (position: number): void => {
      const handler = source();
      if (position > 0 && this.fetchesToBreak > 0) {
        this.fetchesToBreak -= 1;
        return done({ message: "the connection broke" });
      }
      if (handler === null) return process.soon(() => done({ message: "the source is away" }));
      handler.readSnapshot(meta.id, position, (chunk) => {
        process.after(this.#latencyMs, () => {
          if (chunk === undefined) return done({ message: "no longer offered" });
          if (chunk === null) return done(null);
          onChunk(chunk, (failure) => (failure === null ? fetchFrom(position + 1) : done(failure)));
        });
      });
    };
    fetchFrom(0);
  }
}

function linkOf(one: NodeId, other: NodeId): string {
  return one < other ? `${one} ${other}` : `${other} ${one}`;
}
