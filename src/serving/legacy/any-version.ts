/**
 * How gateways read, register and report checks. These functions also work while a cluster is being upgraded and the
 * rule `typedChecks` is not in force yet, and for instances that are still stored without types.
 */

import { shorten } from "../../base/lib/characters.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { cachedPerInstance } from "../../base/lib/instance-cache.ts";
import { linkSecretsNamespace } from "../../base/lib/link-marks.ts";
import type { Command } from "../../state/machine/commands.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { checksFault } from "../../state/registry/check-faults.ts";
import {
  withoutProbeDetails,
  type Check,
  type CheckStatus,
  type DeclaredCheck,
} from "../../state/registry/checks.ts";
import type { Register } from "../../state/registry/commands.ts";
import { registryLimits } from "../../state/registry/limits.ts";
import type { Instance } from "../../state/registry/model.ts";
import type { Caller } from "../contract.ts";
import { isInForce } from "../../state/common/versions.ts";
import { timeouts } from "../limits.ts";
import { Conflict } from "../writes/update.ts";
import { declaredResults, isUntyped, markOf, marks, readUntyped, writeUntyped } from "./untyped-checks.ts";

const translatedChecks = cachedPerInstance((instance: Instance) => [
  ...readUntyped(instance).checks,
  ...instance.checks,
]);

export function checksOf(instance: Instance): readonly Check[] {
  return isUntyped(instance) ? translatedChecks(instance) : instance.checks;
}

/** The command to submit for a registration without a lease. Throws `invalid_argument` for invalid checks. */
export function registrationInForce(registry: MachineView, given: Register): Register {
  const { monitoring } = given;
  if (monitoring === undefined) return given;
  const command = isInForce("consulCheckList", registry) ? given : withFirstCheckId(given);
  const present = registry.instance(command);
  const untyped = present !== null && isUntyped(present) ? present : null;
  const checks = monitoring.checks.map((check) => withLastResult(check, untyped));
  if (isInForce("typedChecks", registry))
    return { ...command, monitoring: { ...monitoring, checks: checksInForce(registry, checks) } };

  const fault = checksFault(monitoring.checks);
  if (fault !== null) throw new RollcallError("invalid_argument", fault);
  const unknown = { status: "critical", output: "" } as const;
  const results = new Map(checks.map(({ definition, initial = unknown }) => [definition.id, initial]));
  const last = command.declared.status === "draining" ? "draining" : (untyped?.declared.status ?? "up");
  const written = writeUntyped({ ...command, monitoring }, results, last === "up" ? "starting" : last);
  if (isInForce("healthRules", registry) || written.health?.checks !== "") return written;
  // The first release knows no health rules. There an instance with a TTL is removed as soon as its lease ends.
  const { health: _, ...plain } = written;
  return plain;
}

export function checksInForce(
  registry: MachineView,
  checks: readonly DeclaredCheck[],
): readonly DeclaredCheck[] {
  return isInForce("probeDetails", registry) ? checks : checks.map(withoutProbeDetails);
}

/** Members before the rule `consulCheckList` find the check of a Consul service or node by this mark. */
function withFirstCheckId(command: Register): Register {
  const { declared, monitoring, id } = command;
  const [first] = monitoring?.checks ?? [];
  if (first === undefined || markOf(declared, marks.service) === undefined) return command;
  const mark = [marks.check, `${first.definition.id}@${monitoring?.node ?? id}`] as const;
  return { ...command, declared: { ...declared, metadata: [...declared.metadata, mark] } };
}

/** Leaves out the fields that older members do not know, because these writes must not wait for their upgrade. */
export function inVersionInForce(registry: MachineView, command: Command): Command {
  // Not `unavailable`, after which a link would wait for the upgrade.
  if (
    command.kind === "register" &&
    command.namespace === linkSecretsNamespace &&
    !isInForce("linkSecrets", registry)
  )
    throw new RollcallError("forbidden", "The secret of a link can be stored once all members are upgraded.");
  if (
    command.kind === "transaction" &&
    command.session !== undefined &&
    !isInForce("transactionSessions", registry)
  )
    return { ...command, session: undefined };
  if (command.kind !== "deregister" || isInForce("lastingDrains", registry)) return command;
  const { isDisconnect: _, ...plain } = command;
  return plain;
}

function withLastResult(check: DeclaredCheck, untyped: Instance | null): DeclaredCheck {
  const { definition, initial } = check;
  if (untyped === null || (definition.kind === "external" && initial !== undefined)) return check;
  const last = checksOf(untyped).find((one) => one.definition.id === definition.id)?.result;
  return last === undefined ? check : { definition, initial: { status: last.status, output: last.output } };
}

/**
 * Sets the result of a TTL check or an external check. Throws a Conflict if the instance or the check is gone, or
 * if an untyped instance has changed meanwhile.
 */
export async function reportCheck(
  caller: Caller,
  instance: Instance,
  check: string,
  status: CheckStatus,
  output: string,
): Promise<void> {
  if (isUntyped(instance)) return reportUntyped(caller, instance, check, { status, output });
  const { namespace, service, id } = instance;
  const report = { namespace, service, id, incarnation: null, check, outcome: status };
  const reports = [{ ...report, output: shorten(registryLimits.checkOutputChars, output) }];
  const deadline = status === "passing" ? caller.core.own.view.plainDeadline(instance, check) : null;
  const { accepted } = await caller.inRound([deadline], timeouts.writeMsDefault, () =>
    caller.write({ kind: "reportChecks", reports, voters: [] }),
  );
  if (accepted[0] === true) return;
  throw new Conflict("not_registered", `${service}/${id} has no check ${JSON.stringify(check)}.`);
}

/** All results share one value of metadata there. */
const untypedOutputChars = 500;

async function reportUntyped(
  caller: Caller,
  instance: Instance,
  check: string,
  { status, output }: NonNullable<DeclaredCheck["initial"]>,
): Promise<void> {
  const { namespace, service, id, declared, revision: ifRevision } = instance;
  const key = { namespace, service, id };
  const results = new Map<string, NonNullable<DeclaredCheck["initial"]>>(
    readUntyped(instance).checks.map(({ definition, result }) => [definition.id, result]),
  );
  const last = results.get(check);
  if (last?.status !== status || last.output === "")
    results.set(check, { status, output: shorten(untypedOutputChars, output) });
  const wanted = declaredResults(results, declared.status);
  if (wanted.status !== declared.status || wanted.stored !== (markOf(declared, marks.results) ?? null)) {
    const changes = { status: wanted.status, metadata: [[marks.results, wanted.stored]] } as const;
    await caller.write({ kind: "patch", ...key, changes, incarnation: null, ifRevision });
  }
  // An instance that only reports failures is removed in time, if it has such a time.
  if (status !== "critical" || instance.health?.keepDownMs === registryLimits.ttlMsMax)
    await caller.renew({ key, incarnation: null, status: null });
  // This member may have known an older state, or the instance has got typed checks meanwhile.
  const present = caller.view.instance(key);
  if (present !== null && (present.declared.status !== wanted.status || !isUntyped(present)))
    throw new Conflict("precondition_failed", "The instance was modified concurrently. Try again.");
}
