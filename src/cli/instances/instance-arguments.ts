/** The arguments that name a service or an instance: `SERVICE/ID`, as every message writes it, or `SERVICE ID`. */

import type { Command } from "commander";
import { readName } from "../../base/lib/written-names.ts";

/** For commands that need an instance. */
export function addInstanceArguments(command: Command): Command {
  return command
    .usage("SERVICE/ID [options]")
    .argument("[service]", "the instance as SERVICE/ID, or its service")
    .argument("[id]", "its id, if given separately");
}

interface Named {
  readonly service: string;
  readonly id: string;
}

/** Ends the command as wrong usage if the id is missing. */
export function namedInstance(
  command: Command,
  first: string | undefined,
  second: string | undefined,
): Named {
  if (first === undefined) return command.error("error: SERVICE/ID is missing");
  const { service, id } = serviceAndId(first, second);
  return id === undefined ? command.error(`error: the id is missing: ${first}/ID`) : { service, id };
}

/** For commands that take a service alone too. */
export function serviceAndId(
  first: string,
  second: string | undefined,
): { readonly service: string; readonly id?: string } {
  if (second !== undefined) return { service: readName(first), id: readName(second) };
  const [, service = first, id] = /^([^/]+)\/(.+)$/s.exec(first) ?? [];
  return { service: readName(service), ...(id !== undefined && { id: readName(id) }) };
}
