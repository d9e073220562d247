/**
 * Query parameters: how they are read from a URL, and the schemas of those that several endpoints share. An
 * endpoint names the parameters that it takes, and every other one is refused.
 */

import { z } from "zod";
import { withDefaultRules } from "../../input/default-rules.ts";
import { shorten } from "../../../base/lib/characters.ts";
import type { FieldError, RollcallError } from "../../../base/lib/errors.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import { instanceStatuses, type InstanceStatus } from "../../../state/registry/model.ts";
import { compareText, serviceNameChars } from "../../../base/lib/names.ts";
import type { InstanceFilter } from "../../../state/registry/view.ts";
import { unknownStaleMs } from "../../member.ts";
import { timeouts } from "../../limits.ts";
import { fieldErrors, invalidArgument, preview, unknownName } from "../../input/invalid.ts";
import { integerRule, name, oneOf, text } from "../../input/schema-parts.ts";

/** The parameters of an endpoint, by name. The schema of an array makes a parameter repeatable. */
export type ParameterShape = Readonly<Record<string, z.ZodType>>;
export type Parameters<Shape extends ParameterShape> = z.output<ReturnType<typeof z.object<Shape>>>;

/** All `meta.KEY=VALUE` parameters become one with this name, a list of pairs. */
export const metaParameter = "meta";

/** A number in a URL: digits only. /openapi.json shows it as an integer. */
export function integerParameter(min: number, max: number, unit?: "milliseconds"): z.ZodType<number, string> {
  const rule = integerRule(min, max, unit);
  return z
    .string()
    .regex(/^\d{1,16}$/, { error: rule, abort: true })
    .transform(Number)
    .pipe(z.int({ error: rule }).min(min, { error: rule }).max(max, { error: rule }));
}

export function repeatable<Item extends z.ZodType>(item: Item, max: number): z.ZodArray<Item> {
  return z.array(item).max(max, { error: `may be given at most ${max} times` });
}

const revisionPattern = /^(?:([\w.-]{1,64}):)?(\d{1,16})$/;

/**
 * The revision that a client has seen, alone or with the id of its cluster, as `CLUSTER:REVISION`. Every
 * cluster counts from zero. Without the id, a client that comes from an older cluster would miss the changes
 * of the new one until that has reached the same revision.
 */
export const revisionCursor = z
  .string()
  .refine((text) => Number.isSafeInteger(Number(revisionPattern.exec(text)?.[2])), {
    error: "must be a revision, such as 42, or CLUSTER:42 with the id of the cluster that it is from",
  });

/** The revision in `text`; null if there is none, or if it is from another cluster. */
export function revisionIn(clusterId: string, text: string | undefined): number | null {
  const [, counter, revision] = revisionPattern.exec(text ?? "") ?? [];
  if (revision === undefined || (counter ?? clusterId) !== clusterId) return null;
  return Number(revision);
}

export const flagParameter = z
  .stringbool({ truthy: ["true"], falsy: ["false"], error: "must be true or false" })
  .default(false);

export const namespaceParameter = name
  .optional()
  .describe("Default: the namespace that the token is limited to, or else `default`.");

/** Every write takes these. */
export const writeParameters = {
  timeoutMs: integerParameter(1, timeouts.writeMsMax, "milliseconds")
    .default(timeouts.writeMsDefault)
    .describe("The longest time for the whole write, including the wait for a leader."),
};

/** Every read takes these: how fresh the response must be. */
export const readParameters = {
  consistency: oneOf(["local", "linearizable"])
    .optional()
    .describe(
      "`local`: what this member has applied. `linearizable`: includes every write that was acknowledged before this request. Default: `linearizable` for keys and configurations, unless `minRevision` or `maxStaleMs` is given. Otherwise `local`.",
    ),
  minRevision: revisionCursor
    .optional()
    .describe(
      "Wait up to `waitMs` until this member has applied this revision. A revision of another cluster is ignored.",
    ),
  waitMs: integerParameter(0, timeouts.waitMsMax, "milliseconds")
    .default(timeouts.waitMsDefault)
    .describe("The longest wait for `minRevision` and `afterRevision`."),
  maxStaleMs: integerParameter(0, unknownStaleMs, "milliseconds")
    .optional()
    .describe("Refuse with `too_stale` if this member may be further behind the cluster."),
};

/** Which instances of a service are meant. */
export const filterParameters = {
  status: z
    .array(oneOf([...instanceStatuses, "any"]))
    .optional()
    .describe("Default `up`; `any` for all."),
  tag: repeatable(text(registryLimits.tagChars), registryLimits.tags)
    .optional()
    .describe("An instance must have all tags given."),
  version: text(registryLimits.versionChars).optional().describe("An instance must have this version."),
  zone: text(registryLimits.zoneChars).optional().describe("An instance must be in this zone."),
  [metaParameter]: repeatable(
    z.tuple([text(registryLimits.metadataKeyChars), text(registryLimits.metadataValueChars, 0)]),
    registryLimits.metadataPairs,
  )
    .optional()
    .describe(
      "An instance must have this metadata. Written `meta.KEY=VALUE`. In a generated client, pass a map from `meta.KEY` to the value.",
    ),
  limit: integerParameter(1, 100_000).optional().describe("The maximum number of instances to return."),
};

