/** Injects faults at random times. The seed decides which kinds and how often. */

import type { Membership, NodeId } from "../../../src/cluster/raft/types.ts";
import type { VirtualTime } from "../../support/time/virtual-time.ts";
import type { Checkers } from "../checkers/checkers.ts";
import type { FaultKind, FaultWeights, SimulationOptions } from "../options.ts";
import type { Random } from "../random.ts";
import type { Violate } from "../violation.ts";
import type { SimMember } from "../world/member.ts";
import { partitionShapes } from "../world/links.ts";
import type { SimNetwork } from "../world/network.ts";
import type { DamagedDisks } from "./damaged-disks.ts";
import { cutOffLeader } from "./cut-off-leader.ts";
import { askForTransfer } from "./transfer-leadership.ts";
import type { Operator } from "./operator.ts";
import type { AddressChanges } from "./address-changes.ts";

export interface NemesisWorld {
  readonly time: VirtualTime;
  readonly network: SimNetwork;
  readonly damagedDisks: DamagedDisks;
  readonly operator: Operator;
  readonly addressChanges: AddressChanges;
  members(): readonly SimMember[];
  /** The newest committed membership. */
  membership(): Membership;
  /** Every membership that may be in force at some member. */
  memberships(): readonly Membership[];
  crash(member: SimMember, withPower: boolean): void;
  start(member: SimMember): void;
  /**
   * Gives the member an empty disk and starts it, so that it waits to be added. Returns its new incarnation.
   */
  replaceDisk(member: SimMember): string;
  /** Flips a bit in the log, where the member must notice it. Returns false if there is no such bit. */
  rotLog(member: SimMember): boolean;
  /** Flips a bit in the state snapshot. */
  rotSnapshot(member: SimMember): void;
  jumpClock(member: SimMember, ms: number): void;
  /** A process was paused for this long. When it continues, messages that it got before may be that old. */
  paused(ms: number): void;
  /** A scenario has sent a write with this timeout. */
  asked(timeoutMs: number): void;
  faulted(kind: string, member: NodeId | null): void;
  /** Whether a scenario is running. There are no random faults meanwhile. */
  readonly isInScenario: boolean;
  readonly options: SimulationOptions;
  /** A shortest election timeout. */
  readonly unitMs: number;
  readonly violate: Violate;
  readonly checkers: Checkers;
  /** The operator starts to replace the member that lost its disk, and has finished. */
  replacing(member: SimMember): void;
  replaced(member: SimMember): void;
}

export class Nemesis {
  readonly #world: NemesisWorld;
  readonly #random: Random;
  readonly #weights: readonly (readonly [weight: number, kind: FaultKind])[];
  readonly #everyMs: number;
  readonly #unitMs: number;
  #isStopped = false;

  constructor(options: {
    readonly world: NemesisWorld;
    readonly random: Random;
    readonly weights: FaultWeights;
    readonly everyMs: number;
    /** A shortest election timeout. */
    readonly unitMs: number;
  }) {
    this.#world = options.world;
    this.#random = options.random;
    this.#weights = Object.entries(options.weights)
      .filter(([, weight]) => weight > 0)
      .map(([kind, weight]) => [weight, kind as FaultKind]);
    this.#everyMs = options.everyMs;
    this.#unitMs = options.unitMs;
  }

  start(): void {
    if (this.#weights.some(([, kind]) => kind !== "heal")) this.#wait();
  }

  stop(): void {
    this.#isStopped = true;
  }

  #wait(): void {
    this.#world.time.plan(this.#random.exponential(this.#everyMs), () => {
      if (this.#isStopped) return;
      if (!this.#world.isInScenario) this.#strike(this.#random.weighted(this.#weights));
      this.#wait();
    });
  }

