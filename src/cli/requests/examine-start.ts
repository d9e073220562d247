/** Finds out what would stop a member from starting with this release, before it is stopped for an upgrade. */

import { Command } from "commander";
import { verdict, type Verdict } from "../../api/diagnosis/verdict.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { usageFailure } from "../exit-codes.ts";
import { addGlobalOptions } from "../global-options.ts";
import { addMemberOptions, memberOptionsOf } from "../member-options.ts";

/** `words`: the member's command line, from `serve` on. It opens no port and no data folder. */
export async function examineStart([first, ...rest]: readonly string[]): Promise<readonly Verdict[]> {
  if (first !== "serve")
    throw usageFailure(
      `After -- comes the member's command line, from serve on. For example: ${rollcall} doctor -- serve --config FILE`,
    );
  const command = new Command("serve").exitOverride();
  addGlobalOptions(command);
  addMemberOptions(command);
  const given = memberOptionsOf(command.parse(rest, { from: "user" }));
  const { whyStartFails } = await import("../../main.ts");
  return whyStartFails(given).map((reason) =>
    verdict("start_fails", {
      problem: `The member would not start with this release. ${reason}`,
      advice: "Correct that, and run this command again: one mistake can hide the next.",
    }),
  );
}
