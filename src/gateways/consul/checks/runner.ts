/**
 * Runs the checks of all instances that have some, on the leader only. When all checks of an instance pass, its lease
 * is renewed. When they fail, nothing is sent: the lease ends, like that of a client that is gone. So a new leader
 * needs no earlier results, and mass-expiry protection helps when the leader itself is cut off.
 */

import { RollcallError } from "../../../lib/errors.ts";
import type { Instance } from "../../../registry/model.ts";
import type { RegistryMember } from "../../../replica/registry-member.ts";
import type { GatewayCall } from "../../call.ts";
import { asDeclared, marks, markOf, resultsOf, type CheckStatus } from "../kept.ts";
import type { ChecksToRun } from "./definitions.ts";
import { probe, type Target } from "./probe.ts";

/** Each takes one connection at a time, and so one file descriptor of the leader. */
const checkedInstancesMax = 500;

/** The leader opens connections for these checks. So they need a right of their own, and there is a limit. */
export function mayRunChecks(
  { grant, member }: Pick<GatewayCall, "grant" | "member">,
  present: Instance | null,
): void {
  grant.mustHave("check");
  const hasChecks = (present?.health?.checks ?? "") !== "";
  if (!hasChecks && member.registry.checkedInstances().length >= checkedInstancesMax)
    throw new RollcallError(
      "overloaded",
      `The cluster runs the checks of ${checkedInstancesMax} services already. Use a check with a TTL.`,
    );
}

const renewalTimeoutMs = 5_000;

/** The next run of an instance's checks. */
interface PlannedRun {
  readonly toRun: ChecksToRun;
  dueAtMs: number;
  isRunning: boolean;
}

export class CheckRunner {
  readonly #member: RegistryMember;
  readonly #probe: (target: Target, timeoutMs: number) => Promise<CheckStatus>;
  /** By incarnation. */
  #planned = new Map<number, PlannedRun>();

  constructor(member: RegistryMember, run = probe) {
    this.#member = member;
    this.#probe = run;
  }

  /** To be called about once a second, with a clock that only goes forward. */
  tick(nowMs: number): void {
    const isLeader = this.#member.leader() === this.#member.id;
    const instances = isLeader
      ? this.#member.registry.checkedInstances().filter(({ health }) => health?.checks)
      : [];
    const planned = new Map<number, PlannedRun>();
    for (const instance of instances) {
      const one = this.#planned.get(instance.incarnation) ?? plan(instance, nowMs);
      planned.set(instance.incarnation, one);
      if (one.isRunning || one.dueAtMs > nowMs) continue;
      one.dueAtMs = nowMs + one.toRun.intervalMs;
      void this.#run(instance, one);
    }
    this.#planned = planned;
  }

  async #run(instance: Instance, planned: PlannedRun): Promise<void> {
    planned.isRunning = true;
    const results = await this.#results(planned.toRun);
    planned.isRunning = false;
    if (results === null) return;
    await this.#note(instance, results).catch(() => {});
    const { incarnation, declared } = instance;
    const isListed = declared.status === "up" || declared.status === "draining";
    const renewal = { key: instance, incarnation, status: isListed ? null : ("up" as const) };
    // A renewal that fails is tried again with the next check.
    await this.#member.renew([renewal], renewalTimeoutMs).catch(() => []);
  }

  /** By the id of the check; null if one is critical. */
  async #results({ targets, timeoutMs }: ChecksToRun): Promise<ReadonlyMap<string, CheckStatus> | null> {
    const results = new Map<string, CheckStatus>();
    for (const target of targets) {
      const status = await this.#probe(target, timeoutMs);
      if (status === "critical") return null;
      results.set(target.check ?? "", status);
    }
    return results;
  }

  /** Warnings are written only when they begin or end. */
  async #note(instance: Instance, statuses: ReadonlyMap<string, CheckStatus>): Promise<void> {
    const results = [...resultsOf(instance).keys()].map(
      (id) => [id, { status: statuses.get(id) ?? "passing", output: "" }] as const,
    );
    const { stored } = asDeclared(new Map(results), "up");
    if (stored === (markOf(instance, marks.results) ?? null)) return;
    const { namespace, service, id, incarnation } = instance;
    const changes = { metadata: [[marks.results, stored]] } as const;
    const patch = { kind: "patch", namespace, service, id, changes, incarnation, ifRevision: null } as const;
    const options = { timeoutMs: renewalTimeoutMs, idempotencyKey: null, by: null };
    await this.#member.submit(patch, options);
  }
}

/** A new leader spreads its first checks over half an interval, except for instances that wait to be listed. */
function plan({ health, declared }: Instance, nowMs: number): PlannedRun {
  const toRun = JSON.parse(health?.checks ?? "") as ChecksToRun;
  const delayMs = declared.status === "up" ? (Math.random() * toRun.intervalMs) / 2 : 0;
  return { toRun, dueAtMs: nowMs + delayMs, isRunning: false };
}
