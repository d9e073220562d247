/** On the leader, once the rule `typedChecks` is in force: registers each untyped instance again, with typed checks. */

import { setImmediate as turnOfTheLoop } from "node:timers/promises";
import { permanentMark } from "../../base/lib/reserved.ts";
import type { Batch } from "../../state/machine/commands.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { definitionFault } from "../../state/registry/check-faults.ts";
import type { Check, DeclaredCheck } from "../../state/registry/checks.ts";
import type { Instance } from "../../state/registry/model.ts";
import type { RegistryMember } from "../../cluster/replica/registry-member.ts";
import { isInForce } from "../../state/common/versions.ts";
import { checksInForce } from "./any-version.ts";
import { isUntyped, markOf, marks, readUntyped } from "./untyped-checks.ts";

const writeOptions = { timeoutMs: 5_000, idempotencyKey: null, by: null };
const instancesPerWrite = 100;
const instancesPerTurn = 5_000;

/** A member may have begun an untyped registration just before the rule came into force, and writes take this long. */
const lateWritesMs = 60_000;
const firstPauseMs = 1_000;

export class Migration {
  /** No untyped instance is left, and none can come. */
  isDone = false;
  readonly #member: RegistryMember;
  #firstSweepMs: number | null = null;
  #nextSweepMs = 0;

  constructor(member: RegistryMember) {
    this.#member = member;
  }

  /** To be called about twice a second, with a monotonic clock. Never rejects. */
  async tick(nowMs: number): Promise<void> {
    const member = this.#member;
    const isDue = !this.isDone && nowMs >= this.#nextSweepMs && member.leader() === member.id;
    if (!isDue || !isInForce("typedChecks", member.registry)) return;
    this.#nextSweepMs = Infinity;
    const ageMs = nowMs - (this.#firstSweepMs ??= nowMs);
    // What could not be written is found again by the next sweep.
    const found = await this.#sweep().catch(() => null);
    this.isDone = found === 0 && ageMs >= lateWritesMs;
    this.#nextSweepMs = nowMs + Math.min(firstPauseMs + 3 * ageMs, lateWritesMs);
  }

  /** Resolves with the number of untyped instances that it found. */
  async #sweep(): Promise<number> {
    const member = this.#member;
    const untyped: Instance[] = [];
    let seen = 0;
    for (const { name: namespace } of member.registry.namespaces()) {
      for (const { name: service } of member.registry.services(namespace)) {
        for (const instance of member.registry.instances(namespace, service)) {
          if (isUntyped(instance)) untyped.push(instance);
          seen += 1;
          if (seen % instancesPerTurn === 0) await turnOfTheLoop();
        }
      }
    }
    for (let first = 0; first < untyped.length; first += instancesPerWrite) {
      const present = untyped
        .slice(first, first + instancesPerWrite)
        .map((key) => member.registry.instance(key));
      const operations = present.flatMap((one) =>
        one !== null && isUntyped(one) ? typed(member.registry, one) : [],
      );
      await member.submit({ kind: "batch", operations }, writeOptions);
    }
    return untyped.length;
  }
}

/** Its status stays as it is, but now follows from the results of its checks, and from its drain. */
function typed(registry: MachineView, instance: Instance): Batch["operations"] {
  const { namespace, service, id, session, declared, incarnation, revision: ifRevision } = instance;
  const key = { namespace, service, id };
  const { checks, node } = readUntyped(instance);
  // Nacos' providers declare `draining` themselves.
  const isDrained = declared.status === "draining" && markOf(declared, marks.consul) !== undefined;
  const isDerived = isDrained || (declared.status !== "draining" && checks.length > 0);
  const metadata = declared.metadata.filter(([name]) => name !== marks.results && name !== permanentMark[0]);
  const unique = new Map(checks.map((check) => [check.definition.id, declaredCheckOf(check)]));
  const register = {
    kind: "register",
    ...key,
    declared: { ...declared, metadata, status: isDerived ? "up" : declared.status },
    session,
    ifAbsent: false,
    ifRevision,
    monitoring: { checks: checksInForce(registry, [...unique.values()]), hasLease: false, node },
  } as const;
  if (!isDrained || instance.drain !== null) return [register];
  // The drain comes first, so that the instance is never up in between. The next sweep registers it.
  return [{ kind: "patch", ...key, changes: { drained: true }, incarnation, ifRevision }];
}

/** Earlier releases took some probes that could never pass, such as one with a line break in a header. */
function declaredCheckOf({ definition, result: { status, output } }: Check): DeclaredCheck {
  const fault = definitionFault(definition);
  if (fault === null) return { definition, initial: { status, output } };
  const { id, name, notes, deregisterAfterMs } = definition;
  return {
    definition: { kind: "external", id, name, notes, deregisterAfterMs },
    initial: { status: "critical", output: fault },
  };
}
