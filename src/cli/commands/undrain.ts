import type { Json } from "../../api/types.ts";
import { writeInstance } from "../../base/lib/written-names.ts";
import type { Command } from "commander";
import { instancePath, type InstanceName } from "../../client/cluster/paths.ts";
import { contextOf, type Context } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { addInstanceArguments, namedInstance } from "../instances/instance-arguments.ts";
import { overrideWins } from "../requests/registry.ts";
import {
  addSelectionOptions,
  changeSelected,
  selects,
  type SelectionOptions,
} from "../instances/selection.ts";

export function define(command: Command): void {
  addSelectionOptions(addInstanceArguments(command)).action(
    async (first: string | undefined, second: string | undefined, options: SelectionOptions) => {
      const context = contextOf(command);
      if (selects(options))
        return changeSelected(context, [first, second], options, {
          done: "taken back into use",
          takesOut: false,
          concerns: ({ status }) => status === "draining",
          make: (target) => undrain(context, target),
        });
      const name = { namespace: context.namespace, ...namedInstance(command, first, second) };
      const response = await undrain(context, name);
      const written = writeInstance(name);
      const { status, statusReason } = response.instance;
      const state =
        status === "up" ? "up" : `no longer drained, but ${status}: ${statusReason ?? "its program says so"}`;
      context.printDone(`${written} is ${state} (revision ${response.revision}).`, response, [written]);
    },
  );
}

async function undrain({ api }: Context, name: InstanceName): Promise<Json<"changedInstance">> {
  const response = await api
    .write<Json<"changedInstance">>("DELETE", `${instancePath(name)}/drain`)
    .catch((error: unknown) => {
      // A member of 1.4.0 ends a drain with a patch.
      if (!(error instanceof CommandFailure && error.refusal?.code === "method_not_allowed")) throw error;
      return api.write<Json<"changedInstance">>("PATCH", instancePath(name), { status: "up" });
    });
  const { status, override } = response.instance;
  if (status !== "up" && override?.status !== undefined) throw overrideWins(name.service, response.instance);
  // Its node is in maintenance.
  if (status === "draining")
    throw new CommandFailure(
      exitCodes.conflict,
      `${writeInstance(name)} stays draining: ${response.instance.statusReason}.`,
    );
  return response;
}
