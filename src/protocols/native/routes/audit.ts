/** Lists the audit trail, which records changes and their authors. */

import { auditPage } from "../../../api/schemas.ts";
import { auditKinds } from "../../../base/lib/audit.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { read, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { badCursor, integerParameter, pageParameters } from "../../../serving/listeners/http/parameters.ts";
import { oneOf, text } from "../../../serving/input/schema-parts.ts";
import { policies } from "../../../serving/policy.ts";

export const listAudit: Endpoint = read({
  id: "listAudit",
  policy: policies.readAudit,
  path: "/v1/audit",
  summary:
    "Who changed keys, configurations, tokens, settings and membership. The newest entry comes first. Without `read` on `audit` or `operate` on the cluster, a token gets the entries about what it may change.",
  query: {
    kind: oneOf(auditKinds).optional().describe("Only entries of this kind."),
    by: text(512).optional().describe("Only entries of this token, or of the person with this id or name."),
    subject: text(512).optional().describe("Only entries whose subject contains this text."),
    search: text(512)
      .optional()
      .describe(
        "Only entries that have all these words, in any field and any case. `by:WORD` looks only at the author.",
      ),
    limit: integerParameter(1, 1_000).default(100).describe("The most entries in a page."),
    cursor: pageParameters.cursor,
  },
  responses: [
    {
      status: 200,
      description: "One page.",
      schema: auditPage,
    },
  ],
  handle: ({ caller, query: { limit, cursor, ...filter } }) => {
    if (cursor !== undefined && !/^\d{1,15}$/.test(cursor)) throw badCursor(cursor);
    const before = cursor === undefined ? undefined : Number(cursor);
    // One extra item shows whether there is a next page.
    const found = caller.view.administration.audit({ ...filter, before, limit: limit + 1 });
    const entries = found.slice(0, limit).map((entry) => ({
      ...entry,
      at: new Date(entry.at).toISOString(),
      firstAt: new Date(entry.firstAt).toISOString(),
    }));
    return json(200, { entries, next: found.length > limit ? String(entries.at(-1)!.sequence) : undefined });
  },
});