  /** The duration of a fault: up to a few election timeouts. */
  #aWhile(): number {
    return this.#random.exponential(this.#unitMs * this.#random.pick([0.3, 1, 4]));
  }

  #later(task: () => void): void {
    this.#world.time.plan(this.#aWhile(), () => {
      if (!this.#isStopped) task();
    });
  }

  #strike(kind: FaultKind): void {
    const { network } = this.#world;
    const member = this.#random.pick(this.#world.members());
    switch (kind) {
      case "partition": {
        const shape = this.#random.pick(partitionShapes);
        const ids = this.#world.members().map(({ id }) => id);
        if (this.#random.chance(0.7)) network.links.heal();
        // Losing the leader does the most harm.
        const leader = this.#random.chance(0.4) ? this.#leader() : null;
        const order = this.#random.shuffled(ids);
        const first = leader === null ? order : [leader.id, ...order.filter((id) => id !== leader.id)];
        network.links.partition(shape, first, this.#random);
        return this.#note(`partition ${shape}`, null);
      }
      case "splitLeader":
        return this.#splitLeader();
      case "heal":
        network.links.heal();
        this.#note("heal", null);
        return this.#random.chance(0.3) ? this.#crashAtReunion() : undefined;
      case "resetConnections":
        network.resetConnections(member.id);
        return this.#note(kind, member);
      case "badNetwork":
        return this.#badNetwork();
      case "crash":
      case "powerLoss":
        if (member.isDown) return;
        this.#world.crash(member, kind === "powerLoss");
        this.#startLater(member);
        return this.#note(kind, member);
      case "stop":
        return this.#stop(member);
      case "crashAll":
        return this.#crashAll();
      case "pause":
        return this.#pause((this.#random.chance(0.5) ? this.#leader() : null) ?? member);
      case "clockJump":
        if (member.isDown) return;
        this.#world.jumpClock(member, this.#random.exponential(this.#random.pick([5 * this.#unitMs, 3000])));
        return this.#note(kind, member);
      case "slowDisk":
      case "hangDisk":
      case "fullDisk":
        return this.#hurtDisk(kind, member);
      case "failDisk":
        if (member.replica === null) return;
        member.diskQueue.failsNext = true;
        this.#later(() => {
          member.diskQueue.failsNext = false;
        });
        return this.#note(kind, member);
      case "rotLog":
      case "rotSnapshot":
        return this.#rot(kind, member);
      case "wipe":
        return this.#wipe(member);
      case "transfer":
        return this.#transfer(member);
      case "membership":
        return this.#changeMembership(member);
      case "compact":
        member.process?.run(() => member.replica?.snapshotWriter.sync(() => {}));
        return this.#note(kind, member);
      case "readdress":
        return this.#readdress(member);
    }
  }

  /** The leader of the newest term. */
  #leader(): SimMember | null {
    let leader: SimMember | null = null;
    for (const member of this.#world.members()) {
      if (member.replica?.isLeader !== true) continue;
      if (leader === null || member.replica.term() > (leader.replica?.term() ?? 0)) leader = member;
    }
    return leader;
  }

  /**
   * Isolates the leader for so long that the others elect a new one. The old leader appends entries that
   * nobody commits, and then all meet again.
   */
  #splitLeader(): void {
    const { network } = this.#world;
    const leader = this.#leader();
    const ids = this.#world.members().map(({ id }) => id);
    if (leader === null || !cutOffLeader(network.links, leader.id, ids, this.#random)) return;
    this.#note("isolated leader", leader);
    this.#world.time.plan(this.#unitMs * this.#random.between(0.5, 5), () => {
      if (this.#isStopped) return;
      network.links.heal();
      this.#note("heal", null);
      if (this.#random.chance(0.4)) this.#crashAtReunion();
    });
  }

  /**
   * When the isolated members come back, the leader crashes, or all members do. Then another log has to win.
   */
  #crashAtReunion(): void {
    if (!this.#weights.some(([, kind]) => kind === "crash" || kind === "powerLoss")) return;
    if (this.#random.chance(0.4)) return this.#crashAll();
    const leader = this.#leader();
    if (leader === null) return;
    this.#world.crash(leader, this.#random.chance(0.5));
    this.#startLater(leader);
    this.#note("crash of the leader", leader);
  }

  #note(kind: string, member: SimMember | null): void {
    this.#world.faulted(kind, member?.id ?? null);
  }

  #startLater(member: SimMember): void {
    this.#later(() => this.#world.start(member));
  }

  #badNetwork(): void {
    const { network } = this.#world;
    network.extraLoss = this.#random.pick([0.1, 0.3, 0.6]);
    network.extraLatencyMs = this.#unitMs * this.#random.pick([0, 0.1, 0.5]);
    this.#later(() => {
      network.extraLoss = 0;
      network.extraLatencyMs = 0;
    });
    this.#note("badNetwork", null);
  }

  #crashAll(): void {
    const withPower = this.#random.chance(0.7);
    for (const member of this.#world.members()) {
      this.#world.crash(member, withPower);
      this.#startLater(member);
    }
    this.#note(withPower ? "powerLoss of all" : "crash of all", null);
  }

  /** Stops a member gracefully, as before an upgrade. If that takes too long, it is killed. */
  #stop(member: SimMember): void {
    const { process, replica } = member;
    if (process === null || replica === null) return;
    const end = (): void => {
      if (member.process !== process) return;
      this.#world.crash(member, this.#random.chance(0.3));
      this.#startLater(member);
    };
    member.isStopping = true;
    process.run(() => replica.stop(end));
    this.#world.time.plan(10 * this.#unitMs, () => {
      if (!this.#isStopped) end();
    });
    this.#note("stop", member);
  }

  #pause(member: SimMember): void {
    const { process } = member;
    if (process === null || process.isPaused) return;
    const pauseMs = this.#aWhile();
    process.pause();
    this.#world.time.plan(pauseMs, () => process.resume());
    this.#world.paused(pauseMs);
    this.#note("pause", member);
  }

  #hurtDisk(kind: "slowDisk" | "hangDisk" | "fullDisk", member: SimMember): void {
    const queues = [member.diskQueue, member.snapshotQueue];
    const slowness = kind === "slowDisk" ? this.#random.pick([3, 20, 100]) : 1;
    for (const diskQueue of queues) {
      if (kind === "slowDisk") diskQueue.slowness = slowness;
      if (kind === "hangDisk") diskQueue.isHung = true;
      if (kind === "fullDisk") diskQueue.isFull = true;
    }
    this.#later(() => {
      for (const diskQueue of queues) {
        if (kind === "slowDisk") diskQueue.slowness = 1;
        if (kind === "hangDisk") diskQueue.release();
        if (kind === "fullDisk") diskQueue.isFull = false;
      }
    });
    this.#note(kind, member);
  }

  #rot(kind: "rotLog" | "rotSnapshot", member: SimMember): void {
    if (!this.#world.damagedDisks.mayDamage(member.id, this.#world.memberships())) return;
    this.#world.crash(member, true);
    if (kind === "rotLog" && !this.#world.rotLog(member)) return this.#startLater(member);
    if (kind === "rotSnapshot") this.#world.rotSnapshot(member);
    this.#world.damagedDisks.damage(member.id, "rotten");
    this.#startLater(member);
    this.#note(kind, member);
  }

  /** A member that is down gets its new addresses when it starts. */
  #readdress(member: SimMember): void {
    const { isDown } = member;
    this.#world.addressChanges.move(member);
    if (!isDown) this.#startLater(member);
  }

  #replaceDisk(member: SimMember): string {
    if (this.#weights.some(([, kind]) => kind === "readdress")) this.#world.addressChanges.replacing(member);
    return this.#world.replaceDisk(member);
  }

  #wipe(member: SimMember): void {
    if (!this.#world.damagedDisks.mayDamage(member.id, this.#world.memberships())) return;
    this.#world.damagedDisks.damage(member.id, "replaced");
    const incarnation = this.#replaceDisk(member);
    this.#world.operator.pursue({
      id: member.id,
      incarnation,
      reached: () => {
        this.#world.damagedDisks.repair(member.id);
        this.#world.replaced(member);
      },
    });
    this.#note("wipe", member);
    this.#world.replacing(member);
  }

  #transfer(member: SimMember): void {
    const to = this.#random.chance(0.5) ? null : this.#random.pick(this.#world.members()).id;
    askForTransfer(member, to);
    this.#note("transfer", member);
  }

  /** Removes an undamaged member, and adds it again later with an empty disk. */
  #changeMembership(member: SimMember): void {
    const { damagedDisks, operator } = this.#world;
    const memberships = this.#world.memberships();
    const isSafe = memberships.every((membership) => damagedDisks.mayRemove(member.id, membership));
    if (operator.isBusy || damagedDisks.size > 0 || !isSafe) return;
    operator.pursue({
      id: member.id,
      incarnation: null,
      reached: () => {
        damagedDisks.damage(member.id, "replaced");
        const comeBack = (): void => {
          const incarnation = this.#replaceDisk(member);
          operator.pursue({ id: member.id, incarnation, reached: () => damagedDisks.repair(member.id) });
        };
        this.#later(comeBack);
      },
    });
    this.#note("membership", member);
  }
}
