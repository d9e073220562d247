/**
 * Clients that hold short leases and renew them at any member. No member may say that a lease is gone before
 * its TTL has passed since the last acknowledged renewal was sent. All times are of this machine's monotonic
 * clock.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { any, fetchFrom } from "./clients.ts";
import type { MemberProcess } from "../../../test/support/clusters/member-process.ts";

const ttlMs = 2_000;
const renewEveryMs = 300;
const lookEveryMs = 100;
const answerMs = 500;

interface Lease {
  readonly path: string;
  /** When the last acknowledged renewal was sent. Null if there is no lease, or if it may have run out. */
  renewedMs: number | null;
}

export class LeaseClients {
  readonly #members: readonly MemberProcess[];
  readonly #fault: (what: string) => void;
  readonly #loops: Promise<void>[] = [];
  #isOver = false;
  renewed = 0;
  /** Leases that ran out, as they may after their TTL. */
  ranOut = 0;
  /** Reads that found a lease. */
  found = 0;

  constructor(members: readonly MemberProcess[], fault: (what: string) => void) {
    this.#members = members;
    this.#fault = fault;
  }

  start(count: number): void {
    for (let i = 0; i < count; i += 1) {
      const lease = { path: `/v1/services/held/instances/h${i}`, renewedMs: null };
      this.#loops.push(this.#hold(lease), this.#look(lease));
    }
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#loops);
  }

  async #hold(lease: Lease): Promise<void> {
    while (!this.#isOver) {
      const member = any(this.#members);
      const isTaken = await this.#renew(lease, member).catch(() => false);
      await sleep(isTaken ? renewEveryMs : lookEveryMs);
    }
  }

  /** Registers or renews. Returns whether it was acknowledged. */
  async #renew(lease: Lease, member: MemberProcess): Promise<boolean> {
    const sentMs = performance.now();
    const isRegistered = lease.renewedMs !== null;
    const answer = await ask(member, isRegistered ? `${lease.path}/renew` : lease.path, {
      method: isRegistered ? "POST" : "PUT",
      headers: { "content-type": "application/json" },
      body: isRegistered ? "{}" : JSON.stringify({ host: "10.0.0.2", port: 80, ttlMs }),
    });
    if (answer.status === 404) this.#gone(lease, lease.renewedMs, `${member.id} refused to renew it`);
    if (!answer.ok) return false;
    if (isRegistered) this.renewed += 1;
    lease.renewedMs = Math.max(lease.renewedMs ?? 0, sentMs);
    return true;
  }

  async #look(lease: Lease): Promise<void> {
    while (!this.#isOver) {
      const member = any(this.#members);
      const { renewedMs } = lease;
      const answer = await ask(member, `${lease.path}?consistency=linearizable`).catch(() => null);
      if (renewedMs !== null && answer?.ok === true) this.found += 1;
      if (renewedMs !== null && answer?.status === 404)
        this.#gone(lease, renewedMs, `${member.id} did not find it`);
      await sleep(lookEveryMs);
    }
  }

  /** A member said that the lease is gone. `renewedMs`: its last renewal when the member was asked. */
  #gone(lease: Lease, renewedMs: number | null, how: string): void {
    if (renewedMs === null) return;
    const sinceMs = performance.now() - renewedMs;
    if (sinceMs < ttlMs)
      this.#fault(
        `${lease.path}, with ${ttlMs} ms to live: ${how} within ${sinceMs.toFixed(0)} ms of a renewal`,
      );
    if (lease.renewedMs === renewedMs) {
      lease.renewedMs = null;
      this.ranOut += 1;
    }
  }
}

async function ask(member: MemberProcess, path: string, init: RequestInit = {}): Promise<Response> {
  const answer = await fetchFrom(member, path, { ...init, signal: AbortSignal.timeout(answerMs) });
  await answer.arrayBuffer();
  return answer;
}
