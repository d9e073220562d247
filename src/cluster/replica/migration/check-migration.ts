/**
 * On the leader: registers each instance with untyped checks again, with typed ones. Nothing expires meanwhile, because
 * nobody renews the leases of such instances.
 */

import { consulMark, markOf, permanentMark } from "../../../base/lib/reserved.ts";
import { versionToWrite } from "../../../state/common/versions.ts";
import type { Batch } from "../../../state/machine/commands.ts";
import { definitionFault } from "../../../state/registry/check-faults.ts";
import type { Check, DeclaredCheck } from "../../../state/registry/checks.ts";
import type { Instance } from "../../../state/registry/model.ts";
import { bytesOfInstance } from "../../../state/registry/size.ts";
import type { Applier } from "../driver/applier.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { ReplicaOptions } from "../settings.ts";
import { LeaderProposal } from "../writes/leader-proposal.ts";
import type { Proposals } from "../writes/proposals.ts";
import { readUntyped, untypedMarks } from "./untyped-checks.ts";

/** An instance may have large metadata, and an entry must fit into one message. */
const perEntry = { instances: 100, bytes: 1_000_000 };

const droppedMarks: readonly string[] = [...Object.values(untypedMarks), permanentMark[0]];

export class CheckMigration {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #applier: Applier;
  readonly #proposal: LeaderProposal;
  /** Each version of an instance is tried once, so that one that the state refuses does not stop expiry for ever. */
  readonly #tried = new WeakSet<Instance>();

  constructor(options: ReplicaOptions, driver: RaftDriver, applier: Applier, proposals: Proposals) {
    this.#options = options;
    this.#driver = driver;
    this.#applier = applier;
    this.#proposal = new LeaderProposal(options.ports.clock, driver, proposals);
  }

  get isPending(): boolean {
    return this.#applier.registry.untypedInstances.size > 0 && this.#next().length > 0;
  }

  /** Once a turn. */
  tick(): void {
    if (!this.#proposal.isPossible || !this.isPending) return;
    const instances = this.#next();
    const { self, ports } = this.#options;
    const command = { kind: "batch", operations: instances.map(migrationOf) } as const;
    const envelope = { command, member: self.id, at: ports.clock.wallMs(), idempotencyKey: null, by: null };
    this.#proposal.propose({ version: versionToWrite(this.#applier.registry), envelopes: [envelope] }, () => {
      for (const instance of instances) this.#tried.add(instance);
      this.#driver.wake();
    });
  }

  #next(): readonly Instance[] {
    const found: Instance[] = [];
    let bytes = 0;
    for (const { instance } of this.#applier.registry.untypedInstances) {
      if (this.#tried.has(instance)) continue;
      bytes += bytesOfInstance(instance);
      if (found.push(instance) === perEntry.instances || bytes >= perEntry.bytes) break;
    }
    return found;
  }
}

/** Its status stays as it is, but now follows from the results of its checks, and from its drain. */
export function migrationOf(instance: Instance): Batch["operations"][number] {
  const { namespace, service, id, session, declared, incarnation, revision: ifRevision } = instance;
  const key = { namespace, service, id };
  const { checks, node } = readUntyped(instance);
  // Nacos' providers declare `draining` themselves.
  const isDrained = declared.status === "draining" && markOf(declared, consulMark) !== undefined;
  const isDerived = isDrained || (declared.status !== "draining" && checks.length > 0);
  const metadata = declared.metadata.filter(([name]) => !droppedMarks.includes(name));
  const unique = new Map(checks.map((check) => [check.definition.id, declaredCheckOf(check)]));
  const register = {
    kind: "register",
    ...key,
    declared: { ...declared, metadata, status: isDerived ? "up" : declared.status },
    session,
    ifAbsent: false,
    ifRevision,
    monitoring: { checks: [...unique.values()], hasLease: false, node },
  } as const;
  if (!isDrained || instance.drain !== null) return register;
  // The drain comes first, so that the instance is never up in between. The next entry registers it.
  return { kind: "patch", ...key, changes: { drained: true }, incarnation, ifRevision };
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
