/**
 * The grammar of the command line: `NOUN VERB NAME`, or kubectl's `VERB NOUN NAME`. Every spelling is rewritten to the
 * preferred one before it is parsed, so that a command is defined only once.
 */

import type { Option } from "commander";
import { rollcall } from "../base/lib/own-command.ts";
import { usageFailure } from "./exit-codes.ts";

/** For each verb, the command that does it. */
interface Noun {
  readonly list: string;
  /** Shows one, for `get NAME` and `describe NAME`. */
  readonly get?: string;
  readonly delete?: string;
  /** The words of a name, if there are several. With fewer, `get` lists. */
  readonly nameWords?: number;
  /** A single word after the noun is the name of a service, even if it looks like a verb. */
  readonly takesService?: true;
}

/** The singular of each is the same without the s. */
const nouns: Readonly<Record<string, Noun>> = {
  services: { list: "services", get: "instances", delete: "forget" },
  instances: { list: "instances", get: "instances", delete: "deregister", takesService: true },
  consumers: { list: "consumers", get: "consumers", takesService: true },
  namespaces: { list: "namespaces" },
  keys: { list: "keys list", get: "keys get", delete: "keys delete", nameWords: 2 },
  configurations: { list: "configurations list", get: "configurations get", delete: "configurations delete" },
  members: { list: "members list", get: "members list", delete: "members remove" },
  clients: { list: "clients" },
  tokens: { list: "tokens list", delete: "tokens remove" },
  logins: { list: "logins list", get: "logins list", delete: "logins end" },
  quotas: { list: "quotas list", delete: "quotas remove" },
  links: { list: "links list", get: "links status", delete: "links remove" },
};

export const nounNames = Object.keys(nouns);

type Verb = "list" | "get" | "delete";

export const verbs: ReadonlyMap<string, Verb> = new Map([
  ["list", "list"],
  ["get", "get"],
  ["describe", "get"],
  ["delete", "delete"],
  ["remove", "delete"],
]);

/** The arguments of the program in the preferred spelling. Throws a CommandFailure for a verb that fits no noun. */
export function preferredArguments(args: readonly string[], globals: readonly Option[]): readonly string[] {
  const { words, flags } = leadingWords(args, globals);
  const rest = args.slice(words.length + flags.length);
  const [first = "", ...others] = rest;
  // `serve --version` asks for the version too. With a name or a value, it would skip the command's work.
  const isAlone = words.length <= 1 && leadingWords(others, globals).flags.length === others.length;
  if (isAlone && ["--version", "-V"].includes(first)) return ["version", ...flags, ...others];
  if (words.length === 0) return args;
  if (words[0] === "help") return preferredArguments([...words.slice(1), ...flags, "--help"], globals);
  const own = rest.includes("--") ? rest.slice(0, rest.indexOf("--")) : rest;
  // The parser would read Consul's -node=a as -n ode=a, and -syslog as the server "yslog".
  const ofConsul = args.find((arg, i) => /^-[a-z]{2}/.test(arg) && args[i - 1] !== "--token");
  if (words[0] === "agent" && ofConsul !== undefined)
    throw usageFailure(
      `${ofConsul.split("=")[0]} has one dash, as in Consul. The agent's flags have two, such as --config-dir, and --help lists them.`,
    );
  // In psql and redis-cli, -h names a host. Help and status 0 would hide that nothing was done.
  if (own.some((arg, i) => arg === "-h" && /^[^-]/.test(own[i + 1] ?? "")))
    throw usageFailure("-h asks for help, and takes no value. Did you mean --host, or --server?");
  if (words.length === 1 && own.some((arg) => arg === "--help" || arg === "-h"))
    return verbs.has(words[0]!) ? ["--help"] : [pluralOf(words[0]!) ?? words[0]!, "--help"];
  return [...preferredWords(words), ...flags, ...rest];
}

/** The same for the words alone. Words that begin with neither a noun nor a verb stay as they are. */
export function preferredWords(words: readonly string[]): readonly string[] {
  const [first = "", second, ...names] = words;
  const leadingVerb = verbs.get(first);
  if (leadingVerb !== undefined) {
    // kubectl also takes NOUN/NAME.
    const [, word = "", name] = /^([^/]*)(?:\/(.+))?$/s.exec(second ?? "") ?? [];
    const plural = pluralOf(word);
    if (plural === undefined)
      throw usageFailure(`${first} needs one of these nouns: ${nounNames.join(", ")}.`);
    return commandFor(plural, leadingVerb, name === undefined ? names : [name, ...names]);
  }
  const plural = pluralOf(first);
  if (plural === undefined) return words;
  if (second === undefined) return commandFor(plural, "list", []);
  const noun = nouns[plural]!;
  const verb = verbs.get(second);
  // `services` has no commands of its own, so any other word is a name. Completion passes an empty word.
  if (plural === "services" && verb === undefined && second !== "")
    return commandFor(plural, "get", [second, ...names]);
  const isName = noun.takesService === true && names.length === 0;
  if (verb === undefined || isName || noun[verb] === `${plural} ${second}`) return [plural, second, ...names];
  return commandFor(plural, verb, names);
}

function commandFor(plural: string, verb: Verb, names: readonly string[]): readonly string[] {
  const noun = nouns[plural]!;
  const command = noun[verb === "get" && names.length < (noun.nameWords ?? 1) ? "list" : verb];
  if (command === undefined)
    throw usageFailure(
      verb === "get"
        ? `There is no command that shows one of the ${plural}. ${rollcall} ${plural} lists all.`
        : `There is no command that deletes ${plural}.`,
    );
  // After a verb, `list` can only be a service. Escaped, it is not taken for the verb.
  if (command === "instances" && names.join() === "list") return [command, "%6Cist"];
  return [...command.split(" "), ...names];
}

/** The command that shows one, for the error after `NOUN NAME`. There, a name cannot be told from a misspelt verb. */
export function commandThatShows(plural: string): string | undefined {
  return nouns[plural]?.get;
}

/** `login` is a command of its own. */
function pluralOf(word: string): string | undefined {
  return nounNames.find((plural) => plural === word || (plural === `${word}s` && word !== "login"));
}

/** Flags without a value that kubectl's users put before the noun, as in `get -A services`. */
const earlyFlags: readonly string[] = ["-A", "--all-namespaces", "-w", "--watch"];

/** Stops at the first flag of a command, because only that command knows whether a value follows. */
function leadingWords(
  args: readonly string[],
  globals: readonly Option[],
): { readonly words: readonly string[]; readonly flags: readonly string[] } {
  const words: string[] = [];
  const flags: string[] = [];
  for (let i = 0; i < args.length; i += 1) {
    const arg = args[i]!;
    const flag = flagIn(arg);
    if (flag === undefined) words.push(arg);
    else {
      const option = globals.find(({ short, long }) => flag === short || flag === long);
      if (option === undefined && !earlyFlags.includes(arg)) break;
      flags.push(arg);
      if (option?.required === true && arg === flag && i + 1 < args.length) flags.push(args[(i += 1)]!);
    }
  }
  return { words, flags };
}

/** Its value may be attached, as in -ojson and --output=json. Undefined if the argument is no option. */
export function flagIn(arg: string): string | undefined {
  return /^(--[^=]*|-.)/s.exec(arg)?.[0];
}
