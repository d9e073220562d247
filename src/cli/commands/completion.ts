/** Shell completion: the scripts, and the hidden command that they call when the tab key is pressed. */

import type { Cluster } from "../../api/types.ts";
import { readName, writeName } from "../../base/lib/written-names.ts";
import { Argument, type Command, type Option } from "commander";
import { Api } from "../requests/api.ts";
import { contextOf } from "../context.ts";
import { CommandFailure } from "../exit-codes.ts";
import { print } from "../output/output.ts";
import { allNamespaces, allServices, instancesOf } from "../requests/registry.ts";

const shells = ["bash", "zsh", "fish"] as const;

/** Each script passes on the words after `rollcall`. The last one is under the cursor. */
const scripts: Readonly<Record<(typeof shells)[number], string>> = {
  bash: `# In ~/.bashrc: source <(rollcall completion bash)
_rollcall() {
  local IFS=$'\\n'
  COMPREPLY=($(rollcall complete -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null))
}
# Ids such as 10.0.0.7:80 are one word.
COMP_WORDBREAKS=\${COMP_WORDBREAKS//:}
complete -o default -F _rollcall rollcall`,
  zsh: `# In ~/.zshrc, after compinit: source <(rollcall completion zsh)
_rollcall() {
  local -a found
  found=("\${(@f)$(rollcall complete -- "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
  if [[ -n "$found" ]]; then compadd -a found; else _files; fi
}
compdef _rollcall rollcall`,
  fish: `# In ~/.config/fish/config.fish: rollcall completion fish | source
complete --command rollcall --arguments '(rollcall complete -- (commandline -opc)[2..] (commandline -ct) 2>/dev/null)'`,
};

export function define(command: Command): void {
  command
    .addArgument(new Argument("<shell>").choices(shells))
    .action((shell: (typeof shells)[number]) =>
      contextOf(command).printDone(scripts[shell], { script: scripts[shell] }),
    );
}

/**
 * The possible words in place of `partial`, one a line.
 *
 * @param command The command that was typed, or the program itself if there is none yet.
 * @param words The words after its name.
 */
export async function complete(command: Command, words: readonly string[], partial: string): Promise<void> {
  const found = await candidates(command, words, partial);
  print(found.filter((one) => one.startsWith(partial)).join("\n"));
}

async function candidates(
  command: Command,
  words: readonly string[],
  partial: string,
): Promise<readonly string[]> {
  const subcommands = command.commands.filter((one) => one.name() !== "complete");
  const subcommand = subcommands.find((one) => one.name() === words[0]);
  if (subcommand !== undefined) return candidates(subcommand, words.slice(1), partial);
  const options = [command, command.parent, command.parent?.parent].flatMap((one) => one?.options ?? []);
  const pending = options.find((option) => takesValue(option, words.at(-1)));
  if (pending !== undefined) return valuesOf(pending, command);
  if (partial.startsWith("-")) return options.flatMap(({ flags }) => flags.match(/--[\w-]+/g) ?? []);
  if (subcommands.length > 0) return subcommands.map((one) => one.name());
  const { operands } = command.parseOptions([...words]);
  const argument = command.registeredArguments[operands.length] ?? command.registeredArguments.at(-1);
  if (argument === undefined) return [];
  // SERVICE/ID
  const slash = partial.indexOf("/");
  const takesId =
    command.name() === "instances" || command.registeredArguments.some((one) => one.name() === "id");
  if (argument.name() === "service" && takesId && slash > 0) {
    const service = partial.slice(0, slash);
    return (await liveNames("id", command, [service])).map((id) => `${service}/${id}`);
  }
  return argument.argChoices ?? liveNames(argument.name(), command, operands);
}

/** Whether the word is this option, so that its value comes next. */
export function takesValue({ short, long, required }: Option, word: string | undefined): boolean {
  return required && word !== undefined && (word === short || word === long);
}

async function valuesOf(option: Option, command: Command): Promise<readonly string[]> {
  return option.argChoices ?? liveNames(option.attributeName(), command, []);
}

/** A tab key that does nothing for longer feels broken, milliseconds. */
const patienceMs = 500;

/** Names from the cluster; none if it does not respond at once. */
async function liveNames(
  kind: string,
  command: Command,
  operands: readonly string[],
): Promise<readonly string[]> {
  const { connection, namespace } = contextOf(command);
  const api = new Api({ ...connection, timeoutMs: patienceMs });
  try {
    switch (kind) {
      case "service":
      case "services":
        return (await allServices(api, namespace)).map(({ name }) => writeName(name));
      case "id":
        return (await instancesOf(api, namespace, readName(operands[0] ?? ""))).instances.map(({ id }) =>
          writeName(id),
        );
      case "namespace":
        return (await allNamespaces(api)).map(({ name }) => name);
      case "member":
        return (await api.get<Cluster>("/v1/cluster")).members.map(({ id }) => id);
      default:
        return [];
    }
  } catch (error) {
    if (error instanceof CommandFailure) return [];
    throw error;
  }
}
