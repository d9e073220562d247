/**
 * Connects to each other member now and then, as a restarted process would. An open connection proves only that this
 * worked once: since then a firewall, a name, a certificate or the secret may have changed.
 */

import { isKnown, type Weakness } from "../../../api/diagnosis/tolerance.ts";
import type { Member, NodeId } from "../../raft/types.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { ProbeFailure } from "../ports.ts";
import type { ReplicaOptions } from "../settings.ts";

/** The pause after a failure, in intervals of reports. */
const retryIntervals = 1;

/** How long `confirm` waits, in the same unit. That is enough for a failure and its repetition. */
const confirmIntervals = 1.25;

/** The probes of one peer, since its connection last opened or closed. */
interface Probing {
  readonly incarnation: string;
  readonly isConnected: boolean;
  /** A failure counts from the second in a row, so that one lost packet or one pause raises no alarm. */
  result: ProbeFailure | "passed" | "unknown";
  hasJustFailed: boolean;
  isUnderWay: boolean;
  dueAtMs: number;
  endedAtMs: number;
}

export class PeerProbes {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #peers = new Map<NodeId, Probing>();

  constructor(options: ReplicaOptions, driver: RaftDriver) {
    this.#options = options;
    this.#driver = driver;
  }

  /** Returns the peers whose connection has opened or closed. They may be other processes now, with other files. */
  tick(nowMs: number): readonly NodeId[] {
    const changed: NodeId[] = [];
    const others = this.#others;
    for (const member of others) {
      const probing = this.#current(member) ?? this.#begin(member, changed);
      if (!probing.isUnderWay && nowMs >= probing.dueAtMs) this.#probe(member, probing);
    }
    for (const id of this.#peers.keys()) if (!others.some((one) => one.id === id)) this.#peers.delete(id);
    return changed;
  }

  /** This member has read a new certificate or secret. */
  repeatNow(): void {
    for (const probing of this.#peers.values()) probing.dueAtMs = -Infinity;
  }

  /** Like `weaknesses`, from probes of this moment. A probe that has not passed in time does not count as passed. */
  confirm(done: (weaknesses: readonly Weakness[]) => void): void {
    const { ports, settings } = this.#options;
    const startedMs = ports.clock.monotonicMs();
    // However often this is called, a peer is tried only once in an interval.
    const sinceMs = startedMs - settings.reportIntervalMs;
    for (const probing of this.#peers.values())
      if (probing.endedAtMs < sinceMs && !probing.isUnderWay) probing.dueAtMs = -Infinity;
    const look = (): void => {
      const found = this.#weaknessesUnless(
        ({ hasJustFailed, isUnderWay, dueAtMs }) => !hasJustFailed && !isUnderWay && dueAtMs > -Infinity,
      );
      const isLate = ports.clock.monotonicMs() - startedMs >= confirmIntervals * settings.reportIntervalMs;
      if (isLate || found.every(isKnown)) done(found);
      else ports.scheduler.after(settings.raft.tickMs, look);
    };
    look();
  }

  /** One for each member to which a new connection is not known to work. */
  get weaknesses(): readonly Weakness[] {
    return this.#weaknessesUnless(() => true);
  }

  /** `isValid`: whether a probe that has passed still counts. */
  #weaknessesUnless(isValid: (probing: Probing) => boolean): readonly Weakness[] {
    const member = this.#options.self.id;
    return this.#others.flatMap((other): readonly Weakness[] => {
      const { id: peer } = other;
      const probing = this.#current(other);
      if (probing?.result === "passed" && isValid(probing)) return [];
      if (typeof probing?.result === "object") return [{ member, peer, ...probing.result }];
      return [
        {
          member,
          peer,
          cause: "unknown",
          detail: `a new connection from ${member} to ${peer} is not confirmed yet`,
        },
      ];
    });
  }

  get #others(): readonly Member[] {
    return this.#driver.core.membership.members.filter(({ id }) => id !== this.#options.self.id);
  }

  /** Null if the results are those of an earlier connection. */
  #current({ id, incarnation }: Member): Probing | null {
    const probing = this.#peers.get(id);
    const { connected } = this.#options.ports.peers.connection(id);
    return probing?.isConnected === connected && probing.incarnation === incarnation ? probing : null;
  }

  #begin({ id, incarnation }: Member, changed: NodeId[]): Probing {
    const probing: Probing = {
      incarnation,
      isConnected: this.#options.ports.peers.connection(id).connected,
      result: "unknown",
      hasJustFailed: false,
      isUnderWay: false,
      dueAtMs: -Infinity,
      endedAtMs: -Infinity,
    };
    this.#peers.set(id, probing);
    changed.push(id);
    return probing;
  }

  /**
   * By the wall clock, so that a member makes and accepts all its handshakes together. With five idle members, that
   * takes about a quarter less CPU than scattered probes. A wrong clock never makes the pause longer.
   */
  #untilNextProbeMs(): number {
    const { ports, settings } = this.#options;
    const everyMs = settings.probeEveryReports * settings.reportIntervalMs;
    return everyMs - (ports.clock.wallMs() % everyMs);
  }

  #probe(member: Member, probing: Probing): void {
    const { ports, settings } = this.#options;
    probing.isUnderWay = true;
    probing.dueAtMs = Infinity;
    ports.peers.probe(member, (failure) => {
      if (failure === null) probing.result = "passed";
      else if (probing.hasJustFailed) probing.result = failure;
      probing.hasJustFailed = failure !== null;
      probing.isUnderWay = false;
      probing.endedAtMs = ports.clock.monotonicMs();
      const pauseMs =
        failure === null ? this.#untilNextProbeMs() : retryIntervals * settings.reportIntervalMs;
      probing.dueAtMs = Math.min(probing.dueAtMs, probing.endedAtMs + pauseMs);
    });
  }
}
