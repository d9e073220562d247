/** The tokens that the cluster stores. A secret is shown once, in the response that made it. */

import { hash, randomBytes } from "node:crypto";
import { z } from "zod";
import type { TokenJson } from "../../../api/types.ts";
import { token, tokens, tokenWithSecret } from "../../../api/schemas.ts";
import { administrationLimits } from "../../../state/administration/commands.ts";
import { hasExpired, type Token } from "../../../state/administration/view.ts";
import {
  accessRights,
  grantsJson,
  grantsOf,
  parseSelectors,
  selectorRule,
  typedGrants,
  type AccessToken,
} from "../../../base/lib/access-token.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { compareText } from "../../../base/lib/names.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { body, noBody, optionalBody } from "../../../serving/listeners/http/body.ts";
import { read, write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { pageParameters } from "../../../serving/listeners/http/parameters.ts";
import type { Caller } from "../../../serving/contract.ts";
import { integer, listOf, name, pattern, strict, text } from "../../../serving/input/schema-parts.ts";
import { policies } from "../../../serving/policy.ts";

const { tokenMsMax, grantsPerToken } = administrationLimits;
const overlapMsDefault = 86_400_000;

const selector = text(1_024).refine((one) => parseSelectors(one) !== null, {
  error: `must be ${selectorRule}`,
});
export const grants = strict(
  Object.fromEntries(
    accessRights.map((right) => [
      right,
      listOf(selector, 0, grantsPerToken)
        .optional()
        .describe(`The resources on which it grants \`${right}\`.`),
    ]),
  ),
).describe(
  "For each right, the resources that it covers: `[NAMESPACE/]KIND[:PREFIX]`, or `[NAMESPACE/]KIND=NAME`.",
);
const lifetimeMs = integer(1, tokenMsMax, "milliseconds").nullable();
const sha256 = pattern(/^[0-9a-f]{64}$/, "must be 64 lower-case hexadecimal digits")
  .optional()
  .describe(
    "The SHA-256 of a secret that the client has made. With it, `Idempotency-Key` makes a retry safe. Without it, the member makes the secret.",
  );

const newToken = strict({
  name: name.describe("The name of the token."),
  grants,
  lifetimeMs: lifetimeMs.optional().describe("After this time it expires. By default it never does."),
  sha256,
}).meta({ id: "TokenRequest" });

const rotation = strict({
  overlapMs: integer(0, tokenMsMax, "milliseconds")
    .optional()
    .describe(
      "How long the present secret still works; by default a day. With 0, all earlier secrets end now.",
    ),
  sha256,
}).meta({ id: "TokenRotation" });

const tokenChange = strict({
  grants: grants.optional(),
  ifGrants: grants
    .optional()
    .describe("Change it only if it has these grants now, so that another person's change is not undone."),
  lifetimeMs: lifetimeMs.optional().describe("Counted from now. With null it never expires."),
  endPrevious: z
    .boolean({ error: "must be true or false" })
    .optional()
    .describe("Ends the overlap of the last rotation."),
}).meta({ id: "TokenChange" });

export const listTokens: Endpoint = read({
  id: "listTokens",
  policy: policies.manageTokens,
  path: "/v1/tokens",
  summary: "The tokens, sorted by name, without their secrets.",
  query: pageParameters,
  responses: [{ status: 200, description: "One page.", schema: tokens }],
  handle: ({ caller, query: { limit, cursor = "" } }) => {
    const stored = [...caller.view.administration.tokens.all()];
    if (stored.length === 0) caller.requireCaughtUp();
    const rows = [...caller.core.fileTokens, ...stored]
      .filter((one) => one.name > cursor)
      .sort((left, right) => compareText(left.name, right.name));
    const page = rows.slice(0, limit).map((one) => ("secret" in one ? storedJson(one) : fileJson(one)));
    return json(200, { tokens: page, next: rows.length > limit ? page.at(-1)!.name : undefined });
  },
});

export const addToken: Endpoint = write({
  id: "addToken",
  policy: policies.manageTokens,
  method: "POST",
  path: "/v1/tokens",
  summary: "Make a token, and store its hash in the cluster.",
  body: body(newToken),
  responses: [{ status: 201, description: "The token.", schema: tokenWithSecret }],
  errors: ["conflict", "storage_full"],
  handle: async ({ caller, body: given, write: submit }) => {
    // Otherwise anybody could leave a token behind, for the day when the cluster asks for one.
    if (!caller.core.hasTokens)
      throw new RollcallError(
        "conflict",
        "This member does not ask for tokens. Start all members with --auth-tokens-file first, with a token that has the right admin.",
      );
    mustNotBeInFile(caller, given.name);
    const { digest, ...secret } = secretFor(caller, given.sha256);
    const command = { name: given.name, digest, grants: typedGrants(given.grants) };
    await submit({ kind: "addToken", ...command, lifetimeMs: given.lifetimeMs ?? null });
    return json(201, { ...stored(caller, given.name), ...secret });
  },
});

export const rotateToken: Endpoint = write({
  id: "rotateToken",
  policy: policies.manageTokens,
  method: "POST",
  path: "/v1/tokens/{name}/rotate",
  summary:
    "Give a token a new secret, with a new lifetime of the same length. Its name, leases and quota stay.",
  params: { name },
  body: optionalBody(rotation),
  responses: [{ status: 200, description: "The token.", schema: tokenWithSecret }],
  errors: ["not_found", "conflict"],
  handle: async ({
    caller,
    params,
    body: { overlapMs = overlapMsDefault, sha256: given },
    write: submit,
  }) => {
    mustNotBeOnlyInFile(caller, params.name);
    const { digest, ...secret } = secretFor(caller, given);
    await submit({ kind: "rotateToken", name: params.name, digest, overlapMs });
    return json(200, { ...stored(caller, params.name), ...secret });
  },
});

export const changeToken: Endpoint = write({
  id: "changeToken",
  policy: policies.manageTokens,
  method: "PATCH",
  path: "/v1/tokens/{name}",
  summary:
    "Replace the grants or the lifetime of a token. Only a grant that is taken away affects its clients.",
  params: { name },
  body: body(tokenChange),
  responses: [{ status: 200, description: "The token.", schema: token }],
  errors: ["not_found", "conflict", "precondition_failed"],
  handle: async ({ caller, params, body: change, write: submit }) => {
    mustNotBeOnlyInFile(caller, params.name);
    await submit({
      kind: "changeToken",
      name: params.name,
      grants: change.grants === undefined ? null : typedGrants(change.grants),
      lifetime: change.lifetimeMs === undefined ? null : { ms: change.lifetimeMs },
      endsPrevious: change.endPrevious ?? false,
      ...(change.ifGrants !== undefined && { ifGrants: typedGrants(change.ifGrants) }),
    });
    return json(200, stored(caller, params.name));
  },
});

export const removeToken: Endpoint = write({
  id: "removeToken",
  policy: policies.manageTokens,
  method: "DELETE",
  path: "/v1/tokens/{name}",
  summary: "Revoke a token. Its watches and connections end. What it has stored stays.",
  params: { name },
  body: noBody,
  responses: [{ status: 200, description: "The token is revoked.", schema: token.pick({ name: true }) }],
  errors: ["not_found", "conflict"],
  handle: async ({ caller, params, write: submit }) => {
    mustNotBeOnlyInFile(caller, params.name);
    await submit({ kind: "removeToken", name: params.name });
    return json(200, { name: params.name });
  },
});

function secretFor(
  { core }: Caller,
  digest: string | undefined,
): { readonly digest: string; readonly token?: string } {
  if (digest === undefined) {
    const secret = randomBytes(24).toString("base64url");
    return { digest: hash("sha256", secret), token: secret };
  }
  if (core.fileTokens.some((one) => Buffer.from(one.sha256).toString("hex") === digest))
    throw new RollcallError("conflict", "A token in the token file has this secret already.");
  return { digest };
}

function mustNotBeInFile({ core }: Caller, tokenName: string): void {
  if (core.fileTokens.some((one) => one.name === tokenName))
    throw new RollcallError(
      "conflict",
      `The token ${tokenName} is in the token file. Change it there, on every member.`,
    );
}

/** The file may have got the name of a stored token afterwards. */
function mustNotBeOnlyInFile(caller: Caller, tokenName: string): void {
  if (caller.view.administration.tokens.named(tokenName) === null) mustNotBeInFile(caller, tokenName);
}

/** After a write, which has taken effect even if this throws. */
function stored({ view }: Caller, tokenName: string): TokenJson {
  const found = view.administration.tokens.named(tokenName);
  if (found === null)
    throw new RollcallError("not_found", `The token ${tokenName} has been removed meanwhile.`, {
      outcome: "unknown",
    });
  return storedJson(found);
}

function storedJson({ secret, previous, ...facts }: Token): TokenJson {
  const nowMs = Date.now();
  return {
    name: facts.name,
    source: "cluster",
    grants: grantsJson(facts.grants),
    createdAt: timeJson(facts.createdAt),
    lifetimeMs: facts.lifetimeMs,
    expiresAt: timeJson(secret.expiresAt),
    expired: hasExpired(secret, nowMs),
    previousExpiresAt: previous === null || hasExpired(previous, nowMs) ? null : timeJson(previous.expiresAt),
  };
}

function fileJson(inFile: AccessToken): TokenJson {
  return {
    name: inFile.name,
    source: "file",
    grants: grantsJson(grantsOf(inFile)),
    createdAt: null,
    lifetimeMs: null,
    expiresAt: null,
    expired: false,
    previousExpiresAt: null,
  };
}

function timeJson(ms: number | null): string | null {
  return ms === null ? null : new Date(ms).toISOString();
}
