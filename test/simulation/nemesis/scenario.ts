/**
 * Scenarios cause one rare situation step by step. Each step is a fault that may really happen, and between
 * the steps the scenario waits until the members have got far enough. Random faults would hardly ever cause
 * four such steps in this order.
 *
 * A scenario reads the members' state to choose its moment, but never changes it. There are no random faults
 * meanwhile.
 */

import { isJoint } from "../../../src/cluster/raft/membership.ts";
import type { Random } from "../random.ts";
import type { SimMember } from "../world/member.ts";
import type { NemesisWorld } from "./nemesis.ts";

/** A condition to wait for, and the timeout in shortest election timeouts. */
export interface Wait {
  readonly until: () => boolean;
  readonly timeouts: number;
}

/**
 * Each `yield` returns whether the condition became true in time. A `finally` block ends all faults, however
 * the scenario ends.
 */
export type Scenario = Generator<Wait, void, boolean>;

/** A cluster in which everything works: the start of every scenario. */
export interface Setup {
  readonly world: NemesisWorld;
  readonly random: Random;
  readonly leader: SimMember;
  /** All voters but the leader, in random order. */
  readonly followers: readonly SimMember[];
}

/**
 * The mean pause before each scenario, in shortest election timeouts. Most of a run has only random faults.
 */
const pauseTimeouts = 12;

/** How long to wait for a cluster in which everything works. */
const settleTimeouts = 8;

export class Scenarios {
  readonly #world: NemesisWorld;
  readonly #random: Random;
  readonly #scenarios: readonly ((setup: Setup) => Scenario)[];
  readonly #unitMs: number;
  #current: Scenario | null = null;
  #wait: Wait | null = null;
  #isStopped = false;

  constructor(options: {
    readonly world: NemesisWorld;
    readonly random: Random;
    /** The scenarios of this run. */
    readonly scenarios: readonly ((setup: Setup) => Scenario)[];
    /** A shortest election timeout. */
    readonly unitMs: number;
  }) {
    this.#world = options.world;
    this.#random = options.random;
    this.#scenarios = options.scenarios;
    this.#unitMs = options.unitMs;
  }

  get isUnderWay(): boolean {
    return this.#current !== null;
  }

  start(): void {
    if (this.#scenarios.length > 0) this.#pause();
  }

  stop(): void {
    this.#isStopped = true;
    this.#current?.return();
    this.#end();
  }

  /** Call this after every step of a member: the condition may be true now. */
  look(): void {
    const wait = this.#wait;
    if (wait?.until() !== true) return;
    this.#wait = null;
    // Continues after the member's present step, but before anything that it has sent arrives.
    this.#world.time.plan(0, () => this.#goOn(true));
  }

  #pause(): void {
    this.#world.time.plan(this.#random.exponential(pauseTimeouts * this.#unitMs), () => {
      if (this.#isStopped) return;
      this.#current = this.#play();
      this.#goOn(true);
    });
  }

  #goOn(hasCome: boolean): void {
    if (this.#current === null) return;
    const { done, value } = this.#current.next(hasCome);
    if (done === true) {
      this.#end();
      return this.#pause();
    }
    this.#wait = value;
    this.#world.time.plan(value.timeouts * this.#unitMs, () => {
      if (this.#wait !== value) return;
      this.#wait = null;
      this.#goOn(false);
    });
  }

  #end(): void {
    this.#current = null;
    this.#wait = null;
  }

  *#play(): Scenario {
    this.#world.network.links.heal();
    if (!(yield { until: () => setupOf(this.#world) !== null, timeouts: settleTimeouts })) return;
    const setup = setupOf(this.#world);
    if (setup === null) return;
    const script = this.#random.pick(this.#scenarios);
    yield* script({
      world: this.#world,
      random: this.#random,
      leader: setup.leader,
      followers: this.#random.shuffled(setup.followers),
    });
  }
}

/** Null if a member is down, paused or damaged, or does not follow the leader. */
function setupOf(world: NemesisWorld): Pick<Setup, "leader" | "followers"> | null {
  if (world.operator.isBusy || world.damagedDisks.size > 0) return null;
  const membership = world.membership();
  if (isJoint(membership)) return null;
  const voters = world.members().filter(({ id }) => membership.voters.includes(id));
  const leader = voters.find(({ replica }) => replica?.isLeader === true);
  if (leader === undefined || voters.length < membership.voters.length) return null;
  const isWell = ({ core, process, diskQueue, isStopping }: SimMember): boolean =>
    core?.leader === leader.id &&
    core.term === leader.core?.term &&
    process?.isPaused === false &&
    !diskQueue.isHung &&
    !isStopping;
  return voters.every(isWell) ? { leader, followers: voters.filter((voter) => voter !== leader) } : null;
}
