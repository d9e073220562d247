/** Validates the name and the fields of a configuration, for gRPC, HTTP and imports alike. */

import { z } from "zod";
import { parseWith } from "../../../serving/input/json.ts";
import type { ConfigurationName } from "../../../state/keyspace/configuration-keys.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { isName, isServiceName, nameRule } from "../../../base/lib/names.ts";
import type { Caller } from "../../../serving/contract.ts";
import type { Publication } from "./configurations.ts";
import { defaultGroup, namespaceOf } from "../names.ts";
import { optionalText as text } from "../grpc/payload.ts";

/** How many configurations a client can listen to with one request. */
export const listenedMax = 10_000;

/** The limit of an upload, as in Nacos. */
export const archiveBytesMax = 10 * 1024 * 1024;

const rule = "must have 1 to 512 printable characters";

export const givenName = z.object({
  dataId: z.string({ error: rule }).refine(isServiceName, { error: rule }),
  group: text.refine((group) => group === "" || isServiceName(group), { error: rule }),
  tenant: text.refine((tenant) => tenant === "" || isName(tenant), { error: `must have ${nameRule}` }),
});

/** As the client wrote it. Clients match notifications by these exact strings. */
export type GivenName = z.output<typeof givenName>;

export function nameOf(
  token: Pick<Caller, "namespace">,
  { dataId, group, tenant }: GivenName,
): ConfigurationName {
  return { namespace: namespaceOf(token, tenant), group: group || defaultGroup, dataId };
}

/** Throws `invalid_argument`. */
export function readName(token: Pick<Caller, "namespace">, given: unknown): ConfigurationName {
  return nameOf(token, parseWith(givenName, given));
}

/** Nacos allows 128 characters in most of these, and 32,768 in `schema`. */
const detail = (max = 1_024) =>
  z
    .string()
    .max(max, { error: `must have at most ${max} characters` })
    .nullish();

const publication = z.object({
  content: z
    .string({ error: "must be a string" })
    .min(1, { error: "must not be empty" })
    .refine((content) => content.isWellFormed(), { error: "must be valid Unicode" }),
  type: text.refine((type) => /^[\w.-]{0,32}$/.test(type), { error: "must be a type such as yaml" }),
  encryptedDataKey: text,
  betaIps: text,
  tag: text,
  desc: detail(),
  appName: detail(),
  config_tags: detail(),
  use: detail(),
  effect: detail(),
  schema: detail(32_768),
});

/** Reads the fields under the names that Nacos gives them. Throws `invalid_argument`. */
export function readPublication(given: unknown): Publication {
  const { content, type, encryptedDataKey, betaIps, tag, desc, config_tags, ...others } = parseWith(
    publication,
    given,
  );
  // Every client would receive a content that is meant for a few.
  if (betaIps !== "" || tag !== "")
    throw new RollcallError(
      "invalid_argument",
      `${tag === "" ? "betaIps" : "tag"} is not supported: a configuration is published to all clients.`,
    );
  const details = Object.entries({ ...others, description: desc, tags: config_tags });
  return {
    content,
    type: type || "text",
    encryptedDataKey,
    details: Object.fromEntries(details.filter(([, value]) => typeof value === "string")),
  };
}
