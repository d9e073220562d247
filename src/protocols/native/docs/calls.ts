/** Every call of /openapi.json as the pages show it: text and rows of text. Text between backticks is code. */

import { metaParameter } from "../../../serving/listeners/http/parameters.ts";
import type { Policy } from "../../../serving/policy.ts";
import { exampleNames } from "./examples.ts";
import { allExamples } from "./store-examples.ts";

export interface DocumentedCall {
  readonly id: string;
  readonly group: string;
  readonly method: string;
  readonly path: string;
  readonly summary: string;
  /** The first sentence of the summary. */
  readonly brief: string;
  readonly access: string;
  /** Name, place and meaning. */
  readonly parameters: readonly Row[];
  /** Name and meaning. */
  readonly fields: readonly Row[];
  /** An example, for a shell. */
  readonly command: string;
  /** What the command prints. Empty for a document. */
  readonly output: string;
  /** Status and meaning. */
  readonly responses: readonly Row[];
}

type Row = readonly string[];

interface Operation {
  readonly operationId: string;
  readonly summary: string;
  readonly tags: readonly string[];
  readonly parameters: readonly {
    readonly name: string;
    readonly in: string;
    readonly required: boolean;
    readonly description?: string;
    readonly schema: Schema;
  }[];
  readonly requestBody?: { readonly content: Readonly<Record<string, { readonly schema: Schema }>> };
  readonly responses: Readonly<Record<string, { readonly description: string }>>;
  readonly "x-rollcall-policy": Policy;
}

interface Schema {
  readonly $ref?: string;
  readonly const?: string;
  readonly description?: string;
  readonly enum?: readonly string[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly maxLength?: number;
  readonly maxItems?: number;
  readonly default?: unknown;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly oneOf?: readonly Schema[];
  readonly anyOf?: readonly Schema[];
}

type Schemas = Readonly<Record<string, Schema>>;

interface Document {
  readonly components: { readonly schemas: Schemas };
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
}

/** Each path under /v1/services exists here again, and is shown once. */
const otherNamespaces = "/v1/namespaces/{namespace}/services";

/** By group, in the order of the document. */
export function callsOf(document: object): readonly DocumentedCall[] {
  const { paths, components } = document as Document;
  const calls = Object.entries(paths)
    .filter(([path]) => !path.startsWith(otherNamespaces))
    .flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, operation]) =>
        callOf(method.toUpperCase(), path, operation, components.schemas),
      ),
    );
  const groups = new Set(calls.map(({ group }) => group));
  return [...groups].flatMap((group) => calls.filter((call) => call.group === group));
}

function callOf(method: string, path: string, operation: Operation, schemas: Schemas): DocumentedCall {
  const { operationId, summary, tags, parameters, responses } = operation;
  return {
    id: operationId,
    group: tags[0] ?? "",
    method,
    path,
    summary,
    brief: /^.*?\.(?= |$)/.exec(summary)?.[0] ?? summary,
    access: accessInWords(operation["x-rollcall-policy"]),
    parameters: parameters.map(({ name, in: place, required, description, schema }) => [
      `${name === metaParameter ? `${name}.KEY` : name}${required ? " (required)" : ""}`,
      place,
      meaningOf({ ...schema, ...(description === undefined ? {} : { description }) }),
    ]),
    fields: bodyFields(operation, schemas),
    ...exampleOf(method, path, operationId),
    responses: Object.entries(responses).map(([status, { description }]) => [status, description]),
  };
}

interface Field {
  readonly name: string;
  readonly isRequired: boolean;
  readonly schema: Schema;
}

/** The fields of the body. Each is followed by its own fields, or by those of its items. */
function bodyFields({ requestBody }: Operation, schemas: Schemas): readonly Row[] {
  const [content] = Object.values(requestBody?.content ?? {});
  const row = (prefix: string, { name, isRequired, schema }: Field): Row => [
    `${prefix}${name}${isRequired ? " (required)" : ""}`,
    meaningOf(schema),
  ];
  return fieldsOf(content?.schema ?? {}, schemas).flatMap((field) => {
    const { items } = field.schema;
    const prefix = `${field.name}${items === undefined ? "" : "[]"}.`;
    return [row("", field), ...fieldsOf(items ?? field.schema, schemas).map((inner) => row(prefix, inner))];
  });
}

function fieldsOf(schema: Schema, schemas: Schemas): readonly Field[] {
  const { properties = {}, required = [], oneOf } = resolved(schema, schemas);
  if (oneOf !== undefined) return merged(oneOf.map((one) => fieldsOf(one, schemas)));
  return Object.entries(properties).map(([name, field]) => ({
    name,
    isRequired: required.includes(name),
    schema: resolved(field, schemas),
  }));
}

