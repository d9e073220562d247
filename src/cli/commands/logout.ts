import type { Command } from "commander";
import type { Json } from "../../api/types.ts";
import { loginPrefix } from "../../base/lib/person.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { savedSecret, saveSecret } from "../access/saved-logins.ts";

export function define(command: Command): void {
  command.action(async () => {
    const { api, connection, printDone } = contextOf(command);
    const { servers, token } = connection;
    if (token === null)
      throw new CommandFailure(exitCodes.notFound, `No login is saved for ${servers.join(", ")}.`);
    if (!token.startsWith(loginPrefix))
      throw new CommandFailure(
        exitCodes.usage,
        "--token or ROLLCALL_TOKEN holds a token that is no login. Leave it out.",
      );
    // First, so that it is gone from this machine even if no member responds.
    if (savedSecret(servers) === token) saveSecret(servers, null);
    try {
      const ended = await api.write<Json<"endedLogins">>("POST", "/v1/logout");
      printDone("The login has ended.", ended, [ended.person]);
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error;
      if (error.refusal?.subcode === "login_ended")
        return printDone("The login had ended already.", { person: null }, []);
      throw new CommandFailure(
        error.exitCode,
        `${error.message}\nThe login is not saved here any more, but may be valid until it expires.`,
      );
    }
  });
}
