/** An empty argument usually is a variable that is not set. No command takes one, except those in this table. */

import type { Command } from "commander";

const isAll = "It is the documented way to say: all.";
const onlyLists = "Every name matches it, and the command only lists.";
const isNone = "It is the same as leaving the option out, and widens nothing.";

/** By command and argument or option, with the reason. A global option stands alone. */
export const mayBeEmpty: Readonly<Record<string, string>> = {
  "keys put value": "A key may have an empty value.",
  "run program": "The arguments are the program's.",
  "complete words": "It stands for the word under the cursor.",
  "keys delete key": `With --prefix: ${isAll}`,
  "keys export prefix": isAll,
  "links run --keys": isAll,
  "keys list prefix": onlyLists,
  "configurations list search": onlyLists,
  "--token": isNone,
  "override --reason": "--clear ignores it. Otherwise the member refuses it.",
  "certificates --names": isNone,
  "bootstrap --zone": isNone,
  "agent --ca-file": isNone,
  "agent --data-dir": isNone,
  "agent --node": isNone,
  "agent --advertise": isNone,
  "agent --client": isNone,
  "links --remote-user": isNone,
  "links --remote-ca-file": isNone,
  "links --remote-cert-file": isNone,
  "links --remote-key-file": isNone,
};

/** Ends the command as wrong usage. `ignored`: the global options that have no effect on it. */
export function refuseEmptyValues(command: Command, ignored: readonly string[]): void {
  const words: string[] = [];
  const values = command.registeredArguments.map((argument, i): readonly [string, unknown] => [
    argument.name(),
    argument.variadic ? command.args.slice(i) : command.args[i],
  ]);
  for (let owner: Command | null = command; owner !== null; owner = owner.parent) {
    if (owner.parent !== null) words.unshift(owner.name());
    for (const option of owner.options)
      if (owner.parent !== null || !ignored.includes(option.attributeName()))
        values.push([option.long!, owner.getOptionValue(option.attributeName())]);
  }
  for (const [name, value] of values)
    if ([value].flat().includes("") && !isExcepted(words, name))
      command.error(
        `error: ${name.startsWith("-") ? name : `the argument <${name}>`} is empty. If it comes from a variable, set that variable`,
      );
}

/** An entry for a command also holds for the commands below it. */
export function isExcepted(words: readonly string[], name: string): boolean {
  return [[], words.slice(0, 1), words].some((some) => Object.hasOwn(mayBeEmpty, [...some, name].join(" ")));
}
