/**
 * The network between members. Messages can be delayed, lost, repeated and reordered. Requests end with one
 * of three outcomes. Members refuse connections by the same rule as the real transport.
 */

import { decode, encode } from "../../../src/base/lib/message-pack.ts";
import type { Message } from "../../../src/cluster/raft/messages.ts";
import type { EntryId, Index, NodeId, SnapshotMeta } from "../../../src/cluster/raft/types.ts";
import { messageToArray, readMessage } from "../../../src/cluster/raft/wire.ts";
import type {
  PeerHandler,
  PeerNetwork,
  PeerOutcome,
  PeerResponse,
  PeerRequest,
  StorageDone,
} from "../../../src/cluster/replica/ports.ts";
import { acceptsIncarnation } from "../../../src/cluster/transport/handshake.ts";
import type { VirtualTime } from "../../support/time/virtual-time.ts";
import type { Random } from "../random.ts";
import { Links } from "./links.ts";
import type { SimProcess } from "./process.ts";

export interface NetworkOptions {
  /** Every message takes this long, and on average `jitterMs` more. */
  readonly latencyMs: number;
  readonly jitterMs: number;
  readonly lossChance: number;
  readonly duplicateChance: number;
  /** Whether messages between two members can overtake each other. */
  readonly reorders: boolean;
  /** Whether messages are encoded and decoded. */
  readonly encodes: boolean;
  /** The chance that a message is delayed by up to `stragglerMs`, which is longer than an election takes. */
  readonly stragglerChance: number;
  readonly stragglerMs: number;
}

/** A running process in the network. */
export interface Endpoint {
  readonly id: NodeId;
  readonly incarnation: string;
  readonly process: SimProcess;
  readonly handler: PeerHandler;
  /** By its own membership: the incarnation of each member. */
  known: ReadonlyMap<NodeId, string>;
  /** The log position of that membership. */
  membershipAt: EntryId;
}

export interface NetworkHooks {
  /** A process sends a message. */
  readonly sending: (from: Endpoint, message: Message) => void;
  /** A message, a request or a reply arrives. This counts as an event. */
  readonly arrived: (
    what: string,
    from: NodeId,
    to: NodeId,
    message: Message | null,
    delayMs: number,
  ) => void;
  /** A process refuses a connection because of who the other one is. */
  readonly refused: (judge: Endpoint, other: Endpoint) => void;
  /** The last chunk of a snapshot has arrived. */
  readonly snapshotReceived: (to: NodeId, from: NodeId) => void;
}

/** A message on its way. */
interface Sent {
  readonly sender: Endpoint;
  readonly message: Message;
  readonly sentAtMs: number;
  /** The process that it was sent to. */
  readonly receiver: Endpoint | undefined;
}

/** A chunk of a snapshot that was lost is requested again after this time, up to `chunkTriesMax` times. */
const chunkRetryMs = 20;
const chunkTimeoutMs = 500;
const chunkTriesMax = 5;

/** TCP loses a request only together with its connection. The transport notices that after this time. */
const silenceMs = 3_000;

export class SimNetwork {
  readonly links = new Links();
  readonly #time: VirtualTime;
  readonly #random: Random;
  readonly #stragglers: Random;
  readonly #options: NetworkOptions;
  readonly #hooks: NetworkHooks;
  readonly #endpoints = new Map<NodeId, Endpoint>();
  /** By link: when the newest message arrives. Without reordering, later messages arrive after it. */
  readonly #arrivals = new Map<NodeId, Map<NodeId, number>>();
  readonly #openRequests = new Set<{ readonly to: Endpoint; readonly breakOff: () => void }>();
  /** Decides which messages are held back now. */
  #isHeldUp: ((message: Message) => boolean) | null = null;
  #heldUp: Sent[] = [];
  readonly #receivedSnapshots = new Map<NodeId, Index>();
  /** Set by the nemesis. */
  extraLoss = 0;
  extraLatencyMs = 0;
  /** The chance that the connection of a forwarded write breaks, beyond `stragglerChance`. */
  extraBreaks = 0;
  /** From then on no message is lost or repeated. */
  #isCalm = false;

