/** Which version of the commands a command needs. The table of versions is in state/common/versions.ts. */

import { hasAgentReach } from "../registry/agents.ts";
import type { Grant } from "../../base/lib/access-token.ts";
import { anonymousName } from "../../base/lib/anonymous.ts";
import { kindOfAction, type AuditAction } from "../../base/lib/audit.ts";
import type { Command, CommandKind } from "./commands.ts";
import { withoutProbeDetails, type DeclaredCheck } from "../registry/checks.ts";
import type { Patch } from "../registry/commands.ts";
import {
  declarationDefaults,
  declarationFault,
  nameFault,
  patchedDeclaration,
} from "../registry/declaration.ts";
import { limitsOf } from "../registry/limits.ts";
import type { Declaration, InstanceKey } from "../registry/model.ts";
import { ruleVersions, versionBefore, type Rule } from "../common/versions.ts";

/** The rules that a command may need, in any order. Each has a test of whether this command needs it. */
type Needs<Of> = { readonly [Name in Rule]?: (command: Of) => boolean };

const always = (): boolean => true;

const ofGrants: Needs<{ readonly grants: readonly Grant[] | null }> = {
  administration: always,
  auditByToken: ({ grants }) => grants?.some(({ on }) => on === "audit") === true,
  exactGrants: ({ grants }) => grants?.some(({ isExact }) => isExact) === true,
};

const actionsSince8: readonly AuditAction[] = [
  "key.acl",
  "configuration.purge",
  "namespace.write",
  "namespace.delete",
  "link.reverse",
  "cluster.restore",
];

const needs: { readonly [Kind in CommandKind]: Needs<Extract<Command, { kind: Kind }>> } = {
  register: {
    healthRules: ({ health }) => health !== undefined,
    printableNames: hasPrintableNames,
    wideLimits: ({ declared }) => isTooWide(declared),
    typedChecks: ({ monitoring }) => monitoring !== undefined,
    probeDetails: ({ monitoring }) => monitoring?.checks.some(hasProbeDetails) === true,
    checksWithReach: ({ monitoring }) =>
      monitoring?.checks.some(({ definition }) => definition.reach) === true,
    agents: ({ monitoring }) => monitoring?.checks.some(hasAgentReach) === true,
  },
  // Renewals are never refused: before version 2 they leave the load out.
  renew: {},
  renewOne: {},
  patch: {
    wideLimits: ({ changes }) => isTooWidePatch(changes),
    lastingDrains: ({ changes }) => changes.drained !== undefined,
    lastingDecisions: ({ changes }) => changes.drainedUntil !== undefined,
  },
  deregister: {
    lastingDrains: ({ isDisconnect }) => isDisconnect === true,
    holds: ({ afterMs }) => afterMs !== undefined,
  },
  expire: { leaderDecides: ({ decisions }) => decisions !== undefined },
  noteTrouble: { holds: always, leaderDecides: ({ span }) => span !== undefined },
  releaseHeld: { leaderDecides: always },
  changeHolds: { holds: always },
  setOverride: {
    wideLimits: ({ override }) =>
      override !== null && isTooWidePatch({ weight: override.weight, tags: override.tags }),
  },
  setSettings: {
    printableNames: ({ service }) => hasPrintableNames({ service }),
    trafficSplits: ({ changes }) => changes.trafficSplit !== undefined,
    typedChecks: ({ changes }) => changes.check !== undefined,
    probeDetails: ({ changes: { check = null } }) => check !== null && hasProbeDetails({ definition: check }),
    checksWithReach: ({ changes }) => changes.check?.reach !== undefined,
  },
  presence: {},
  batch: {},
  removeService: { serviceRemoval: always },
  reportChecks: {
    typedChecks: always,
    allVotersConfirm: ({ reports }) =>
      reports.some(({ outcome }) => outcome === "refused" || outcome === "skipped"),
    heartbeatsOfLiving: ({ unlessCritical }) => unlessCritical === true,
  },
  transaction: {
    keys: always,
    transactionSessions: ({ session }) => session !== undefined,
    writerLimits: ({ limits }) => limits !== undefined,
    exactGrants: ({ limits }) => limits?.serviceNames !== undefined,
  },
  nodeWrites: { nodeWrites: always },
  grantLease: { keys: always },
  renewLease: { keys: always },
  revokeLease: { keys: always, writerLimits: ({ owners }) => owners !== undefined },
  addToken: ofGrants,
  rotateToken: { administration: always },
  changeToken: ofGrants,
  removeToken: { administration: always },
  addLogin: { logins: always, renewableLogins: ({ isRenewable }) => isRenewable === true },
  renewLogins: { renewableLogins: always },
  endLogins: { logins: always },
  expireLogins: { logins: always },
  setAnonymous: { ...ofGrants, anonymousGrants: always },
  setQuota: { administration: always, anonymousGrants: ({ name }) => name === anonymousName },
  recordAction: {
    administration: always,
    auditByToken: ({ action }) => actionsSince8.includes(action),
    holds: ({ action }) => action === "holds.change",
    logins: ({ action }) => ["logins", "instances"].includes(kindOfAction[action]),
  },
};

/** The newest rule comes first, so that the slow tests of names and limits are often left out. */
const rulesByKind = new Map(
  Object.entries(needs).map(([kind, rules]) => [
    kind,
    Object.entries(rules as Needs<Command>)
      .map(([rule, isNeededBy]) => ({ version: ruleVersions[rule as Rule], isNeededBy }))
      .sort((left, right) => right.version - left.version),
  ]),
);

/** The highest version among the rules that the command needs. It may be written once every member knows that version. */
export function versionOf(command: Command): number {
  let highest = command.kind === "batch" ? Math.max(1, ...command.operations.map(versionOf)) : 1;
  for (const { version, isNeededBy } of rulesByKind.get(command.kind)!)
    if (version > highest && isNeededBy(command)) highest = version;
  return highest;
}

function hasProbeDetails(check: DeclaredCheck): boolean {
  return withoutProbeDetails(check) !== check;
}

function hasPrintableNames(names: Partial<InstanceKey>): boolean {
  return nameFault(names, versionBefore("printableNames")) !== null;
}

const narrowLimits = limitsOf(versionBefore("wideLimits"));

function isTooWide(declared: Declaration): boolean {
  return declarationFault(declared, narrowLimits) !== null;
}

const plainDeclaration: Declaration = { ...declarationDefaults, host: "any", port: 0 };

function isTooWidePatch(changes: Patch["changes"]): boolean {
  return isTooWide(patchedDeclaration(plainDeclaration, changes));
}
