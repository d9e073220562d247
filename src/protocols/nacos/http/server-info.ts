/** What clients ask before anything else, and what load balancers probe: the login and the health paths. */

import { json, text, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { route, type Route, type HttpCall } from "../../../serving/listeners/http/endpoint.ts";
import type { ServerState } from "../../../serving/listeners/http/server-state.ts";
import { policies } from "../../../serving/policy.ts";
import { readForm, refusal, success } from "./call.ts";
import { Parameters } from "./parameters.ts";

/** Seconds until a client logs in again, as in Nacos. */
const tokenTtl = 18_000;

/** The password is one of our tokens. The user name is ignored. */
async function logIn(call: HttpCall): Promise<HttpResponse> {
  const parameters = new Parameters(call.exchange.request.url ?? "");
  await readForm(call, parameters, false);
  const password = parameters.text("password").trim();
  const { core } = await call.caller.admit(policies.anyToken, password);
  const accessToken = password === "" ? "" : core.temporarySecret(password, tokenTtl * 1_000);
  return json(200, { accessToken, tokenTtl, globalAdmin: false, username: parameters.text("username") });
}

const alive = { v1: text(200, "OK"), v2: success({ api: 2 }, "ok") };
const up = json(200, { status: "UP" });

function probe(path: string, respond: (server: ServerState) => HttpResponse): Route {
  return route("GET", path.startsWith("/") ? path : `/nacos/${path}`, policies.probe, ({ exchange }) =>
    respond(exchange.server),
  );
}

/** Ready means the same as at `/readyz`. */
function readiness(path: string, ready: HttpResponse, notReady: (reason: string) => HttpResponse): Route {
  return probe(path, (server) => {
    const failed = server.core.readiness().find(({ ok }) => !ok);
    return failed === undefined ? ready : notReady(`${failed.name}: ${failed.detail}`);
  });
}

const down = (message: string): HttpResponse => json(503, { status: "DOWN", message });
const wrappedDown = (message: string): HttpResponse => json(503, { code: 30_000, message, data: null });

export const serverInfoRoutes: readonly Route[] = [
  ...["v1/auth/login", "v1/auth/users/login", "v3/auth/user/login"].map((path): Route => ({
    ...route("POST", `/nacos/${path}`, policies.probe, logIn),
    refusal: (error) => refusal(1, error),
  })),
  probe("v1/console/health/liveness", () => alive.v1),
  readiness("v1/console/health/readiness", alive.v1, (reason) => text(500, reason)),
  // The console of Nacos 3 has a port of its own, where paths lack `/nacos`.
  ...["v2/console/health", "v3/console/health", "/v3/console/health", "v3/admin/core/state"].flatMap(
    (path) => [
      probe(`${path}/liveness`, () => alive.v2),
      readiness(`${path}/readiness`, alive.v2, wrappedDown),
    ],
  ),
  readiness("actuator/health", up, down),
  readiness("v1/ns/operator/metrics", up, down),
  ...["v2/ns/operator/metrics", "v3/admin/ns/ops/metrics"].map((path) =>
    readiness(path, success({ api: 2 }, { status: "UP" }), wrappedDown),
  ),
  // Setup scripts create the first administrator, and continue if there is one.
  route("POST", "/nacos/v3/auth/user/admin", policies.probe, () =>
    json(200, { code: 409, message: "have admin user cannot use it.", data: null }),
  ),
  readiness("v1/cs/health", text(200, "UP"), (reason) => text(503, `DOWN:${reason}`)),
];