  constructor(options: {
    readonly time: VirtualTime;
    readonly random: Random;
    /** Decides which messages are delayed for long. */
    readonly stragglers: Random;
    readonly network: NetworkOptions;
    readonly hooks: NetworkHooks;
  }) {
    this.#time = options.time;
    this.#random = options.random;
    this.#stragglers = options.stragglers;
    this.#options = options.network;
    this.#hooks = options.hooks;
  }

  /** Heals everything. There are no more faults after this. */
  calm(): void {
    this.links.heal();
    this.extraLoss = 0;
    this.extraLatencyMs = 0;
    this.#isCalm = true;
  }

  get #lossChance(): number {
    return this.#isCalm ? 0 : this.#options.lossChance + this.extraLoss;
  }

  /** From now on these messages are held back until `letGo`, and others overtake them. */
  holdUp(isHeldUp: (message: Message) => boolean): void {
    this.#isHeldUp = isHeldUp;
  }

  get heldUp(): readonly Message[] {
    return this.#heldUp.map(({ message }) => message);
  }

  letGo(): void {
    this.#isHeldUp = null;
    const heldUp = this.#heldUp;
    this.#heldUp = [];
    for (const sent of heldUp) this.#arriveAfter(this.#delayMs(sent.sender.id, sent.message.to), sent, true);
  }

  /** The last index of the newest snapshot of which this member has all chunks. 0 for none. */
  receivedSnapshot(id: NodeId): Index {
    return this.#receivedSnapshots.get(id) ?? 0;
  }

  attach(endpoint: Endpoint): void {
    this.#endpoints.set(endpoint.id, endpoint);
  }

  /** The process has ended. Its connections end at once, and its peers notice. */
  detach(id: NodeId): void {
    const gone = this.#endpoints.get(id);
    if (gone === undefined) return;
    this.#endpoints.delete(id);
    for (const request of this.#openRequests) if (request.to === gone) request.breakOff();
    for (const other of this.#endpoints.values()) this.#loseStream(other, id);
  }

  /** All connections of a member break and are opened again. */
  resetConnections(id: NodeId): void {
    const self = this.#endpoints.get(id);
    if (self === undefined) return;
    for (const request of this.#openRequests) if (request.to === self) request.breakOff();
    for (const other of this.#endpoints.values()) {
      if (other.id === id) continue;
      this.#loseStream(other, id);
      this.#loseStream(self, other.id);
    }
  }

  /** The network as one process uses it. `self` may still lack its handler, which needs this object first. */
  portFor(self: Endpoint): PeerNetwork {
    return {
      send: (message) => this.#send(self, message),
      request: (to, request, timeoutMs, done) => this.#request(self, to, request, timeoutMs, done),
      setPeers: (members, at) => {
        self.membershipAt = at;
        self.known = new Map(members.map((member) => [member.id, member.incarnation]));
      },
      fetchSnapshot: (from, meta, onChunk, done) => this.#fetch(self, from, meta, onChunk, done),
      probe: ({ id }, done) =>
        self.process.after(2 * this.#options.latencyMs, () => {
          const works = this.#reach(self, id) !== null && this.links.canOpen(self.id, id);
          done(works ? null : { cause: "connection", detail: "no connection in time" });
        }),
      connection: (id) => {
        const peer = this.#reach(self, id);
        const commandVersion = peer?.handler.commandVersions.known ?? null;
        return { connected: peer !== null, version: "0.0.0", commandVersion };
      },
    };
  }

  #send(self: Endpoint, message: Message): void {
    this.#hooks.sending(self, message);
    const { duplicateChance, encodes } = this.#options;
    if (this.links.isCut(self.id, message.to) || this.#random.chance(this.#lossChance)) return;
    const sent = encodes ? copyOf(message) : message;
    this.#deliver(self, sent);
    if (!this.#isCalm && this.#random.chance(duplicateChance)) this.#deliver(self, sent);
  }

  #deliver(sender: Endpoint, message: Message): void {
    const sent = { sender, message, sentAtMs: this.#time.nowMs, receiver: this.#endpoints.get(message.to) };
    if (this.#isHeldUp?.(message) === true) return void this.#heldUp.push(sent);
    const { stragglerChance, stragglerMs } = this.#options;
    const straggles = !this.#isCalm && this.#stragglers.chance(stragglerChance);
    const delayMs =
      this.#delayMs(sender.id, message.to) + (straggles ? this.#stragglers.between(0, stragglerMs) : 0);
    this.#arriveAfter(delayMs, sent, straggles);
  }

  #arriveAfter(delayMs: number, { sender, message, sentAtMs, receiver }: Sent, straggles: boolean): void {
    this.#time.plan(delayMs, () => {
      // The message belongs to a connection between two processes, and is lost if one of them ends.
      if (straggles && (sender.process.hasEnded || receiver?.process.hasEnded !== false)) return;
      const target = this.#reach(sender, message.to);
      if (target === null) {
        if (this.#random.chance(0.2)) sender.process.run(() => sender.handler.unreachable(message.to));
        return;
      }
      this.#hooks.arrived(message.type, sender.id, target.id, message, this.#time.nowMs - sentAtMs);
      target.process.run(() => target.handler.receive(message));
    });
  }

  /**
   * The process that gets what `from` sends to `to`. Null if there is none, or if the two refuse each other.
   */
  #reach(from: Endpoint, to: NodeId): Endpoint | null {
    const target = this.#endpoints.get(to);
    if (target === undefined || this.links.isCut(from.id, to)) return null;
    return this.#takes(from, target) && this.#takes(target, from) ? target : null;
  }

  #takes(judge: Endpoint, other: Endpoint): boolean {
    const known = judge.known.get(other.id) ?? null;
    const takes = acceptsIncarnation(judge, known, other);
    if (!takes) this.#hooks.refused(judge, other);
    return takes;
  }

  #delayMs(from: NodeId, to: NodeId): number {
    const { latencyMs, jitterMs, reorders } = this.#options;
    const delayMs = latencyMs + this.extraLatencyMs + this.#random.exponential(jitterMs);
    if (reorders) return delayMs;
    const arrivals = this.#arrivals.get(from) ?? new Map<NodeId, number>();
    this.#arrivals.set(from, arrivals);
    const arrival = Math.max(this.#time.nowMs + delayMs, arrivals.get(to) ?? 0);
    arrivals.set(to, arrival);
    return arrival - this.#time.nowMs;
  }

  #loseStream(endpoint: Endpoint, peer: NodeId): void {
    if (this.links.isCut(peer, endpoint.id)) return;
    this.#time.plan(this.#delayMs(peer, endpoint.id), () => {
      endpoint.process.run(() => endpoint.handler.streamLost(peer));
    });
  }

  #request(
    self: Endpoint,
    to: NodeId,
    request: PeerRequest,
    timeoutMs: number,
    done: (outcome: PeerOutcome) => void,
  ): void {
    let isOver = false;
    let open: { to: Endpoint; breakOff: () => void } | null = null;
    const end = (outcome: PeerOutcome): void => {
      if (isOver) return;
      isOver = true;
      if (open !== null) this.#openRequests.delete(open);
      self.process.soon(() => done(outcome));
    };
    self.process.after(timeoutMs, () => end({ kind: "broken", reason: `no answer in ${timeoutMs} ms` }));
    const lateMs = this.#maybeBreak(request, end);
    const lose = (): void =>
      void self.process.after(silenceMs, () => end({ kind: "broken", reason: "silence" }));
    if (lateMs === Infinity || this.#isLost(self.id, to)) return lose();
    this.#time.plan(this.#delayMs(self.id, to) + lateMs, () => {
      const target = this.#reach(self, to);
      if (this.links.isCut(self.id, to)) return lose();
      if (target === null) return end({ kind: "notSent", reason: "connection refused" });
      open = { to: target, breakOff: () => end({ kind: "broken", reason: "connection reset" }) };
      if (!isOver) this.#openRequests.add(open);
      this.#hooks.arrived(`ask ${request.kind}`, self.id, to, null, 0);
      const reply = (answer: PeerResponse): void => this.#reply(target, self, answer, end);
      target.process.run(() => target.handler.handleRequest(self.id, request, reply));
    });
  }

  /** A request whose connection breaks may still arrive. Returns how much later, or Infinity if it is lost. */
  #maybeBreak({ kind }: PeerRequest, end: (outcome: PeerOutcome) => void): number {
    const { stragglerChance, stragglerMs } = this.#options;
    if (this.#isCalm || (kind !== "propose" && kind !== "withdraw")) return 0;
    if (!this.#stragglers.chance(stragglerChance + this.extraBreaks)) return 0;
    end({ kind: "broken", reason: "connection reset" });
    return this.#stragglers.pick([0, this.#stragglers.between(0, stragglerMs), Infinity]);
  }

  #reply(target: Endpoint, self: Endpoint, answer: PeerResponse, end: (outcome: PeerOutcome) => void): void {
    if (this.#isLost(target.id, self.id)) return;
    this.#time.plan(this.#delayMs(target.id, self.id), () => {
      if (this.links.isCut(target.id, self.id)) return;
      this.#hooks.arrived(`answer ${answer.kind}`, target.id, self.id, null, 0);
      end({ kind: "response", response: answer });
    });
  }

  /** TCP sends lost data again, so requests are lost less often. */
  #isLost(from: NodeId, to: NodeId): boolean {
    return this.links.isCut(from, to) || this.#random.chance(this.#lossChance / 2);
  }

  #fetch(
    self: Endpoint,
    from: NodeId,
    meta: SnapshotMeta,
    onChunk: (chunk: Uint8Array, taken: StorageDone) => void,
    done: (failure: { readonly message: string } | null) => void,
  ): void {
    const ask = (position: number, tries: number): void => {
      const source = this.#reach(self, from);
      if (source === null || this.#isLost(self.id, from)) return again(position, tries);
      let isOver = false;
      self.process.after(chunkTimeoutMs, () => {
        if (isOver) return;
        isOver = true;
        again(position, tries);
      });
      source.process.run(() =>
        source.handler.readSnapshot(meta.id, position, (chunk) => {
          this.#time.plan(this.#delayMs(from, self.id), () => {
            if (isOver) return;
            isOver = true;
            this.#hooks.arrived("chunk", from, self.id, null, 0);
            self.process.run(() => take(position, chunk));
          });
        }),
      );
    };
    const again = (position: number, tries: number): void => {
      if (tries >= chunkTriesMax)
        return self.process.soon(() => done({ message: "the source does not answer" }));
      self.process.after(chunkRetryMs, () => ask(position, tries + 1));
    };
    const take = (position: number, chunk: Uint8Array | null | undefined): void => {
      if (chunk === undefined) return done({ message: "no longer offered" });
      if (chunk === null) {
        this.#receivedSnapshots.set(self.id, meta.last.index);
        this.#hooks.snapshotReceived(self.id, from);
        return done(null);
      }
      onChunk(chunk, (failure) => (failure === null ? ask(position + 1, 0) : done(failure)));
    };
    self.process.soon(() => ask(0, 0));
  }
}

/** A copy that was encoded and decoded, and shares no objects with the sender. */
function copyOf(message: Message): Message {
  return decode(Buffer.from(encode(messageToArray(message))), "message", readMessage);
}
