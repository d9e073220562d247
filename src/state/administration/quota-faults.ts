/** Whether a change of an instance fits its quotas. Transactions ask for themselves, in state/keyspace/key-changes.ts. */

import type { Context } from "../registry/apply/change.ts";
import type { Patch, Register } from "../registry/commands.ts";
import { patchedDeclaration } from "../registry/declaration.ts";
import { bytesOfInstance, bytesToRegister, growthBy } from "../registry/size.ts";
import type { Failure } from "../common/failure.ts";

export function quotaFault({ state, envelope }: Context, command: Register | Patch): Failure | null {
  if (state.quotas.size === 0) return null;
  const { namespace } = command;
  const present = state.catalog.find(command);
  if (command.kind === "register") {
    const growth = growthBy(bytesToRegister(command), present?.instance ?? null);
    return state.quotas.fault([{ namespace, token: state.ownerFor(envelope), ...growth }]);
  }
  if (present === null) return null;
  const { instance, owner: token } = present;
  const declared = patchedDeclaration(instance.declared, command.changes);
  const growth = growthBy(bytesOfInstance({ declared, checks: instance.checks }), instance);
  return state.quotas.fault([{ namespace, token, ...growth }]);
}
