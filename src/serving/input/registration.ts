/** The rules for the fields of an instance. Every protocol validates its registrations with them. */

import { isIPv4, isIPv6 } from "node:net";
import { z } from "zod";
import { permanentMark } from "../../base/lib/reserved.ts";
import { withoutBrackets } from "../../base/lib/host-and-port.ts";
import { declarationDefaults } from "../../state/registry/declaration.ts";
import { registryLimits } from "../../state/registry/limits.ts";
import type { Declaration } from "../../state/registry/model.ts";
import { integer, listOf, pairs, pattern, status, strict, text } from "./schema-parts.ts";

const hostRule = `must be a host name, an IPv4 or an IPv6 address, without a port, of 1-${registryLimits.hostChars} characters`;
const host = z
  .string({ error: hostRule })
  .max(registryLimits.hostChars, { error: hostRule })
  .refine(isHost, { error: hostRule })
  // Two ways to write one address must not be two addresses.
  .overwrite(withoutBrackets)
  .describe("Host name, IPv4 or IPv6 address at which clients reach the instance.");
const port = integer(0, 65_535).describe("The port at which clients reach the instance.");
const scheme = pattern(
  new RegExp(`^[A-Za-z][A-Za-z0-9+.-]{0,${registryLimits.schemeChars - 1}}$`),
  `must be a URL scheme such as http or grpc, of 1-${registryLimits.schemeChars} characters`,
).describe("The URL scheme with which clients call the instance, such as `https` or `grpc`.");
export const version = text(registryLimits.versionChars).describe(
  "The version of the instance's program, for filters and traffic splits.",
);
const zone = text(registryLimits.zoneChars).describe(
  "Where the instance runs, such as an availability zone.",
);
export const weight = integer(0, registryLimits.weightMax).describe(
  "The chance to come first with `order=weighted`. Instances with 0 come last.",
);
export const tags = listOf(text(registryLimits.tagChars), 0, registryLimits.tags).describe(
  "Labels to filter by.",
);
const metadataValue = text(registryLimits.metadataValueChars, 0);
const ttlMs = integer(registryLimits.ttlMsMin, registryLimits.ttlMsMax, "milliseconds").describe(
  "The instance expires after this time without a renewal.",
);
export const session = text(registryLimits.sessionChars).describe(
  "A random text that a process chooses once. It shows whether a registration is repeated, or comes from another process.",
);

export const declaration = {
  host,
  port,
  scheme: scheme.optional(),
  version: version.optional(),
  zone: zone.optional(),
  weight: weight.default(declarationDefaults.weight),
  tags: tags.default([]),
  metadata: pairs(metadataValue)
    .default({})
    .describe(
      `Your own keys and values, to filter by. With \`${permanentMark.join(": ")}\` and the longest TTL, the members renew the lease.`,
    ),
  status: status.default(declarationDefaults.status),
  ttlMs: ttlMs.default(declarationDefaults.ttlMs),
};

/** For a merge patch (RFC 7396): null restores the default. */
export const changes = {
  host: host.optional(),
  port: port.optional(),
  scheme: scheme.nullable().optional(),
  version: version.nullable().optional(),
  zone: zone.nullable().optional(),
  weight: weight.nullable().optional(),
  tags: tags.nullable().optional(),
  metadata: pairs(metadataValue.nullable())
    .nullable()
    .optional()
    .describe("Merged into the present metadata. `null` removes a key."),
  status: status.nullable().optional(),
  ttlMs: ttlMs.nullable().optional(),
};

export const registration = strict({ ...declaration, session: session.optional() });

export type Registration = z.output<typeof registration>;

export function toDeclaration(body: Omit<Registration, "session">): Declaration {
  return {
    host: body.host,
    port: body.port,
    scheme: body.scheme ?? null,
    version: body.version ?? null,
    zone: body.zone ?? null,
    weight: body.weight,
    tags: body.tags,
    metadata: Object.entries(body.metadata),
    status: body.status,
    ttlMs: body.ttlMs,
  };
}

function isHost(text: string): boolean {
  if (text.includes(":")) return isIPv6(withoutBrackets(text));
  // Digits and dots are an IPv4 address or a mistake: no top-level domain is a number (RFC 3696, 2).
  if (/^[\d.]+$/.test(text)) return isIPv4(text);
  return /^[A-Za-z0-9_](?:[A-Za-z0-9._-]*[A-Za-z0-9_.])?$/.test(text) && !text.includes("..");
}
