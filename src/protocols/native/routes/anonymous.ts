/** The grants of requests without a token. */

import { anonymousGrants } from "../../../api/schemas.ts";
import type { Json } from "../../../api/types.ts";
import { grantsJson, typedGrants } from "../../../base/lib/access-token.ts";
import { isNetwork, networkRule } from "../../../base/net/networks.ts";
import type { Caller } from "../../../serving/contract.ts";
import { invalidArgument } from "../../../serving/input/invalid.ts";
import { listOf, strict, text } from "../../../serving/input/schema-parts.ts";
import { body, noBody } from "../../../serving/listeners/http/body.ts";
import { read, write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { policies } from "../../../serving/policy.ts";
import { administrationLimits } from "../../../state/administration/commands.ts";
import { grants } from "./tokens.ts";

const path = "/v1/anonymous";
const responses = [{ status: 200, description: "The grants that hold now.", schema: anonymousGrants }];

const network = text(administrationLimits.networkChars).refine(isNetwork, {
  error: `must be one of the ${networkRule}`,
});

const forAll = "For every address, give 0.0.0.0/0 and ::/0.";

const newGrants = strict({
  grants,
  networks: listOf(network, 0, administrationLimits.anonymousNetworks)
    .refine(({ length }) => length > 0, { error: `must not be empty. ${forAll}` })
    .optional()
    .describe(
      `Only clients in these networks get the grants. Without it the stored networks stay, so the first request needs it. ${forAll}`,
    ),
}).meta({ id: "AnonymousGrantsRequest" });

export const getAnonymous: Endpoint = read({
  id: "getAnonymous",
  policy: policies.readCluster,
  path,
  summary: "What requests without a token may do. By default nothing.",
  responses,
  handle: ({ caller }) => {
    if (caller.view.administration.tokens.anonymous === null) caller.requireCaughtUp();
    return json(200, storedJson(caller));
  },
});

export const putAnonymous: Endpoint = write({
  id: "putAnonymous",
  policy: policies.manageTokens,
  method: "PUT",
  path,
  summary:
    "Replace the grants of requests without a token. They cannot include `admin`, or `operate` on the cluster.",
  body: body(newGrants),
  responses,
  handle: async ({ caller, body: given, options, write: submit }) => {
    if (given.networks === undefined)
      await caller.read({ consistency: "linearizable", waitMs: options.timeoutMs });
    const networks = given.networks ?? caller.view.administration.tokens.anonymous?.networks;
    if (networks === undefined)
      throw invalidArgument([{ pointer: "/networks", detail: `is missing, and none are stored. ${forAll}` }]);
    await submit({ kind: "setAnonymous", grants: typedGrants(given.grants), networks });
    return json(200, storedJson(caller));
  },
});

export const deleteAnonymous: Endpoint = write({
  id: "deleteAnonymous",
  policy: policies.manageTokens,
  method: "DELETE",
  path,
  summary: "Take all grants from requests without a token. Their watches and connections end.",
  body: noBody,
  responses,
  handle: async ({ caller, write: submit }) => {
    await submit({ kind: "setAnonymous", grants: [], networks: [] });
    return json(200, storedJson(caller));
  },
});

function storedJson({ view }: Caller): Json<"anonymousGrants"> {
  const stored = view.administration.tokens.anonymous;
  return { grants: grantsJson(stored?.grants ?? []), networks: stored?.networks ?? [] };
}
