import type { Json } from "../../api/types.ts";
import { registersAgain } from "../../api/diagnosis/service.ts";
import { isElection } from "../../base/lib/reserved.ts";
import { writeInstance } from "../../base/lib/written-names.ts";
import type { Command } from "commander";
import { instancePath } from "../../client/cluster/paths.ts";
import { contextOf } from "../context.ts";
import { addInstanceArguments, namedInstance } from "../instances/instance-arguments.ts";
import { note } from "../output/output.ts";
import { existingInstance } from "../requests/registry.ts";
import {
  addSelectionOptions,
  changeSelected,
  selects,
  type SelectionOptions,
} from "../instances/selection.ts";
import { rollcall } from "../../base/lib/own-command.ts";

export function define(command: Command): void {
  addSelectionOptions(addInstanceArguments(command))
    .option("--all", "all instances of the service")
    .addHelpText("after", help)
    .action(async (first: string | undefined, second: string | undefined, options: SelectionOptions) => {
      const context = contextOf(command);
      const { api, namespace } = context;
      if (selects(options))
        return changeSelected(context, [first, second], options, {
          done: "deregistered",
          takesOut: true,
          concerns: () => true,
          make: (target) => api.write<Json<"deregistered">>("DELETE", instancePath(target)),
        });
      const name = { namespace, ...namedInstance(command, first, second) };
      const instance = await existingInstance(api, name);
      const response = await api.write<Json<"deregistered">>("DELETE", instancePath(name));
      const written = writeInstance(name);
      context.printDone(`${written} deregistered (revision ${response.revision}).`, response, [written]);
      const again = registersAgain(instance);
      if (isElection(instance))
        note("It stays listed as down until its lease ends. Then the next leader is elected.");
      else if (again !== null)
        note(
          `${again} Stop the process, or take the instance out of service: ${rollcall} override ${written} --status down --reason WHY`,
        );
    });
}

const help = `
A program that still runs registers its instance again, so stop it first.
  ${rollcall} deregister web/a1
  ${rollcall} deregister web --all
  ${rollcall} deregister --host 10.0.0.7`;
