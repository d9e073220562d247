/**
 * The endpoints that `app.ts` serves. As for all others, these descriptions decide on admission, validate the request,
 * and make /openapi.json.
 */

import { z } from "zod";
import * as schemas from "../../../api/schemas.ts";
import { errorCodes } from "../../../base/lib/errors.ts";
import { oneOf } from "../../../serving/input/schema-parts.ts";
import { body, noBody } from "../../../serving/listeners/http/body.ts";
import { server, write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { handOver } from "../../../serving/listeners/http/express.ts";
import { policies } from "../../../serving/policy.ts";
import { app } from "./app.ts";
import { loginRequest, newSignIn } from "./login.ts";

function get(endpoint: Omit<Parameters<typeof server>[0], "handle">): Endpoint {
  return server({
    ...endpoint,
    handle: (_state, _params, exchange, caller) => handOver(app, { exchange, caller }),
  });
}

/** A repeated login makes another secret, so no result is kept. */
function post(endpoint: Omit<Parameters<typeof write>[0], "handle" | "method">): Endpoint {
  return write({
    ...endpoint,
    method: "POST",
    keepsResult: false,
    handle: ({ exchange, caller, body, options: { timeoutMs } }) =>
      handOver(app, { exchange, caller, body, limits: { timeoutMs } }),
  });
}

/** A JWT with 200 groups has about 11,000 characters. */
const loginBody = { bytesMax: 64 * 1024 };

export const loginEndpoints: readonly Endpoint[] = [
  post({
    id: "logIn",
    policy: policies.logIn,
    path: "/v1/login",
    summary:
      "Exchange a JWT, or the result of a sign-in, for a login: a secret with the grants of a stored token, which expires.",
    body: body(loginRequest, loginBody),
    responses: [{ status: 201, description: "The login.", schema: schemas.newLogin }],
    errors: ["not_found", "conflict", "storage_full"],
  }),
  post({
    id: "logOut",
    policy: policies.anyToken,
    path: "/v1/logout",
    summary: "End the login that this request shows. Its watches and connections end.",
    body: noBody,
    responses: [{ status: 200, description: "The login has ended.", schema: schemas.endedLogins }],
    errors: ["not_found", "conflict"],
  }),
  get({
    id: "listSignInIssuers",
    policy: policies.console,
    path: "/v1/sign-in",
    summary: "The issuers at which people can sign in with a browser.",
    responses: [{ status: 200, description: "Their names.", schema: schemas.signInIssuers }],
  }),
  post({
    id: "beginSignIn",
    policy: policies.logIn,
    path: "/v1/sign-in",
    summary:
      "Begin a sign-in with a browser. Keep `pending`, open `url`, and finish with `POST /v1/login` at any member.",
    body: body(newSignIn, loginBody),
    responses: [{ status: 200, description: "The sign-in.", schema: schemas.signIn }],
    errors: ["not_found"],
  }),
];

export const pageEndpoints: readonly Endpoint[] = [
  {
    ...get({
      id: "console",
      policy: policies.console,
      path: "/",
      summary: "The console, for browsers: only requests that accept `text/html` get it.",
      responses: [{ status: 200, description: "The page.", schema: null, mediaTypes: ["text/html"] }],
      errors: ["not_found"],
    }),
    // Without the check of the query: an issuer sends the browser back here, with parameters of its choice.
    handle: (call) => handOver(app, call),
  },
  get({
    id: "consoleFile",
    policy: policies.console,
    path: "/console/{file}",
    summary: "A script, style sheet or picture of the console.",
    params: {
      file: z
        .string()
        .regex(/^[\w-]+\.(?:js|css|svg|png)$/, { error: "is not the name of a file of the console" }),
    },
    responses: [{ status: 200, description: "The file.", schema: null, mediaTypes: ["text/javascript"] }],
    errors: ["not_found"],
  }),
  get({
    id: "openapi",
    policy: policies.documentation,
    path: "/openapi.json",
    summary: "This API, as OpenAPI 3.1.",
    responses: [
      { status: 200, description: "The document.", schema: null, mediaTypes: ["application/json"] },
    ],
  }),
  get({
    id: "documentation",
    policy: policies.documentation,
    path: "/docs",
    summary: "This API, as a page to read.",
    responses: [{ status: 200, description: "The page.", schema: null, mediaTypes: ["text/html"] }],
  }),
  get({
    id: "documentationStyle",
    policy: policies.documentation,
    path: "/docs/style.css",
    summary: "The style sheet of that page.",
    responses: [{ status: 200, description: "The style sheet.", schema: null, mediaTypes: ["text/css"] }],
  }),
  get({
    id: "explainError",
    policy: policies.documentation,
    path: "/errors/{code}",
    summary: "What an error code means, and what to do. The `type` of every error leads here.",
    params: { code: oneOf(errorCodes) },
    responses: [{ status: 200, description: "The meaning.", schema: schemas.errorPage }],
  }),
];
