/** Which version of the commands a command needs. The table of versions is in state/common/versions.ts. */

import { anonymousName } from "../../base/lib/anonymous.ts";
import type { Command, CommandKind } from "./commands.ts";
import { withoutProbeDetails } from "../registry/checks.ts";
import type { Patch } from "../registry/commands.ts";
import {
  declarationDefaults,
  declarationFault,
  nameFault,
  patchedDeclaration,
} from "../registry/declaration.ts";
import { limitsOf } from "../registry/limits.ts";
import type { Declaration } from "../registry/model.ts";
import { ruleVersions, versionBefore } from "../common/versions.ts";
import { isAdministration } from "../administration/commands.ts";

/**
 * The version that added the command. It may be written once every member knows that version. Renewals are never
 * refused: before version 2 they leave the load out.
 */
export function versionOf(command: Command): number {
  if (command.kind === "batch") return Math.max(1, ...command.operations.map(versionOf));
  if (command.kind === "nodeWrites") return ruleVersions.nodeWrites;
  if (command.kind === "setAnonymous" || (command.kind === "setQuota" && command.name === anonymousName))
    return ruleVersions.anonymousGrants;
  if ("grants" in command && command.grants?.some(({ on }) => on === "audit"))
    return ruleVersions.auditByToken;
  if ("grants" in command && command.grants?.some(({ isExact }) => isExact)) return ruleVersions.exactGrants;
  if (command.kind === "transaction" && command.limits?.serviceNames) return ruleVersions.exactGrants;
  if (command.kind === "register" && command.monitoring?.checks.some(({ definition }) => definition.reach))
    return ruleVersions.checksWithReach;
  if (isAdministration(command)) return ruleVersions.administration;
  if (
    command.kind === "register" &&
    command.monitoring?.checks.some((one) => withoutProbeDetails(one) !== one)
  )
    return ruleVersions.probeDetails;
  if (
    command.kind === "reportChecks" &&
    command.reports.some(({ outcome }) => outcome === "refused" || outcome === "skipped")
  )
    return ruleVersions.allVotersConfirm;
  if (usesTypedChecks(command)) return ruleVersions.typedChecks;
  if (usesDrains(command)) return ruleVersions.lastingDrains;
  if (command.kind === "setSettings" && command.changes.trafficSplit !== undefined)
    return ruleVersions.trafficSplits;
  if (needsWideLimits(command)) return ruleVersions.wideLimits;
  if (command.kind === "transaction" && command.limits !== undefined) return ruleVersions.writerLimits;
  if (command.kind === "revokeLease" && command.owners !== undefined) return ruleVersions.writerLimits;
  if (command.kind === "transaction" && command.session !== undefined)
    return ruleVersions.transactionSessions;
  if (command.kind === "register" && command.health !== undefined) return ruleVersions.healthRules;
  return laterVersions[command.kind] ?? 1;
}

function usesTypedChecks(command: Command): boolean {
  if (command.kind === "register") return command.monitoring !== undefined;
  if (command.kind === "setSettings") return command.changes.check !== undefined;
  return command.kind === "reportChecks";
}

function usesDrains(command: Command): boolean {
  if (command.kind === "patch") return command.changes.drained !== undefined;
  return command.kind === "deregister" && command.isDisconnect === true;
}

/** Whether members that know version 3 at most would refuse the names, tags or metadata. */
function needsWideLimits(command: Command): boolean {
  const limits = limitsOf(versionBefore("wideLimits"));
  const plainNames = versionBefore("printableNames");
  const isTooWide = (changes: Patch["changes"]): boolean =>
    declarationFault(patchedDeclaration(plainDeclaration, changes), limits) !== null;
  if (command.kind === "register")
    return nameFault(command, plainNames) !== null || declarationFault(command.declared, limits) !== null;
  if (command.kind === "patch") return isTooWide(command.changes);
  if (command.kind === "setOverride" && command.override !== null) {
    const { weight, tags } = command.override;
    return isTooWide({ weight, tags });
  }
  return command.kind === "setSettings" && nameFault({ service: command.service }, plainNames) !== null;
}

const plainDeclaration: Declaration = { ...declarationDefaults, host: "any", port: 0 };

const laterVersions: { readonly [Kind in CommandKind]?: number } = {
  removeService: ruleVersions.serviceRemoval,
  transaction: ruleVersions.keys,
  grantLease: ruleVersions.keys,
  renewLease: ruleVersions.keys,
  revokeLease: ruleVersions.keys,
};
