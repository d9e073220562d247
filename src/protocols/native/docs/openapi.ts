/**
 * The OpenAPI 3.1 document. It is made from the endpoints and schemas that serve and check requests, so it
 * cannot differ from them.
 */

import { z } from "zod";
import type { ErrorCode } from "../../../base/lib/errors.ts";
import type { Steps } from "../../../base/lib/steps.ts";
import { problem } from "../../../api/schemas.ts";
import { noBody, type BodyRule } from "../../../serving/listeners/http/body.ts";
import { isRepeatable, metaParameter } from "../../../serving/listeners/http/parameters.ts";
import type { RequestHeader } from "../../../serving/listeners/http/preconditions.ts";
import { asksToWait, statusOf } from "../../../serving/listeners/http/problem.ts";
import { name } from "../../../serving/input/schema-parts.ts";
import type { Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { endpoints, pathsOf } from "../endpoints.ts";
import { responseHeaders, guide } from "./guide.ts";
import { allExamples } from "./store-examples.ts";

type Json = Record<string, unknown>;

const json = "application/json";

const readErrors: readonly ErrorCode[] = [
  "invalid_argument",
  "no_leader",
  "unavailable",
  "too_stale",
  "overloaded",
  "revision_not_reached",
];

/** The errors of every endpoint of a kind. An endpoint lists only those beyond them. */
const errorsOf: Readonly<Record<Endpoint["kind"], readonly ErrorCode[]>> = {
  read: readErrors,
  diagnostic: readErrors,
  watch: ["invalid_argument", "unavailable", "overloaded", "revision_not_reached"],
  write: ["invalid_argument", "no_leader", "unavailable", "overloaded", "commit_timeout"],
  server: ["invalid_argument", "overloaded"],
};

/** Only where tokens are configured. */
const accessErrors: readonly ErrorCode[] = ["unauthenticated", "forbidden", "rate_limited"];
const bodyErrors: readonly ErrorCode[] = ["unsupported_media_type", "too_large"];

/** `more`: endpoints of our API that are not in `endpoints`. */
export function* openApiDocument(more: readonly Endpoint[] = []): Steps<Json> {
  const components = new Components();
  const paths: Record<string, Json> = {};
  for (const endpoint of [...endpoints, ...more]) {
    for (const [i, path] of pathsOf(endpoint).entries()) {
      const id = i === 0 ? endpoint.id : `${endpoint.id}InNamespace`;
      paths[path] = {
        ...paths[path],
        [endpoint.method.toLowerCase()]: operation(endpoint, { id, path, components }),
      };
      yield;
    }
  }
  return {
    openapi: "3.1.0",
    info: {
      title: "Rollcall",
      version: "1",
      description: [
        "A service registry that runs as a cluster.",
        ...guide.map(
          ({ title, points }) => `## ${title}\n\n${points.map((point) => `- ${point}`).join("\n")}`,
        ),
      ].join("\n\n"),
    },
    paths,
    components: {
      schemas: components.schemas,
      headers: {
        ...Object.fromEntries(
          Object.entries(responseHeaders).map(([name, { type, description }]) => [
            name,
            header(type, description),
          ]),
        ),
        ...otherHeaders,
      },
      securitySchemes: {
        bearer: { type: "http", scheme: "bearer", description: "Only if the cluster has tokens configured." },
      },
    },
  };
}

function operation(
  endpoint: Endpoint,
  { id, path, components }: { readonly id: string; readonly path: string; readonly components: Components },
): Json {
  return {
    operationId: id,
    tags: [tagOf(endpoint)],
    summary: endpoint.summary,
    "x-rollcall-policy": endpoint.policy,
    ...(endpoint.policy.right === "open" || endpoint.policy.tokenless !== undefined
      ? {}
      : { security: [{ bearer: [] }] }),
    parameters: [
      ...pathParameters(endpoint, path, components),
      ...queryParameters(endpoint, components),
      ...headers(endpoint),
    ],
    ...(endpoint.body === null || endpoint.body === noBody
      ? {}
      : { requestBody: requestBody(endpoint, endpoint.body, components) }),
    responses: withHeaders(
      path,
      together(successesOf(endpoint, components), problemsOf(endpoint, components)),
    ),
  };
}

/** The headers of some responses. */
const otherHeaders: Readonly<Record<string, Json>> = {
  ETag: header(
    "string",
    "For a list, what to send as `If-None-Match` next time. For an instance, its revision, to send as `If-Match`.",
  ),
  "Retry-After": header("integer", "Wait this many seconds before you send the request again."),
  "RateLimit-Policy": header(
    "string",
    "The rate limit, if there is one: `q` requests in `w` seconds, for each token and each address.",
  ),
  RateLimit: header("string", "`r` requests are left for the next `t` seconds."),
};

function header(type: "string" | "integer", description: string): Json {
  return { description, schema: type === "integer" ? { type, format: "int64" } : { type } };
}

function referencesTo(names: readonly string[]): Json {
  return Object.fromEntries(names.map((name) => [name, { $ref: `#/components/headers/${name}` }]));
}

interface Response {
  readonly description: string;
  readonly headers?: Json;
  readonly content?: Json;
}

/**
 * One status may be both a listed response and an error: /readyz says 503 if the member is not ready, and every
 * endpoint if it is overloaded.
 */
function together(
  successes: Readonly<Record<string, Response>>,
  problems: Readonly<Record<string, Response>>,
): Json {
  const both = Object.keys(problems).map((status) => {
    const [success, problem] = [successes[status], problems[status]];
    if (success === undefined || problem === undefined) return [status, problem];
    const description = `${success.description} Or: ${problem.description}`;
    return [
      status,
      { ...success, ...problem, description, content: { ...success.content, ...problem.content } },
    ];
  });
  return { ...successes, ...(Object.fromEntries(both) as Json) };
}

function withHeaders(path: string, responses: Json): Json {
  const common = path.startsWith("/v1/") ? referencesTo(Object.keys(responseHeaders)) : {};
  const entries = Object.entries(responses as Readonly<Record<string, Response>>);
  return Object.fromEntries(
    entries.map(([status, response]) => [
      status,
      { ...response, headers: { ...common, ...response.headers } },
    ]),
  );
}

function tagOf({ path }: Endpoint): string {
  const [, first = "", second = ""] = path.split("/");
  return first === "v1" ? second : "process";
}

/** What a parameter in a path means, by the segment before it. */
const meaningAfter: Readonly<Record<string, string>> = {
  namespaces: "The namespace of the service.",
  services: "The name of the service.",
  instances: "The id of the instance, unique within its service.",
  members: "The id of the member.",
  tokens: "The name of the token.",
  logins: "The id of the person.",
  quotas: "Whether the quota limits a namespace or a token.",
  "{scope}": "The name of the namespace or the token.",
  keys: "The protocol whose clients use the keys.",
  configurations: "The group of the configuration.",
  "{group}": "The name of the configuration within its group.",
  console: "The name of the file.",
  errors: "The `code` of an error.",
};

function pathParameters({ params }: Endpoint, path: string, components: Components): Json[] {
  return [...path.matchAll(/(?<=([^/]+)\/)\{(\w+)\}/g)].map(([, before = "", parameter = ""]) => ({
    name: parameter,
    in: "path",
    required: true,
    description: meaningAfter[before],
    schema: components.schemaOf(params?.[parameter] ?? name, "output"),
  }));
}

function queryParameters({ query }: Endpoint, components: Components): Json[] {
  return Object.entries(query).map(([parameter, schema]) => ({
    name: parameter,
    in: "query",
    required: !schema.safeParse(undefined).success,
    ...(schema.description === undefined ? {} : { description: schema.description }),
    ...(isRepeatable(schema) ? { explode: true } : {}),
    // In a URL everything is text. The schema shows what the text means.
    ...(parameter === metaParameter ? metadataFilter : { schema: components.schemaOf(schema, "output") }),
  }));
}

/**
 * OpenAPI has no patterns for the names of parameters, but it sends each entry of an exploded object as a parameter.
 * The values have no type, because the Java client would otherwise send the whole map as one value.
 */
const metadataFilter: Json = {
  style: "form",
  schema: { type: "object", propertyNames: { pattern: `^${metaParameter}\\.` } },
};

const idempotencyKey: RequestHeader = {
  name: "Idempotency-Key",
  description:
    "1-64 characters of your choice. A repeated request with the same key gets the first result again, for 10 minutes.",
};

function headers({ keepsResult, headers: own = [] }: Endpoint): Json[] {
  return [...(keepsResult ? [idempotencyKey] : []), ...own].map(({ name, description }) => ({
    name,
    in: "header",
    required: false,
    description,
    schema: { type: "string" },
  }));
}

function requestBody(
  { id }: Endpoint,
  { schema, mediaTypes, isRequired }: BodyRule<unknown>,
  components: Components,
): Json {
  const content = { schema: components.schemaOf(schema, "input"), ...exampleOf(allExamples[id]?.body) };
  return {
    required: isRequired,
    content: Object.fromEntries(mediaTypes.map((type) => [type, content])),
  };
}

function exampleOf(value: unknown): Json {
  return value === undefined ? {} : { example: value };
}

function successesOf(
  { id, responses }: Endpoint,
  components: Components,
): Readonly<Record<string, Response>> {
  const entries = responses.map(({ status, description, schema, isTagged, mediaTypes = [json] }, i) => {
    const about = { description, ...(isTagged === true ? { headers: referencesTo(["ETag"]) } : {}) };
    if (schema === null && mediaTypes.includes(json) && status === 304) return [String(status), about];
    const example = exampleOf([allExamples[id]?.response, allExamples[id]?.otherResponse][i]);
    const content = schema === null ? {} : { schema: components.schemaOf(schema, "output"), ...example };
    return [
      String(status),
      { ...about, content: Object.fromEntries(mediaTypes.map((type) => [type, content])) },
    ];
  });
  return Object.fromEntries(entries) as Record<string, Response>;
}

/** OpenAPI has one response for each status, so codes with the same status share one. */
function problemsOf(endpoint: Endpoint, components: Components): Readonly<Record<string, Response>> {
  const codes = [
    ...(endpoint.policy.right === "open" ? [] : accessErrors),
    ...errorsOf[endpoint.kind],
    // The Idempotency-Key was used for another request.
    ...(endpoint.keepsResult ? (["conflict"] as const) : []),
    ...(endpoint.errors ?? []),
    ...(endpoint.body === null ? [] : bodyErrors),
    "internal" as const,
  ];
  const content = { "application/problem+json": { schema: components.schemaOf(problem, "output") } };
  const byStatus = new Map<number, Set<ErrorCode>>();
  for (const code of codes) {
    const status = statusOf(code, endpoint.kind === "watch");
    byStatus.getOrInsertComputed(status, () => new Set()).add(code);
  }
  return Object.fromEntries(
    [...byStatus].map(([status, of]) => {
      const headers = asksToWait(status) ? { headers: referencesTo(waitHeaders(status)) } : {};
      return [String(status), { description: [...of].join(", "), ...headers, content }];
    }),
  );
}

/** The schemas that have an id. Each is in the document once, and other places refer to it. */
class Components {
  readonly schemas: Record<string, unknown> = {};

  schemaOf(schema: z.ZodType, io: "input" | "output"): Json {
    const { $schema: _, $defs = {}, ...converted } = this.#convert(schema, io);
    for (const [id, definition] of Object.entries($defs as Json)) this.schemas[id] = definition;
    return converted;
  }

  /**
   * zod puts the definitions beside each schema. Here references lead to the document's components instead.
   */
  #convert(schema: z.ZodType, io: "input" | "output"): Json {
    const converted = z.toJSONSchema(schema, { io, unrepresentable: "any" });
    const text = JSON.stringify(converted).replaceAll('"#/$defs/', '"#/components/schemas/');
    return JSON.parse(text, (_, part: unknown) => {
      if (typeof part === "object" && part !== null) {
        adaptToGenerators(part as Json);
        liftDescription(part as Json);
        if (io === "output") allowFurtherFields(part as Json);
      }
      return part;
    }) as Json;
  }
}

