/** An option is honoured or refused. This refuses the options that a command would otherwise drop. */

import { isDeepStrictEqual } from "node:util";
import type { Command } from "commander";
import { usageFailure } from "./exit-codes.ts";

type Global = "server" | "namespace" | "output" | "timeout" | "token" | "caFile";

const namespace = ["namespace"] as const;
/** For the commands that ask no member. */
export const clusterOptions = ["server", "timeout", "token", "caFile"] as const;
const local = [...namespace, ...clusterOptions] as const;

/** The global options that a command cannot honour. An entry for a noun holds for its verbs, unless they have their own. */
const unused: Readonly<Record<string, readonly Global[]>> = {
  namespaces: namespace,
  keys: namespace,
  members: namespace,
  clients: namespace,
  tokens: namespace,
  "tokens add": [],
  "tokens change": [],
  logins: namespace,
  quotas: namespace,
  links: namespace,
  "links run": [],
  status: namespace,
  doctor: namespace,
  run: ["output", "timeout"],
  proxy: ["output", "timeout"],
  watch: ["timeout"],
  agent: ["namespace", "timeout", "output"],
  "agent validate": ["namespace", "timeout"],
  bootstrap: ["server", "timeout"],
  login: ["namespace", "token"],
  logout: namespace,
  usage: namespace,
  audit: namespace,
  anonymous: namespace,
  "anonymous set": [],
  transfer: namespace,
  holds: namespace,
  "holds release": [],
  check: namespace,
  backup: namespace,
  dev: [...local, "output"],
  // `--join` trusts the CA.
  serve: ["namespace", "server", "timeout", "token", "output"],
  certificates: local,
  options: local,
  inspect: local,
  restore: local,
  recover: local,
  version: local,
  completion: local,
};

/** These change something for all namespaces. A shell that is set to one namespace would suggest otherwise. */
const changeAllNamespaces = ["keys put", "keys delete", "keys import", "holds end", "holds off", "holds on"];

/** Such as `["keys", "put"]`. */
export function wordsOf(command: Command): readonly string[] {
  return command.parent === null ? [] : [...wordsOf(command.parent), command.name()];
}

export function isUsedBy(command: Command, option: string): boolean {
  return !unusedBy(command).includes(option);
}

function unusedBy(command: Command): readonly string[] {
  const words = wordsOf(command);
  return unused[words.join(" ")] ?? unused[words[0]!] ?? [];
}

/** A variable does not count, because it is set for other commands too. */
export function isTyped(command: Command, option: string): boolean {
  return command.getOptionValueSourceWithGlobals(option) === "cli";
}

/** Ends the command as wrong usage if one of the options was typed. `where`: such as "with --file". */
export function refuseTyped(command: Command, options: readonly string[], where: string): void {
  for (let owner: Command | null = command; owner !== null; owner = owner.parent)
    for (const option of owner.options)
      if (options.includes(option.attributeName()) && isTyped(owner, option.attributeName()))
        throw usageFailure(`${option.long} has no effect ${where}. Leave it out.`);
}

export function refuseUnusedGlobals(command: Command): void {
  const name = wordsOf(command).join(" ");
  const given = command.optsWithGlobals<{ readonly namespace: string }>();
  const isShared = `${name} is not limited to a namespace`;
  if (!isUsedBy(command, "namespace") && isTyped(command, "namespace"))
    throw usageFailure(`${isShared}, so it takes no --namespace. To run it anyway, leave that out.`);
  if (changeAllNamespaces.includes(name) && given.namespace !== "default")
    throw usageFailure(
      `${isShared}, but ROLLCALL_NAMESPACE is ${given.namespace}. To run it anyway, write ROLLCALL_NAMESPACE= before the command.`,
    );
  refuseTyped(command, unusedBy(command), `on ${name}`);
  if (command.opts()["allNamespaces"] === true) refuseTyped(command, namespace, "with --all-namespaces");
}

/**
 * A second value of an option would replace the first. The global options and those of servers are left out: there, a
 * later flag overrides that of an alias, a unit file or `scripts/start`.
 */
export function refuseSecondValues(command: Command): void {
  if (["serve", "dev", "agent"].includes(command.name())) return;
  for (const option of command.options) {
    let first: unknown;
    command.on(`option:${option.name()}`, (text: unknown) => {
      if ((first ??= text) === text) return;
      const value: unknown = command.getOptionValue(option.attributeName());
      // One value may be a list too, as that of --rights. It is then all that the option has.
      if (typeof value !== "object" || isDeepStrictEqual(value, option.parseArg?.(text as string, undefined)))
        command.error(`error: ${option.long} takes one value, and was given twice`);
    });
  }
  command.commands.forEach(refuseSecondValues);
}
