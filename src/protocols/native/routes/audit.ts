/** The audit trail: who changed what. */

import { z } from "zod";
import { auditActions, auditKinds } from "../../../base/lib/audit.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { read, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { badCursor, integerParameter, pageParameters } from "../../../serving/listeners/http/parameters.ts";
import { oneOf, text } from "../../../serving/input/schema-parts.ts";
import { policies } from "../../../serving/policy.ts";

export const auditEntry = z
  .strictObject({
    sequence: z.int().describe("Rises by one with each entry."),
    at: z.iso.datetime(),
    action: z.enum(auditActions),
    subject: z.string().describe("What was changed. For many keys at once: how their names begin, and `*`."),
    detail: z.string(),
    by: z.string().nullable().describe("The name of the token; null without one."),
    protocol: z
      .string()
      .describe("`native`, the name of a gateway, or `member` for what a member did by itself."),
    address: z.string().describe("The IP address of the client, as the member saw it."),
    member: z.string().describe("The member that took the request."),
  })
  .meta({ id: "AuditEntry" });

export const listAudit: Endpoint = read({
  id: "listAudit",
  policy: policies.readAudit,
  path: "/v1/audit",
  summary: "Who changed keys, configurations, tokens, settings and membership. The newest entry comes first.",
  query: {
    kind: oneOf(auditKinds).optional().describe("Only entries of this kind."),
    by: text(128).optional().describe("Only entries of this token."),
    subject: text(512).optional().describe("Only entries whose subject contains this text."),
    limit: integerParameter(1, 1_000).default(100).describe("The most entries in a page."),
    cursor: pageParameters.cursor,
  },
  answers: [
    {
      status: 200,
      description: "One page.",
      schema: z.strictObject({ entries: z.array(auditEntry), next: z.string().optional() }),
    },
  ],
  handle: ({ caller, query: { limit, cursor, ...filter } }) => {
    if (cursor !== undefined && !/^\d{1,15}$/.test(cursor)) throw badCursor(cursor);
    const before = cursor === undefined ? undefined : Number(cursor);
    // One more than asked for tells whether there is a next page.
    const found = caller.view.administration.audit({ ...filter, before, limit: limit + 1 });
    const entries = found
      .slice(0, limit)
      .map((entry) => ({ ...entry, at: new Date(entry.at).toISOString() }));
    return json(200, { entries, ...(found.length > limit && { next: String(entries.at(-1)!.sequence) }) });
  },
});
