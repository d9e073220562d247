import type { Command } from "commander";
import { isPermanent } from "../../api/diagnosis/service.ts";
import type { Json } from "../../api/types.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { writeInstance } from "../../base/lib/written-names.ts";
import { instancePath } from "../../client/cluster/paths.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { addInstanceArguments, namedInstance } from "../instances/instance-arguments.ts";
import { existingInstance } from "../requests/registry.ts";

export function define(command: Command): void {
  addInstanceArguments(command)
    .addHelpText("after", help)
    .action(async (first: string | undefined, second: string | undefined) => {
      const context = contextOf(command);
      const { api, namespace } = context;
      const name = { namespace, ...namedInstance(command, first, second) };
      const written = writeInstance(name);
      const response = await api.write<Json<"renewed">>("POST", `${instancePath(name)}/renew`);
      // Read afterwards, because only then has the member certainly caught up with the registration.
      const instance = await existingInstance(api, name).catch((error: unknown) => {
        // The lease is renewed, even if the token may only write.
        if (error instanceof CommandFailure && error.exitCode === exitCodes.unauthorized) return null;
        throw error;
      });
      if (instance?.heartbeats === false)
        throw new CommandFailure(
          exitCodes.conflict,
          `${written} has no lease to renew. It stays until it is deregistered.`,
        );
      const words =
        instance !== null && isPermanent(instance)
          ? `${written} is permanent, and needs no renewal.`
          : `${written} renewed for ${timeInWords(response.ttlMs)}.`;
      context.printDone(words, response, [written]);
    });
}

const help = `
The lease then lasts for another TTL. An instance that has expired must register again: the exit status is 3.
To keep renewing, use register --keep or run.
  ${rollcall} renew web/a1`;
