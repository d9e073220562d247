/** The part of Consul's ACL API with which Nomad gets a token for each service and task. An auth method is an issuer. */

import { hash } from "node:crypto";
import type { AccessToken } from "../../../base/lib/access-token.ts";
import { anonymousName } from "../../../base/lib/anonymous.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { rollcall } from "../../../base/lib/own-command.ts";
import type { Caller } from "../../../serving/contract.ts";
import { body } from "../../../serving/listeners/http/body.ts";
import { credentialsOf } from "../../../serving/listeners/http/credentials.ts";
import type { Handler, Method, Route } from "../../../serving/listeners/http/endpoint.ts";
import { json, text, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { isDue, LoginRenewals } from "../../../serving/access/login-renewals.ts";
import { logOut } from "../../../serving/logins/ending.ts";
import { LoginExchange } from "../../../serving/logins/exchange.ts";
import { policies, type Policy } from "../../../serving/policy.ts";
import type { Login } from "../../../state/administration/view.ts";
import { queryHeaders } from "../blocking.ts";
import { consulRoute, refusal, tokenOf, type ConsulCall } from "../call.ts";
import { Directory } from "../services/directory.ts";
import { loginId } from "../translation/facts.ts";
import { fields, lenientBody, textField } from "../go-formats/fields.ts";

const loginBody = body(fields({ AuthMethod: textField, BearerToken: textField }), lenientBody);

export function loginRoutes(datacenter: string): readonly Route[] {
  const route = (method: Method, path: string, policy: Policy, handle: Handler<ConsulCall>): Route => {
    const served: Handler<ConsulCall> = (call) => (call.caller.core.hasTokens ? handle(call) : noAcls(call));
    return { ...consulRoute(method, `/v1/acl/${path}`, policy, served, datacenter), refusal: aclRefusal };
  };
  return [
    // Nomad sends its own token too, and an agent its default token. A login must work after these have ended.
    { ...route("POST", "login", policies.logIn, logIn), tokenOf: () => null },
    route("GET", "token/self", policies.anyToken, readSelf),
    route("POST", "logout", policies.anyToken, endLogin),
  ];
}

/** For the rest of the ACL API. Clients take Consul's error as proof that they need no token. */
export function noAcls({ caller }: ConsulCall): HttpResponse {
  if (!caller.core.hasTokens) return text(401, "ACL support disabled");
  const offered = "acl/login, acl/token/self and acl/logout";
  return text(501, `This cluster has tokens, but of the ACL API only ${offered}. Use ${rollcall} tokens`);
}

async function logIn({ caller, exchange, bodyLimits }: ConsulCall): Promise<HttpResponse> {
  const { AuthMethod: authMethod, BearerToken } = await loginBody.read(exchange, bodyLimits);
  const request = { jwt: BearerToken.trim(), authMethod };
  const { secret, token } = await caller.core.shared(LoginExchange).logIn(caller, request);
  return json(200, tokenJson(caller, { name: token, sha256: hash("sha256", secret, "buffer") }, secret));
}

function readSelf(call: ConsulCall): HttpResponse {
  const {
    caller,
    exchange: { request },
  } = call;
  const { token: secret } = credentialsOf(request.socket, request.headers.authorization, tokenOf(request));
  return json(200, tokenJson(caller, ownToken(caller), secret ?? ""), queryHeaders(call, 0));
}

async function endLogin({ caller }: ConsulCall): Promise<HttpResponse> {
  if (ownToken(caller).login === undefined)
    throw new RollcallError("forbidden", "This token is not the result of a login.");
  await logOut(caller);
  return json(200, true);
}

function ownToken({ token }: Caller): AccessToken {
  if (token !== null && token.name !== anonymousName) return token;
  throw new RollcallError("unauthenticated", "This request has no token.");
}

function tokenJson(
  caller: Caller,
  { name, sha256 }: Pick<AccessToken, "name" | "sha256">,
  secret: string,
): object {
  const login = caller.core.shared(LoginExchange).withDigest(Buffer.from(sha256).toString("hex"));
  return {
    AccessorID: hash("sha256", sha256).replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, "$1-$2-$3-$4-$5"),
    SecretID: secret,
    Description: name,
    Local: true,
    ...(login !== null && loginJson(login)),
  };
}

function loginJson({ person, createdAt, expiresAt, renewalMs }: Login): object {
  return {
    AuthMethod: person.id.split(":", 1)[0],
    CreateTime: new Date(createdAt).toISOString(),
    ...(renewalMs === undefined && { ExpirationTime: new Date(expiresAt).toISOString() }),
  };
}

/** Clients look for these words. After the first, they take a logout as done. */
function aclRefusal(error: RollcallError): HttpResponse {
  const { code, message } = error;
  if (code === "unauthenticated" || code === "not_found") return text(403, `ACL not found: ${message}`);
  return code === "forbidden" ? text(403, `Permission denied: ${message}`) : refusal(error);
}

/** A service's token is idle from its registration on, so the registration itself counts as its use. */
export async function noteRegisteredLogins({ core, view }: Caller): Promise<void> {
  const nowMs = Date.now();
  const due = view.administration.logins.all().filter((login) => isDue(login, nowMs));
  if (due.length === 0) return;
  const directory = core.shared(Directory);
  await directory.catchUp();
  for (const login of due) if (directory.hasLogin(loginId(login))) core.shared(LoginRenewals).noteUse(login);
}
