/**
 * A member's rules for names and declarations, for `TestRegistry`. The client cannot import the member's schemas, so
 * `test/client/testing.test.ts` compares the two.
 */

import { isIPv4, isIPv6 } from "node:net";
import { hasAtMost } from "../base/lib/characters.ts";
import { withoutBrackets } from "../base/lib/host-and-port.ts";
import { isName, isServiceName, nameRule, serviceNameRule } from "../base/lib/names.ts";
import { instanceIn } from "./memory-registry.ts";

type Rule = readonly [words: string, holds: (value: unknown) => boolean];

const textCharsMax = 131_072;
const statuses: readonly unknown[] = ["up", "starting", "draining", "down"];

const isText = (value: unknown, max: number, min = 1): value is string =>
  typeof value === "string" && value.length >= min && hasAtMost(max, value) && value.isWellFormed();
const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null && !Array.isArray(value);
const text = (max: number): Rule => [`a string of 1-${max} characters`, (value) => isText(value, max)];
const integer = (min: number, max: number): Rule => [
  `an integer from ${min} to ${max}`,
  (value) => Number.isInteger(value) && Number(value) >= min && Number(value) <= max,
];

function rulesFor(isPatch: boolean): ReadonlyMap<string, Rule> {
  const isPair = ([key, value]: readonly [string, unknown]): boolean =>
    isText(key, 512) && (isText(value, 16_384, 0) || (isPatch && value === null));
  return new Map(
    Object.entries<Rule>({
      host: [
        "a host name, an IPv4 or an IPv6 address, without a port",
        (value) => isText(value, 255) && isHost(value),
      ],
      port: integer(0, 65_535),
      scheme: [
        "a URL scheme such as http or grpc",
        (value) => isText(value, 32) && /^[a-z][a-z\d+.-]*$/i.test(value),
      ],
      version: text(128),
      zone: text(128),
      weight: integer(0, 65_535),
      tags: [
        "an array of at most 1024 strings of 1-16384 characters",
        (value) => Array.isArray(value) && value.length <= 1_024 && value.every((tag) => isText(tag, 16_384)),
      ],
      metadata: [
        "an object of at most 512 pairs of strings, with keys of 1-512 and values of 0-16384 characters",
        (value) => isObject(value) && Object.keys(value).length <= 512 && Object.entries(value).every(isPair),
      ],
      status: [`one of ${statuses.join(", ")}`, (value) => statuses.includes(value)],
      ttlMs: integer(1_000, 86_400_000),
      ...(!isPatch && {
        session: text(64),
        checks: ["an array", Array.isArray],
        health: ["an object", isObject],
      }),
    }),
  );
}

/** Why a member would refuse the request as invalid, or null. `path` is still encoded. */
export function requestFault(method: string, path: string, body: unknown): string | null {
  const { namespace, service = "any", id, isDrain } = instanceIn(path);
  if (!isName(namespace)) return `namespace must be a name: ${nameRule}`;
  if (!isServiceName(service)) return `service must be a name: ${serviceNameRule}`;
  if (id === undefined) return null;
  if (!isServiceName(id)) return `id must be a name: ${serviceNameRule}`;
  return !isDrain && (method === "PUT" || method === "PATCH")
    ? declarationFault(body, method === "PATCH")
    : null;
}

function declarationFault(body: unknown, isPatch: boolean): string | null {
  if (!isObject(body)) return "the body must be an object";
  const rules = rulesFor(isPatch);
  const needed = isPatch ? {} : { host: undefined, port: undefined };
  for (const [field, value] of Object.entries<unknown>({ ...needed, ...body })) {
    const rule = rules.get(field);
    if (rule === undefined) return `${field} is not a field of an instance`;
    const isReset = isPatch && value === null && field !== "host" && field !== "port";
    if (!isReset && !rule[1](value)) return `${field} must be ${rule[0]}`;
  }
  const labels = [
    ...new Set(body["tags"] as string[] | null),
    ...Object.entries(body["metadata"] ?? {}).flat(),
  ];
  return labels.join("").length > textCharsMax
    ? `tags and metadata may have at most ${textCharsMax} characters`
    : null;
}

function isHost(host: string): boolean {
  if (host.includes(":")) return isIPv6(withoutBrackets(host));
  if (/^[\d.]+$/.test(host)) return isIPv4(host);
  return /^\w(?:[\w.-]*[\w.])?$/.test(host) && !host.includes("..");
}