/** Follows a reference, and takes the value of a nullable field. */
function resolved({ $ref, anyOf, ...own }: Schema, schemas: Schemas): Schema {
  const inner = anyOf?.[0] ?? schemas[$ref?.split("/").at(-1) ?? ""];
  return inner === undefined ? own : { ...resolved(inner, schemas), ...own };
}

/** Each field of a union once, with the alternatives that have it. The first field of an alternative names it. */
function merged(alternatives: readonly (readonly Field[])[]): readonly Field[] {
  const uses = alternatives.flatMap((fields) =>
    fields.map((field) => ({ ...field, kind: fields[0]?.schema.const ?? "" })),
  );
  return [...Map.groupBy(uses, ({ name }) => name)].map(([name, all]) => {
    const { schema } = all[0]!;
    const kinds = all.map(({ kind }) => kind);
    const scope = all.length === alternatives.length ? "" : `For ${inCode(kinds)}. `;
    return {
      name,
      isRequired: scope === "" && all.every(({ isRequired }) => isRequired),
      schema: {
        ...schema,
        description: `${scope}${schema.description}`,
        default: all.every((use) => use.schema.default !== undefined) ? schema.default : undefined,
        ...(schema.const === undefined ? {} : { enum: kinds }),
      },
    };
  });
}

function inCode(words: readonly string[]): string {
  return words.map((word) => `\`${word}\``).join(", ");
}

function accessInWords({ right, priority, tokenless }: Policy): string {
  const needed = right === "any" ? "a valid token" : `the right \`${right}\``;
  const token =
    right === "open" || tokenless !== undefined
      ? "Needs no token."
      : `If tokens are configured, needs ${needed}.`;
  return `${token} Priority under overload: ${priority}.`;
}

/** The description of a parameter or field, with its limits and its default. */
function meaningOf(schema: Schema): string {
  const { description, enum: choices, minimum, maximum, maxLength, maxItems, default: standard } = schema;
  const rules = [
    description,
    choices && `One of ${inCode(choices)}.`,
    minimum !== undefined && maximum !== undefined && `${minimum} to ${maximum}.`,
    maxLength !== undefined && `At most ${maxLength} characters.`,
    maxItems !== undefined && `At most ${maxItems} items.`,
    standard !== undefined && `Default: \`${JSON.stringify(standard)}\`.`,
  ];
  return rules.filter((rule) => typeof rule === "string").join(" ");
}

function exampleOf(method: string, path: string, id: string): Pick<DocumentedCall, "command" | "output"> {
  const example = allExamples[id] ?? { response: "" };
  const { headers = {}, body, response } = example;
  const target = path.replaceAll(
    /\{(\w+)\}/g,
    (_, name: string) => example.names?.[name] ?? exampleNames[name] ?? name,
  );
  const query = example.query === undefined ? "" : `?${example.query}`;
  const curl = [
    "curl",
    ...(method === "GET" ? [] : [`-X ${method}`]),
    `'http://127.0.0.1:7401${target}${query}'`,
    ...Object.entries(headers).map(([name, value]) => `-H '${name}: ${value}'`),
    ...(example.saveAs === undefined ? [] : [`-o ${example.saveAs}`]),
    ...(example.upload === undefined ? [] : [`--data-binary @${example.upload}`]),
    ...(example.staysOpen === true ? ["-N"] : []),
  ].join(" ");
  const data = `'${JSON.stringify(body)}'`;
  const line = `${curl} -d ${data}`;
  return {
    command:
      body === undefined
        ? curl
        : example.staysOpen === true
          ? `(echo ${data}; while sleep 10; do echo; done) |\n  ${curl} -T .`
          : line.length <= widthMax
            ? line
            : `${curl} \\\n  -d ${data}`,
    output: typeof response === "string" ? response : inLines(response),
  };
}

const widthMax = 100;

/** JSON, with each object and list on one line if it fits. */
function inLines(value: unknown, indent = ""): string {
  const line = JSON.stringify(value).replaceAll(
    /("(?:[^"\\]|\\.)*")|([:,])/g,
    (_, text, sign) => text ?? `${sign} `,
  );
  if (typeof value !== "object" || value === null || indent.length + line.length <= widthMax) return line;
  const inner = `${indent}  `;
  const [first, last, items] = Array.isArray(value)
    ? ["[", "]", value.map((item) => inLines(item, inner))]
    : ["{", "}", Object.entries(value).map(([name, item]) => `"${name}": ${inLines(item, inner)}`)];
  return `${first}\n${items.map((item) => inner + item).join(",\n")}\n${indent}${last}`;
}
