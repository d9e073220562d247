/** Sends a request to the chosen member, and goes on at another one when that is safe. */

import { setTimeout as sleep } from "node:timers/promises";
import { within } from "../../cluster/runtime/node-runtime.ts";
import type { Logger } from "../../base/observability/logger.ts";
import { NoResponse, type MemberRequest, type MemberResponse, type Members } from "./contract.ts";
import { freshProbeMs, MemberChoice } from "./member-choice.ts";
import { healths, isStale, lateMs, type Member, type Attempt, type Outcome } from "./member.ts";

/** How long a request is tried again during an election. Consul's `rpc_hold_timeout` is the same. */
const retryForMs = 7_000;
const pauseMs = 250;
/** The longest time for a response, after the wait of a blocking query. */
const responseMs = 30_000;
/** A frozen member looks like a blocking query without news. So a member with open requests is probed after this much silence. */
const probeAfterMs = { blocking: 3_000, other: 600 };
/** Below the pause between heartbeats, so that one that hangs causes a probe at once. */
const backgroundProbeAgeMs = 1_500;

export class Failover implements Members {
  readonly #choice: MemberChoice;
  #outageAtMs = Number.NEGATIVE_INFINITY;

  /** `urls`: in the order of preference. */
  constructor(urls: readonly string[], logger: Logger) {
    this.#choice = new MemberChoice(urls, logger);
  }

  trust(ca: string): void {
    for (const member of this.#choice.all) member.trust(ca);
  }

  /** The time since a request last failed because no member was up. */
  sinceOutageMs(): number {
    return performance.now() - this.#outageAtMs;
  }

  close(): void {
    this.#choice.close();
  }

  async send(request: MemberRequest): Promise<MemberResponse> {
    const choice = this.#choice;
    const { waitMs = 0, isRepeatable = ["GET", "HEAD"].includes(request.method) } = request;
    const waitEndsAtMs = performance.now() + waitMs;
    const probeAgeMs = request.isBackground ? backgroundProbeAgeMs : freshProbeMs;
    const tried = new Set<Member>();
    let giveUpAtMs = performance.now() + retryForMs;
    let fallback: MemberResponse | null = null;
    let isWorthAnotherPass = false;
    let lastFailure = "";
    // A write to a frozen member would end as unknown, so the member must have responded just now.
    if (!isRepeatable) await within(lateMs + 1, choice.current.probe(freshProbeMs));

    do {
      await choice.findHealthyMember(probeAgeMs);
      if (request.signal?.aborted || choice.isClosed) throw new NoResponse("The request was cancelled.");
      const member = choice.bestExcept(tried);
      if (member === undefined) {
        if (!isWorthAnotherPass || request.isBackground) break;
        isWorthAnotherPass = false;
        tried.clear();
        await sleep(pauseMs);
        continue;
      }
      const sentAtMs = performance.now();
      const leftMs = Math.max(1, Math.ceil(waitEndsAtMs - sentAtMs));
      const path = waitMs === 0 ? request.path : `${request.path}&wait=${leftMs}ms`;
      const timeoutMs = leftMs + responseMs;
      const outcome = await watched(member, { ...request, path, isRepeatable, timeoutMs });
      if (waitMs > 0 && sentAtMs < waitEndsAtMs && performance.now() - sentAtMs > retryForMs) {
        // The query has waited as it should, so earlier failures are over.
        tried.clear();
        fallback = null;
        lastFailure = "";
      }
      if (lastFailure === "" && fallback === null) giveUpAtMs = performance.now() + retryForMs;
      tried.add(member);

      if ("failure" in outcome) {
        lastFailure = `${member.url.origin}: ${outcome.failure}`;
        if (!request.signal?.aborted && !choice.isClosed) void member.probe(0);
        if (outcome.wasSent && !isRepeatable)
          throw new NoResponse(`The outcome is unknown: the write may have taken effect. ${lastFailure}.`);
        isWorthAnotherPass = true;
        continue;
      }
      const { status, headers, body } = outcome;
      if (status < 500) {
        // A member that hears the leader but cannot reach it passes its probes.
        if (fallback !== null && tried.has(choice.current) && member.health === healths.up)
          choice.moveTo(member);
        if (!isRepeatable || !isStale(headers) || !(await choice.hasBetterThan(member))) return outcome;
      } else {
        for (const one of choice.all) void one.probe(probeAgeMs);
        // A member says this only of a request that has changed nothing.
        const lacksLeader = body.toString().trim() === "No cluster leader";
        if (!isRepeatable && !lacksLeader) return outcome;
        isWorthAnotherPass ||= lacksLeader;
      }
      if (fallback === null || status <= fallback.status) fallback = outcome;
    } while (performance.now() < giveUpAtMs);

    if (choice.current.health !== healths.up) this.#outageAtMs = performance.now();
    if (fallback !== null) return fallback;
    throw new NoResponse(`No member responds. ${choice.reasons() || lastFailure}.`);
  }
}

/** Probes the member for as long as the attempt is open. */
async function watched(member: Member, attempt: Attempt): Promise<Outcome> {
  const afterMs = attempt.waitMs ? probeAfterMs.blocking : probeAfterMs.other;
  const ageMs = attempt.isBackground ? backgroundProbeAgeMs : afterMs - freshProbeMs;
  const timer = setInterval(() => void member.probe(ageMs), afterMs);
  try {
    return await member.attempt(attempt);
  } finally {
    clearInterval(timer);
  }
}