const int32Max = 2 ** 31 - 1;

/** Rewrites the constructs from which OpenAPI Generator makes a broken client. */
function adaptToGenerators(schema: z.core.JSONSchema.BaseSchema): void {
  if (schema.type === "integer") {
    // Without a format, Java and Go use 32 bits. Revisions exceed that after a restore.
    if ((schema.maximum ?? Infinity) > int32Max) schema.format = "int64";
    // These bounds come from JavaScript, and tell a reader nothing.
    if (schema.minimum === Number.MIN_SAFE_INTEGER) delete schema.minimum;
    if (schema.maximum === Number.MAX_SAFE_INTEGER) delete schema.maximum;
  }
  // Python compares a boolean with its constant as a string, and so refuses every value.
  if (schema.type === "boolean" && schema.const !== undefined) {
    schema["x-rollcall-const"] = schema.const;
    delete schema.const;
  }
  // Python's regular expressions have no Unicode categories.
  if (typeof schema.pattern === "string")
    schema.pattern = schema.pattern.replace("\\p{Cc}\\p{Zl}\\p{Zp}", "\\x00-\\x1f\\x7f-\\x9f\\u2028\\u2029");
}

/** A later release may add fields to a response. Generated Java and Go clients refuse them unless this says `true`. */
function allowFurtherFields(schema: z.core.JSONSchema.BaseSchema): void {
  if (schema.additionalProperties === false) schema.additionalProperties = true;
}

/** zod leaves the description of a nullable field on its first alternative, where no generator looks. */
function liftDescription(schema: z.core.JSONSchema.BaseSchema): void {
  const [value, other] = schema.anyOf ?? [];
  if (other?.type === "null" && value?.description !== undefined) schema.description ??= value.description;
}

function waitHeaders(status: number): string[] {
  return status === 429 ? ["Retry-After", "RateLimit-Policy", "RateLimit"] : ["Retry-After"];
}