export function toFilter(query: Parameters<typeof filterParameters>): InstanceFilter {
  return {
    statuses: toStatuses(query.status ?? ["up"]),
    tags: query.tag ?? [],
    version: query.version ?? null,
    zone: query.zone ?? null,
    metadata: query.meta ?? [],
  };
}

function toStatuses(requested: readonly (InstanceStatus | "any")[]): InstanceStatus[] | null {
  if (requested.includes("any")) return null;
  return instanceStatuses.filter((status) => requested.includes(status));
}

/** The same text for every way to write the same filter. */
export function filterKey(filter: InstanceFilter): string {
  const { statuses, version, zone } = filter;
  const tags = [...filter.tags].sort(compareText);
  const metadata = filter.metadata.map((pair) => JSON.stringify(pair)).sort(compareText);
  return JSON.stringify([statuses, tags, version, zone, metadata]);
}

export const pageParameters = {
  limit: integerParameter(1, 10_000).default(1_000).describe("The maximum number of rows in a page."),
  cursor: text(serviceNameChars).optional().describe("The `next` of the previous page."),
};

/** For a cursor that no page has given. */
export function badCursor(cursor: string): RollcallError {
  return invalidArgument([
    { pointer: "cursor", detail: `is not the \`next\` of a previous page; got ${preview(cursor)}` },
  ]);
}

/**
 * Checks the values of a path or a query by name. Adds what is wrong to `errors`, and gives null
 * then.
 */
export function parseNamed<Parsed>(
  given: Readonly<Record<string, unknown>>,
  schema: z.ZodType<Parsed>,
  errors: FieldError[],
): Parsed | null {
  const parsed = schema.safeParse(given, withDefaultRules);
  if (parsed.success) return parsed.data;
  const found = fieldErrors(parsed.error, given);
  errors.push(...found.map(({ pointer, detail }) => ({ pointer: pointer.split("/")[1] ?? "", detail })));
  return null;
}

/** The part of a URL behind the question mark. */
export function queryOf(url: string): string {
  const mark = url.indexOf("?");
  return mark < 0 ? "" : url.slice(mark + 1);
}

/**
 * The parameters in a query, unchecked: single ones as text, repeatable ones as arrays. Unknown ones, and
 * single ones that are given twice, are added to `errors`.
 */
export function readQuery(
  query: string,
  shape: ParameterShape,
  errors: FieldError[],
): Record<string, unknown> {
  const given: Record<string, string> = {};
  const lists: Record<string, unknown[]> = {};
  for (const [name, value] of splitQuery(query)) {
    const known = knownAs(name, shape);
    if (name === "") {
      errors.push({ pointer: "query", detail: "has a value without a name" });
    } else if (known === null) {
      errors.push({ pointer: shorten(64, name), detail: unknownParameter(name, shape) });
    } else if (isRepeatable(shape[known])) {
      const item = known === metaParameter ? [name.slice(metaParameter.length + 1), value] : value;
      (lists[known] ??= []).push(item);
    } else if (Object.hasOwn(given, known)) {
      errors.push({ pointer: name, detail: "is given twice" });
    } else {
      given[known] = value;
    }
  }
  return { ...given, ...lists };
}

function unknownParameter(name: string, shape: ParameterShape): string {
  return name === "namespace"
    ? "is not a parameter here; the services of a namespace are at /v1/namespaces/NAMESPACE/services"
    : unknownName(name, written(shape), "parameter");
}

function splitQuery(query: string): [name: string, value: string][] {
  return query
    .split("&")
    .filter((part) => part !== "")
    .map((part) => {
      const equals = part.indexOf("=");
      if (equals < 0) return [unescape(part), ""];
      return [unescape(part.slice(0, equals)), unescape(part.slice(equals + 1))];
    });
}

function unescape(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll("+", " "));
  } catch {
    throw invalidArgument([
      { pointer: "query", detail: `is not percent-encoded UTF-8; got ${preview(text)}` },
    ]);
  }
}

/** The parameter of the shape that a name in a URL stands for; null for none. */
function knownAs(name: string, shape: ParameterShape): string | null {
  const isMeta = name.startsWith(`${metaParameter}.`);
  const known = isMeta ? metaParameter : name;
  return Object.hasOwn(shape, known) && isMeta === (known === metaParameter) ? known : null;
}

function written(shape: ParameterShape): string[] {
  return Object.keys(shape).map((name) => (name === metaParameter ? `${metaParameter}.KEY` : name));
}

export function isRepeatable(schema: z.ZodType | undefined): boolean {
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodDefault)
    return isRepeatable(schema.unwrap() as z.ZodType);
  return schema instanceof z.ZodArray;
}
