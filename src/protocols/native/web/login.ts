/** Signing in, logging in with a JWT, and logging out. `serving/logins/` does the work. */

import { Router, type Request } from "express";
import { z } from "zod";
import type { Json } from "../../../api/types.ts";
import { name, strict, text } from "../../../serving/input/schema-parts.ts";
import type { AdmittedResponse } from "../../../serving/listeners/http/express.ts";
import { logOut } from "../../../serving/logins/ending.ts";
import { LoginExchange } from "../../../serving/logins/exchange.ts";

export const newSignIn = strict({
  issuer: text(32).describe("The name of an issuer."),
  redirectUrl: text(2_048).describe(
    "One of the issuer's `consoleUrls`, or `http://127.0.0.1:PORT/callback`.",
  ),
}).meta({ id: "SignInRequest" });

/** Only the size of the body bounds it. As an error, `text` would quote the secret. */
const secret = z.string({ error: "must be a string" });

const finishedSignIn = strict({
  ...newSignIn.shape,
  state: secret.describe("From `pending`."),
  nonce: secret.describe("From `pending`."),
  verifier: secret.describe("From `pending`."),
  response: secret.describe("The query with which the issuer has sent the browser back."),
});

export const loginRequest = strict({
  jwt: secret.optional().describe("A JWT of a configured issuer."),
  signIn: finishedSignIn.optional().describe("Instead of `jwt`: `pending` of the sign-in, and `response`."),
  token: name
    .optional()
    .describe("The stored token to log in as. Default: that of the first rule that matches."),
})
  .refine(({ jwt, signIn }) => (jwt === undefined) !== (signIn === undefined), {
    error: "must have either jwt or signIn",
  })
  .meta({ id: "LoginRequest" });

type WithBody<Schema> = Request<object, unknown, z.output<Schema>>;

export const loginRouter = Router();

loginRouter.get("/v1/sign-in", (_request, response: AdmittedResponse<Json<"signInIssuers">>) => {
  response.json({ issuers: response.locals.caller.core.shared(LoginExchange).signInNames });
});

loginRouter.post(
  "/v1/sign-in",
  async ({ body }: WithBody<typeof newSignIn>, response: AdmittedResponse<Json<"signIn">>) => {
    const { caller } = response.locals;
    response.json(await caller.core.shared(LoginExchange).beginSignIn(caller, body.issuer, body.redirectUrl));
  },
);

loginRouter.post(
  "/v1/login",
  async ({ body }: WithBody<typeof loginRequest>, response: AdmittedResponse<Json<"newLogin">>) => {
    const { caller, limits } = response.locals;
    const { jwt = "", signIn, token } = body;
    const request = signIn === undefined ? { jwt: jwt.trim(), token } : { signIn, token };
    const login = await caller.core.shared(LoginExchange).logIn(caller, request, limits);
    response.status(201).json(login);
  },
);

loginRouter.post("/v1/logout", async (_request, response: AdmittedResponse<Json<"endedLogins">>) => {
  const { caller, limits } = response.locals;
  response.json({ person: (await logOut(caller, limits)).id });
});
