/** Finds out what would stop a member from starting with this release, before it is stopped for an upgrade. */

import { Command } from "commander";
import { verdict, type Verdict } from "../../api/diagnosis/verdict.ts";
import { ConfigError } from "../../base/config/start-error.ts";
import { readPem } from "../../base/config/text-file.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { CommandFailure, usageFailure } from "../exit-codes.ts";
import { addGlobalOptions, type GlobalOptions } from "../global-options.ts";
import { addMemberOptions, memberOptionsOf } from "../member-options.ts";
import { refuseUnusedGlobals } from "../unused-options.ts";

/** `words`: the member's command line, from `serve` on. It opens no port and no data folder. */
export async function examineStart([first, ...rest]: readonly string[]): Promise<readonly Verdict[]> {
  if (first !== "serve")
    throw usageFailure(
      `After -- comes the member's command line, from serve on. For example: ${rollcall} doctor -- serve --config FILE`,
    );
  const program = new Command().exitOverride();
  addGlobalOptions(program);
  const serve = program.command("serve");
  addMemberOptions(serve);
  program.parse([first, ...rest], { from: "user" });
  const { whyStartFails } = await import("../../main.ts");
  return [...whyRefused(serve), ...whyStartFails(memberOptionsOf(serve))].map((reason) =>
    verdict("start_fails", {
      problem: `The member would not start with this release. ${reason}`,
      advice: "Correct that, and run this command again: one mistake can hide the next.",
    }),
  );
}

/** The command line checks the global options before a member reads its own. */
function whyRefused(serve: Command): readonly string[] {
  try {
    refuseUnusedGlobals(serve);
    const { caFile } = serve.optsWithGlobals<GlobalOptions>();
    if (caFile !== undefined) readPem(`The CA file ${caFile}`, caFile);
    return [];
  } catch (error) {
    if (error instanceof CommandFailure || error instanceof ConfigError) return [error.message];
    throw error;
  }
}
