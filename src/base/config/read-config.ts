/** Merges flags, environment, config file and defaults into one `Config`, in this order of precedence. */

import { nearestName } from "../text/nearest-name.ts";
import { parseJsonFile, type JsonFile } from "./json-file.ts";
import { ConfigError } from "./start-error.ts";
import { flagOf, optionNames, options, variableOf, type Config, type OptionName } from "./options.ts";
import { conflicts } from "./validate.ts";
import { rollcall } from "../lib/own-command.ts";

export interface ConfigSources {
  /** By option name, as in the table. */
  readonly flags: Readonly<Partial<Record<OptionName, string>>>;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The config file; null for none. */
  readonly file: { readonly path: string; readonly text: string } | null;
}

/** The text of an option, and where it was set, for messages. */
interface OptionText {
  readonly place: string;
  readonly text: string;
}

/** Variables with our prefix that are not options of a member. */
const otherVariables = new Set([
  "ROLLCALL_CONFIG",
  "ROLLCALL_SERVER",
  "ROLLCALL_TOKEN",
  "ROLLCALL_NAMESPACE",
  "ROLLCALL_OUTPUT",
  "ROLLCALL_TIMEOUT",
  "ROLLCALL_CA_FILE",
]);

/** Kubernetes sets such variables in every pod when a Service has a name that begins with "rollcall". */
const injectedVariable =
  /(?:_SERVICE_HOST|_SERVICE_PORT(?:_\w+)?|_PORT|_PORT_\d+_(?:TCP|UDP|SCTP)(?:_\w+)?)$/;

/** Throws a ConfigError with all problems, not only the first. */
export function readConfig(sources: ConfigSources): Config {
  const problems: string[] = [];
  const layers = [
    fromFlags(sources.flags),
    fromEnvironment(sources.env, problems),
    fromFile(sources, problems),
  ];
  const values = optionNames.map((name) => {
    const given = layers.map((layer) => layer.get(name)).find((one) => one !== undefined);
    return [name, given === undefined ? options[name].fallback : parse(name, given, problems)] as const;
  });
  const config = Object.fromEntries(values) as Config;
  // Only valid options are compared with each other, or the messages would mislead.
  if (problems.length === 0) problems.push(...conflicts(config));
  if (problems.length > 0) throw new ConfigError(problems);
  return config;
}

function parse(name: OptionName, given: OptionText, problems: string[]): unknown {
  try {
    return options[name].parse(given.text.trim());
  } catch (error) {
    problems.push(`${given.place} must be ${(error as Error).message}; it is ${JSON.stringify(given.text)}.`);
    return options[name].fallback;
  }
}

function fromFlags(flags: ConfigSources["flags"]): ReadonlyMap<OptionName, OptionText> {
  const given = optionNames.flatMap((name) => {
    const text = flags[name];
    return text === undefined ? [] : [[name, { place: `--${flagOf(name)}`, text }] as const];
  });
  return new Map(given);
}

function fromEnvironment(env: ConfigSources["env"], problems: string[]): ReadonlyMap<OptionName, OptionText> {
  const byVariable = new Map(optionNames.map((name) => [variableOf(name), name]));
  const given = new Map<OptionName, OptionText>();
  for (const [variable, text] of Object.entries(env)) {
    if (!variable.startsWith("ROLLCALL_") || text === undefined || otherVariables.has(variable)) continue;
    const name = byVariable.get(variable);
    if (name !== undefined) given.set(name, { place: variable, text });
    else if (!injectedVariable.test(variable)) {
      problems.push(
        `The environment variable ${variable} is not an option${suggestion(variable, [...byVariable.keys()])}`,
      );
    }
  }
  return given;
}

function fromFile({ file }: ConfigSources, problems: string[]): ReadonlyMap<OptionName, OptionText> {
  const given = new Map<OptionName, OptionText>();
  if (file === null) return given;
  const { content, lineOf, doubts } = parseFile(file);
  for (const one of doubts) problems.push(`The config file ${file.path} has an error ${one}.`);
  for (const [key, value] of Object.entries(content)) {
    const place = `"${key}" in line ${lineOf(key)} of ${file.path}`;
    const name = optionNames.find((one) => one === key);
    const text = textOf(value);
    if (name === undefined) problems.push(`${place} is not an option${suggestion(key, optionNames)}`);
    // Templates render unset options as empty strings.
    else if (text !== "") given.set(name, { place, text });
  }
  return given;
}

function parseFile({ path, text }: NonNullable<ConfigSources["file"]>): {
  readonly content: object;
  readonly lineOf: JsonFile["lineOf"];
  readonly doubts: JsonFile["doubts"];
} {
  let file: JsonFile;
  try {
    file = parseJsonFile(text);
  } catch (error) {
    throw new ConfigError([`The config file ${path} has an error ${(error as Error).message}.`]);
  }
  const { value: content, lineOf, doubts } = file;
  if (typeof content !== "object" || content === null || Array.isArray(content))
    throw new ConfigError([`The config file ${path} must hold one JSON object with options as keys.`]);
  return { content, lineOf, doubts };
}

/** The value as a flag has it: `["a", "b"]` as `a,b`, and `{"n1": "http://..."}` as `n1=http://...`. */
function textOf(value: unknown): string {
  if (Array.isArray(value)) return value.map(textOf).join(",");
  if (value === null) return "";
  if (typeof value === "string") return value;
  if (typeof value !== "object") return JSON.stringify(value);
  return Object.entries(value)
    .map(([id, url]) => `${id}=${textOf(url)}`)
    .join(",");
}

function suggestion(name: string, candidates: readonly string[]): string {
  const nearest = nearestName(name, candidates);
  return nearest === null ? `; ${rollcall} options lists them all.` : `; did you mean ${nearest}?`;
}
