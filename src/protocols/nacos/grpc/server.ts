/** The gRPC port, for Nacos 2 and 3 clients. */

import { setTimeout } from "node:timers/promises";
import { RollcallError } from "../../../base/lib/errors.ts";
import type { ProtocolServer } from "../../../serving/listeners/acceptor.ts";
import type { SharedServer } from "../../../serving/listeners/http/http-server.ts";
import { problemKinds } from "../../../serving/listeners/http/problem.ts";
import { preview } from "../../../serving/input/invalid.ts";
import { whenThereIsRoom } from "../../../serving/overload/waiting.ts";
import { policies } from "../../../serving/policy.ts";
import { streaming, unary, type GrpcCall } from "../../../serving/listeners/grpc/method.ts";
import { grpcServer } from "../../../serving/listeners/grpc/server.ts";
import { Clients } from "./clients.ts";
import { configurationRequests } from "./configuration-requests.ts";
import { namingRequests } from "./naming-requests.ts";
import {
  successOf,
  errorResponse,
  failureOf,
  fieldsOf,
  payload,
  tokenOf,
  typeOf,
  type Payload,
  type NacosResponse,
} from "./payload.ts";
import { clientTimeoutMs } from "./request-outcomes.ts";

/** Clients add it to the port that they know. */
export const grpcPortOffset = 1_000;

/** Nacos' codes for what is wrong with a request. */
const codes = { noSetup: 301, unknownType: 302, forbidden: 403 } as const;

const requestTypes = new Map([...namingRequests, ...configurationRequests]);

/** Every idle client asks for it every 5 s. */
const healthy = successOf("HealthCheckResponse");

export function nacosServer(shared: SharedServer): ProtocolServer {
  const clients = new Clients();
  // The type of a request and its token are in the message, so its priority and its rights are checked later.
  const { probe } = policies;
  const request = unary(probe, payload, payload, async (call, message) => {
    const type = typeOf(message);
    const { status, message: response } = await dispatch(clients, call, message);
    const isKnown = requestTypes.has(type) || type === "HealthCheckRequest" || type === "ServerCheckRequest";
    call.measureAs(isKnown ? type : "other", status);
    return response;
  });
  const stream = streaming(probe, payload, payload, (call, messages) => clients.serve(call, messages));
  const methods = new Map([
    ["/Request/request", request],
    ["/BiRequestStream/requestBiStream", stream],
  ]);
  return grpcServer(shared, { methods });
}

async function dispatch(clients: Clients, call: GrpcCall, request: Payload): Promise<NacosResponse> {
  const { socket } = call;
  const name = typeOf(request);
  // The client only looks for a server.
  if (name === "ServerCheckRequest") {
    await staggerPython(call);
    const connectionId = `${call.caller.member.id}_${call.caller.request.address}_${socket.remotePort}`;
    return successOf("ServerCheckResponse", { connectionId });
  }
  const client = await clients.of(socket);
  if (client === null) return errorResponse(409, codes.noSetup, "Connection is unregistered.");
  client.presence.heard();
  if (name === "HealthCheckRequest") return healthy;
  const type = requestTypes.get(name);
  if (type === undefined)
    return errorResponse(404, codes.unknownType, `Rollcall does not support ${preview(name)}.`);
  try {
    const givenUpAtMs = performance.now() + clientTimeoutMs;
    const attempt = async (): Promise<NacosResponse> => {
      const caller = await call.caller.admit(type.policy, tokenOf(request));
      await client.turnFor(request.body?.value.length ?? 0);
      // Its client may have sent a newer write since, which this one would undo.
      if (type.policy.right === "write" && performance.now() > givenUpAtMs)
        throw new RollcallError("unavailable", "The write has waited for too long, and was dropped.");
      return type.handle({ client, caller }, fieldsOf(request));
    };
    return await client.requests.record(() => whenThereIsRoom(call.caller, attempt));
  } catch (error) {
    if (!(error instanceof RollcallError) || error.code === "internal") throw error;
    const { status } = problemKinds[error.code];
    if (status !== 401 && status !== 403) return errorResponse(status, status, error.message);
    // With any other type, Go's client returns no error to its program, and takes a refused list as empty.
    if (client.isGo) return errorResponse(status, codes.forbidden, error.message);
    return refusalOf(name, status, error.message);
  }
}

/** Clients wait 3 s for the response to their first request. */
const staggerMsMax = 2_000;

/**
 * After an outage, Python's client opens two connections at once, and closes the first when the second is ready. If a
 * request is open at that moment, it stops listening for good. A random delay usually separates the two.
 */
async function staggerPython({ caller, headers, stayOpen }: GrpcCall): Promise<void> {
  if (!caller.member.hasJustRestarted() || headers["user-agent"]?.includes("grpc-python") !== true) return;
  stayOpen();
  await setTimeout(caller.core.random() * staggerMsMax);
}

/** The responses that are not named after their requests. */
const responseTypes: Readonly<Record<string, string>> = {
  ConfigBatchListenRequest: "ConfigChangeBatchListenResponse",
  PersistentInstanceRequest: "InstanceResponse",
  ServiceQueryRequest: "QueryServiceResponse",
};

/** Strict clients cannot decode a response without these. */
const requiredFields: Readonly<Record<string, object>> = {
  ConfigQueryRequest: { lastModified: 0, beta: false },
  ConfigBatchListenRequest: { changedConfigs: [] },
  ServiceListRequest: { count: 0, serviceNames: [] },
};

/**
 * As in Nacos, a refusal has the type of the request's own response. Then Java's client logs in again. After an
 * `ErrorResponse` it would retry, and take its connection as unhealthy.
 */
function refusalOf(request: string, status: number, reason: string): NacosResponse {
  const type = responseTypes[request] ?? request.replace(/Request$/, "Response");
  return failureOf(type, status, codes.forbidden, reason, requiredFields[request]);
}
