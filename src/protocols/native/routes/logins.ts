/** The logins, for administrators. Logging in and out is in `web/login.ts`. */

import { endedLogins, logins } from "../../../api/schemas.ts";
import { compareText } from "../../../base/lib/names.ts";
import { text } from "../../../serving/input/schema-parts.ts";
import { noBody } from "../../../serving/listeners/http/body.ts";
import { read, write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { pageParameters } from "../../../serving/listeners/http/parameters.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { policies } from "../../../serving/policy.ts";
import { administrationLimits } from "../../../state/administration/commands.ts";
import { hasExpired, type Login } from "../../../state/administration/view.ts";

const person = text(administrationLimits.personIdChars);

export const listLogins: Endpoint = read({
  id: "listLogins",
  policy: policies.manageTokens,
  path: "/v1/logins",
  summary: "The logins that have not expired, the oldest first, without their secrets.",
  query: {
    person: person.optional().describe("Only those of the person with this id or name."),
    ...pageParameters,
  },
  responses: [{ status: 200, description: "One page.", schema: logins }],
  handle: ({ caller, query: { person: wanted, limit, cursor = "" } }) => {
    const nowMs = Date.now();
    const rows = caller.view.administration.logins
      .all()
      .filter((login) => wanted === undefined || login.person.id === wanted || login.person.name === wanted)
      .filter((login) => !hasExpired(login, nowMs))
      .map((login) => ({ login, place: placeOf(login) }))
      .filter(({ place }) => place > cursor)
      .sort((left, right) => compareText(left.place, right.place));
    if (rows.length === 0) caller.requireCaughtUp();
    const page = rows.slice(0, limit).map(({ login }) => ({
      person: login.person,
      token: login.token,
      createdAt: new Date(login.createdAt).toISOString(),
      expiresAt: new Date(login.expiresAt).toISOString(),
    }));
    return json(200, { logins: page, next: rows.length > limit ? rows[limit - 1]!.place : undefined });
  },
});

export const endLogins: Endpoint = write({
  id: "endLogins",
  policy: policies.manageTokens,
  method: "DELETE",
  path: "/v1/logins/{person}",
  summary:
    "End all logins of the person with this id, and their watches and connections. The person can log in again while a rule matches.",
  params: { person },
  body: noBody,
  responses: [{ status: 200, description: "The logins have ended.", schema: endedLogins }],
  errors: ["not_found"],
  handle: async ({ params, write: submit }) => {
    await submit({ kind: "endLogins", personId: params.person, digest: null });
    return json(200, { person: params.person });
  },
});

function placeOf({ createdAt, digest }: Login): string {
  return `${String(createdAt).padStart(15, "0")}-${digest.slice(0, 12)}`;
}
