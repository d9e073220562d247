/**
 * What this release offers, one line for each thing: the HTTP API with its names in the OpenAPI document, the options,
 * the commands with their arguments and flags, the metrics, and the entry points of the client library.
 */

import { readFileSync } from "node:fs";
import type { Command } from "commander";
import { nounNames, preferredWords } from "../../src/cli/grammar.ts";
import { commandNames, wholeProgram } from "../../src/cli/program.ts";
import { flagOf, optionNames, variableOf } from "../../src/base/config/options.ts";
import { storeEndpoints } from "../../src/protocols/native/endpoints.ts";
import { openApiDocument } from "../../src/protocols/native/docs/openapi.ts";
import { finish } from "../../src/base/lib/steps.ts";
import { Metrics } from "../../src/serving/metrics/metrics.ts";

export async function offered(): Promise<readonly string[]> {
  const lines = [
    ...httpApi(finish(openApiDocument(storeEndpoints)) as unknown as Document),
    ...optionNames.map((name) => `option --${flagOf(name)}, ${variableOf(name)}, "${name}" in a config file`),
    ...(await commands()),
    ...(await metrics()),
    ...clientEntryPoints(),
  ];
  return [...new Set(lines)];
}

interface Schema {
  readonly $ref?: string;
  readonly type?: string;
  readonly const?: string | number;
  readonly "x-rollcall-const"?: boolean;
  readonly propertyNames?: { readonly pattern?: string };
  readonly enum?: readonly unknown[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly additionalProperties?: Schema | boolean;
  readonly oneOf?: readonly Schema[];
  readonly anyOf?: readonly Schema[];
}

type Content = Readonly<Record<string, { readonly schema?: Schema }>>;

interface Operation {
  readonly operationId: string;
  readonly tags: readonly string[];
  readonly parameters: readonly {
    readonly name: string;
    readonly in: string;
    readonly required: boolean;
    readonly schema: Schema;
  }[];
  readonly requestBody?: { readonly content: Content };
  readonly responses: Readonly<Record<string, { readonly content?: Content }>>;
}

export interface Document {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: {
    readonly schemas: Readonly<Record<string, Schema>>;
    readonly headers: object;
    readonly securitySchemes: object;
  };
}

/** In a line such as `Registration needs port`. There may be fewer of these, but not more. */
export const needs = " needs ";

function nameOf(reference: string): string {
  return reference.split("/").at(-1)!;
}

export function httpApi({ paths, components: { schemas, headers, securitySchemes } }: Document): string[] {
  const calls = Object.entries(paths).flatMap(([path, operations]) =>
    Object.entries(operations).flatMap(([method, operation]) =>
      callLines(`${method.toUpperCase()} ${path}`, operation),
    ),
  );
  const isSent = (name: string): boolean =>
    calls.some((line) => / takes .*: (\w+)$/.exec(line)?.[1] === name);
  return [
    ...calls,
    ...Object.keys(headers).map((name) => `response header ${name}`),
    ...Object.keys(securitySchemes).map((name) => `security scheme ${name}`),
    ...Object.entries(schemas).flatMap(([name, schema]) => {
      // A client tells the alternatives of a union apart by their fields, so these are listed under the union too.
      const alternatives = (schema.oneOf ?? []).flatMap(
        ({ $ref }) => schemas[$ref?.split("/").at(-1) ?? ""] ?? [],
      );
      return [
        ...fields(name, schema, isSent(name)),
        ...alternatives.flatMap((one) => fields(name + kindOf(one), one, isSent(name))),
      ];
    }),
  ];
}

function callLines(
  call: string,
  { operationId, tags, parameters, requestBody, responses }: Operation,
): string[] {
  // What refusals look like is in the schema Problem.
  const answers = Object.entries(responses).filter(([status]) => Number(status) < 400);
  return [
    call,
    // A generated client has a class for each tag, with a method for each operation id.
    ...tags.map((tag) => `${call} is called ${tag}.${operationId}`),
    ...parameters
      .filter((parameter) => parameter.in !== "path")
      .flatMap(({ name, in: place, required, schema }) => [
        // The entries of such an object are sent as `NAME.KEY=VALUE`.
        ...(schema.propertyNames?.pattern === `^${name}\\.` ? [`${call} ${place} ${name}.KEY: string`] : []),
        ...fields(`${call} ${place} ${name}`, schema, true),
        ...(required ? [`${call}${needs}${place} ${name}`] : []),
      ]),
    ...contentLines(`${call} takes`, requestBody?.content, true),
    ...answers.flatMap(([status, { content }]) => contentLines(`${call} answers ${status}`, content, false)),
  ];
}

function contentLines(place: string, content: Content = {}, isSent: boolean): string[] {
  return Object.entries(content).flatMap(([type, { schema = {} }]) =>
    fields(`${place} ${type}`, schema, isSent),
  );
}

/** A schema, and all that is in it. `isSent`: by clients, so that a required field is a demand and not a promise. */
function fields(place: string, schema: Schema, isSent: boolean): string[] {
  const { $ref, type, enum: values = [], properties = {}, required = [], items } = schema;
  const { additionalProperties: others, oneOf = [], anyOf = [] } = schema;
  if ($ref !== undefined) return [`${place}: ${nameOf($ref)}`];
  return [
    type === undefined ? place : `${place}: ${type}`,
    ...values.map((value) => `${place} = ${String(value)}`),
    ...Object.entries(properties).flatMap(([name, field]) => fields(`${place}.${name}`, field, isSent)),
    ...required.map((name) => (isSent ? `${place}${needs}${name}` : `${place}.${name} is always there`)),
    ...(items === undefined ? [] : fields(`${place}[]`, items, isSent)),
    ...(typeof others === "object" ? fields(`${place}.*`, others, isSent) : []),
    ...[...oneOf, ...anyOf].flatMap((one) => fields(place + kindOf(one), one, isSent)),
    // A generator names an unnamed alternative after its position, as in `BatchOperationsInnerOneOf2`.
    ...Object.entries({ oneOf, anyOf }).flatMap(([union, all]) =>
      all.flatMap((one, i) =>
        one.properties === undefined ? [] : `${place}${kindOf(one)} is ${union} ${i}`,
      ),
    ),
  ];
}

/** Tells the alternatives of a union apart, such as ` (op register)`. */
function kindOf({ properties = {} }: Schema): string {
  const constant = Object.entries(properties)
    .map(([name, field]) => [name, field.const ?? field["x-rollcall-const"]] as const)
    .find(([, value]) => value !== undefined);
  return constant === undefined ? "" : ` (${constant[0]} ${String(constant[1])})`;
}

/** Nouns also in the singular, and alone with the flags of the command that they then stand for. */
async function commands(): Promise<string[]> {
  const program = await wholeProgram();
  const find = (words: readonly string[]): Command =>
    words.reduce((parent, word) => parent.commands.find((one) => one.name() === word)!, program);
  const alone = (options: Command["options"]) => ({ options, registeredArguments: [], commands: [] });
  return [
    ...usage("rollcall", alone(program.options)),
    ...[...commandNames, ...nounNames.map((plural) => plural.slice(0, -1))].flatMap((word) => {
      const words = preferredWords([word]);
      const name = `rollcall ${word}`;
      return [...usage(name, find(words.slice(0, 1))), ...usage(name, alone(find(words).options))];
    }),
  ];
}

function usage(
  name: string,
  {
    registeredArguments,
    options,
    commands: below,
  }: Pick<Command, "registeredArguments" | "options" | "commands">,
): string[] {
  return [
    name,
    ...registeredArguments.flatMap(({ required }, i) => [
      `${name}, argument ${i + 1}`,
      ...(required ? [`${name}${needs}argument ${i + 1}`] : []),
    ]),
    ...options.flatMap(({ short, long, required: takesValue, envVar, argChoices = [], mandatory }) => {
      const flag = `${name} ${long}${takesValue ? " VALUE" : ""}`;
      return [
        flag,
        ...(short === undefined ? [] : [`${flag}, ${short}`]),
        ...(envVar === undefined ? [] : [`${flag}, ${envVar}`]),
        ...argChoices.map((choice) => `${flag} = ${choice}`),
        ...(mandatory ? [`${name}${needs}${long}`] : []),
      ];
    }),
    ...below.flatMap((one) => usage(`${name} ${one.name()}`, one)),
  ];
}

async function metrics(): Promise<string[]> {
  const text = await new Metrics({ member: "n1", version: "1.0.0" }).render();
  return [...text.matchAll(/^# TYPE (rollcall_\w+ \w+)$/gm)].map(([, metric]) => `metric ${metric}`);
}

/** Of the client's own package, and of the one that has the members too. */
function clientEntryPoints(): string[] {
  return ["../../src/client/package.json", "../../package.json"].flatMap((path) => {
    const { name, exports } = JSON.parse(readFileSync(new URL(path, import.meta.url), "utf8")) as {
      readonly name: string;
      readonly exports: Readonly<Record<string, unknown>>;
    };
    return Object.keys(exports).map((entry) => `import "${name}${entry.slice(1)}"`);
  });
}
