/** An empty argument usually is a variable that is not set. No command takes one, except those in this table. */

import type { Command } from "commander";
import { isTyped, wordsOf } from "./unused-options.ts";

/** By command and argument or option, with the reason. A global option stands alone. */
export const mayBeEmpty: Readonly<Record<string, string>> = {
  "keys put value": "A key may have an empty value.",
  "run program": "The arguments are the program's.",
  "complete words": "It stands for the word under the cursor.",
  "--token": "The request then has no token, even if a login is saved.",
};

/** How to ask for all, where an empty prefix might have meant that. */
const forAll: Readonly<Record<string, string>> = {
  "keys delete key": "give --all instead",
  "keys export prefix": "give --all instead",
  "keys list prefix": "leave it out",
  "links run --keys": "give --all-keys instead",
};

/** Ends the command as wrong usage. */
export function refuseEmptyValues(command: Command): void {
  const words = wordsOf(command);
  const values = command.registeredArguments.map((argument, i): readonly [string, unknown] => [
    argument.name(),
    argument.variadic ? command.args.slice(i) : command.args[i],
  ]);
  for (let owner: Command | null = command; owner !== null; owner = owner.parent)
    for (const option of owner.options)
      if (isTyped(owner, option.attributeName()))
        values.push([option.long!, owner.getOptionValue(option.attributeName())]);
  for (const [name, value] of values) {
    if (![value].flat().includes("") || isExcepted(words, name)) continue;
    const all = forAll[[...words, name].join(" ")];
    command.error(
      `error: ${name.startsWith("-") ? name : `the argument <${name}>`} is empty. If it comes from a variable, set that variable${all === undefined ? "" : `. For all keys, ${all}`}`,
    );
  }
}

export function isExcepted(words: readonly string[], name: string): boolean {
  return [[], words].some((some) => Object.hasOwn(mayBeEmpty, [...some, name].join(" ")));
}
