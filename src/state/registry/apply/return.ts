/** A Consul service that was removed only for silence returns when one of its silent checks is heard again. */

import type { Failure } from "../../common/failure.ts";
import { isProbe, serviceCheckId } from "../checks.ts";
import type { CheckReport, RegistryResult, ReportChecks } from "../commands.ts";
import { mayReturn, type RemovedService } from "../data/removed-services.ts";
import { isOnlySilent } from "../silence.ts";
import { bytesOfInstance } from "../size.ts";
import type { Context } from "./change.ts";
import { applyReportChecks } from "./checks.ts";
import { registerNew } from "./register.ts";

export function applyReportsWithReturns(context: Context, command: ReportChecks): RegistryResult {
  const { removedServices, now } = context.state;
  const reports: CheckReport[] = [];
  for (const report of command.reports) {
    const removed = removedServices.find(report);
    const returns = mayReturn(removed, now) && showsLife(report, removed);
    const refused = returns ? bringBack(context, removed) : null;
    // A heartbeat comes alone, and its client learns the reason.
    if (refused !== null && command.reports.length === 1) return refused;
    reports.push(returns ? { ...report, incarnation: null } : report);
  }
  return applyReportChecks(context, { ...command, reports });
}

/** A bad response to a probe may come from any program that has the address now. */
function showsLife({ check: id, incarnation, outcome }: CheckReport, { instance }: RemovedService): boolean {
  const check = instance.checks.find(({ definition }) => definition.id === id);
  if (check === undefined || !isOnlySilent(check)) return false;
  if (incarnation !== null && incarnation !== instance.incarnation) return false;
  return outcome === "passing" || outcome === "warning" || !isProbe(check.definition);
}

function bringBack(context: Context, removed: RemovedService): Failure | null {
  const { quotas, removedServices } = context.state;
  const { instance, owner } = removed;
  const { namespace, service, id, session, declared, node, drain } = instance;
  const refused = quotas.fault([{ namespace, token: owner, instances: 1, bytes: bytesOfInstance(instance) }]);
  if (refused !== null) return refused;
  removedServices.forget(removed);
  const checks = instance.checks
    .filter(({ definition }) => definition.id !== serviceCheckId)
    .map(({ definition, result }) => ({ definition, initial: result }));
  const monitoring = { checks, hasLease: false, node };
  const command = { kind: "register", namespace, service, id, session, declared, monitoring } as const;
  registerNew(context, { ...command, ifAbsent: true, ifRevision: null }, declared, { owner, drain });
  return null;
}
