/** Which version of the commands a command needs. The table of versions is in state/common/versions.ts. */

import type { Command, CommandKind } from "./commands.ts";
import { ruleVersions, sharedVersion, type Rule } from "../common/versions.ts";

/** The rules that a command may need. Each has a test of whether this command needs it. */
type Needs<Of> = { readonly [Name in Rule]?: (command: Of) => boolean };

/** Only the rules after `sharedVersion`. */
const needs: { readonly [Kind in CommandKind]?: Needs<Extract<Command, { kind: Kind }>> } = {
  changeToken: { expectedGrants: ({ ifGrants }) => ifGrants !== undefined },
  patch: { lastingDecisions: ({ changes }) => changes.drainedUntil !== undefined },
  deregister: { reasonsToLeave: ({ reason }) => reason !== undefined },
  setOverride: {
    conditionalDecisions: ({ ifRevision, keepsRest }) => ifRevision !== undefined || keepsRest === true,
  },
  setSettings: { conditionalDecisions: ({ ifSplit }) => ifSplit !== undefined },
  reportChecks: { heartbeatsOfLiving: ({ unlessCritical }) => unlessCritical === true },
};

/** The highest version among the rules that the command needs. It may be written once every member knows that version. */
export function versionOf(command: Command): number {
  if (command.kind === "batch") return Math.max(sharedVersion, ...command.operations.map(versionOf));
  const needed = Object.entries((needs[command.kind] ?? {}) as Needs<Command>).flatMap(([rule, isNeededBy]) =>
    isNeededBy(command) ? ruleVersions[rule as Rule] : [],
  );
  return Math.max(sharedVersion, ...needed);
}
