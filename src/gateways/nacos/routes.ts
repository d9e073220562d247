/** What clients ask over HTTP. */

import { json, text, type Answer } from "../../ports/answer.ts";
import type { Route } from "../../ports/endpoint.ts";
import type { Exchange } from "../../ports/exchange.ts";
import { policies } from "../../serving/policy.ts";
import type { ServerState } from "../../ports/server-state.ts";
import { RollcallError } from "../../lib/errors.ts";
import { gatewayRoute } from "../call.ts";
import { nacosRoute, parametersOf } from "./http-call.ts";
import * as configurations from "./http-configurations.ts";
import * as naming from "./http-naming.ts";

const { probe, readService, listServices, writeInstance, keepInstance, readKeys, writeKeys } = policies;

export const nacosRoutes: readonly Route[] = [
  ...["v1/auth/login", "v1/auth/users/login", "v3/auth/user/login"].map((path) =>
    gatewayRoute("POST", `/nacos/${path}`, probe, logIn),
  ),
  nacosRoute("POST", "v1/ns/instance", writeInstance, naming.register),
  nacosRoute("PUT", "v1/ns/instance", writeInstance, naming.register),
  nacosRoute("GET", "v1/ns/instance", readService, naming.read),
  nacosRoute("DELETE", "v1/ns/instance", keepInstance, naming.deregister),
  nacosRoute("PUT", "v1/ns/instance/beat", keepInstance, naming.beat),
  nacosRoute("GET", "v1/ns/instance/list", readService, naming.list),
  nacosRoute("GET", "v1/ns/service/list", listServices, naming.listServices),
  nacosRoute("GET", "v1/ns/operator/metrics", probe, naming.tellHealth),
  nacosRoute("GET", "v1/cs/configs", readKeys, configurations.read),
  nacosRoute("POST", "v1/cs/configs", writeKeys, configurations.write),
  nacosRoute("DELETE", "v1/cs/configs", writeKeys, configurations.erase),
  nacosRoute("POST", "v1/cs/configs/listener", readKeys, configurations.waitForChange),
];

/** How long until a client logs in again, seconds. As in Nacos. */
const tokenTtl = 18_000;

/** The password is one of our tokens, and stays what the client sends. The name does not matter. */
async function logIn(server: ServerState, exchange: Exchange): Promise<Answer> {
  const parameters = await parametersOf(server, exchange, policies.inspectMember);
  const accessToken = parameters.text("password");
  try {
    const headers = { authorization: `Bearer ${accessToken}` };
    server.access.grant({ headers, socket: exchange.request.socket }, policies.inspectMember);
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error;
    // A token without the right to read is one, too.
    if (error.code !== "forbidden") return text(403, error.message);
  }
  return json(200, { accessToken, tokenTtl, globalAdmin: false, username: parameters.text("username") });
}
