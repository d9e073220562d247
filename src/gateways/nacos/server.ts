/** The gRPC port, for clients of Nacos 2 and 3. */

import { policies, type Priority } from "../../serving/policy.ts";
import type { ProtocolServer, SharedServer } from "../../ports/http-server.ts";
import type { Overload } from "../../ports/admission-gate.ts";
import { problemKinds } from "../../ports/problem.ts";
import { RollcallError } from "../../lib/errors.ts";
import { streaming, unary, type GrpcCall } from "../grpc/method.ts";
import type { Sendable } from "../grpc/protobuf.ts";
import { grpcServer } from "../grpc/server.ts";
import { Clients } from "./clients.ts";
import { answerOf, errorOf, fieldsOf, payload, tokenOf, typeOf, type Payload } from "./payload.ts";
import { namingRequests } from "./naming-requests.ts";
import { configurationRequests } from "./configuration-requests.ts";

/** Clients add it to the port that they know. */
export const grpcPortOffset = 1_000;

/** Nacos' codes for what is wrong with a request. */
const codes = { notAnnounced: 301, unknownType: 302, forbidden: 403 } as const;

const requestTypes = new Map([...namingRequests, ...configurationRequests]);

export function nacosServer(shared: SharedServer): ProtocolServer {
  const clients = new Clients(shared.logger);
  // The type of a request and its token are in the message, so its priority and its rights are checked later.
  const { probe } = policies;
  const methods = new Map([
    [
      "/Request/request",
      unary(probe, payload, payload, (call, request) => answer(shared, clients, call, request)),
    ],
    [
      "/BiRequestStream/requestBiStream",
      streaming(probe, payload, payload, (call, stream) => clients.serve(call, stream)),
    ],
  ]);
  return grpcServer(shared, { methods });
}

async function answer(
  { state: { access, rateLimits }, overload }: SharedServer,
  clients: Clients,
  call: GrpcCall,
  request: Payload,
): Promise<Sendable<Payload>> {
  const { member, socket } = call;
  const name = typeOf(request);
  // It only looks for a server.
  if (name === "ServerCheckRequest") {
    const connectionId = `${member.id}_${socket.remoteAddress}_${socket.remotePort}`;
    return answerOf("ServerCheckResponse", { connectionId });
  }
  try {
    const client = await clients.of(socket);
    if (client === null) return errorOf(codes.notAnnounced, "Connection is unregistered.");
    client.heard();
    const type = requestTypes.get(name);
    if (type === undefined) return errorOf(codes.unknownType, `Rollcall does not know ${name}.`);
    const { policy } = type;
    await takeTurn(overload, call, policy.priority);
    const token = tokenOf(request);
    const headers = token === undefined ? call.headers : { authorization: `Bearer ${token}` };
    const grant = access.grant({ headers, socket }, policy);
    if (policy.scope === "everything") grant.mustReachEverything();
    rateLimits.count({ request: { socket }, response: { setHeader: () => {} } }, policy, grant.by);
    const options = { ...call.options, by: grant.by };
    return await type.answer({ client, member, grant, options }, fieldsOf(request));
  } catch (error) {
    if (!(error instanceof RollcallError) || error.code === "internal") throw error;
    const { status } = problemKinds[error.code];
    // After this code clients log in again.
    return errorOf(status === 401 ? codes.forbidden : status, error.message);
  }
}

/** Throws `overloaded` if there is no place for requests of this priority. */
async function takeTurn(
  { admission, turns }: Overload,
  { output }: GrpcCall,
  priority: Priority,
): Promise<void> {
  if (priority === "high") return;
  const leave = admission.enter(priority);
  if (leave === null) throw new RollcallError("overloaded", "This member is overloaded. Ask another one.");
  output.once("close", leave);
  const request = { priority, startedAtMs: performance.now(), response: output };
  await new Promise<void>((begin) => turns.enter(request, begin));
}
