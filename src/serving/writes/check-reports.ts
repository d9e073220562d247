/** How gateways report the result of a check that the members do not run themselves. */

import { shorten } from "../../base/lib/characters.ts";
import type { CheckStatus } from "../../state/registry/checks.ts";
import { registryLimits } from "../../state/registry/limits.ts";
import type { Instance } from "../../state/registry/model.ts";
import type { Caller } from "../contract.ts";
import { timeouts } from "../limits.ts";
import { Conflict } from "./update.ts";

/** Sets the result of a TTL check or an external check. Throws a Conflict if the instance or the check is gone. */
export async function reportCheck(
  caller: Caller,
  instance: Instance,
  check: string,
  status: CheckStatus,
  output: string,
): Promise<void> {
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
