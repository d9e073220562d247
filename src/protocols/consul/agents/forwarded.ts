/** A request that an agent forwards comes from the agent's node, whatever its address. */

import { unescape } from "node:querystring";
import { nodeHeader } from "../../../base/lib/agent-protocol.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { preview } from "../../../serving/input/invalid.ts";
import type { Handler, Method } from "../../../serving/listeners/http/endpoint.ts";
import type { ConsulCall } from "../call.ts";
import { agentNode } from "../services/lookup.ts";

/** Anybody can name a node, so the name counts only for reads, and for a session, whose body could name it too. */
export function onAgentNode(method: Method, path: string, handle: Handler<ConsulCall>): Handler<ConsulCall> {
  const isSession = path === "session/create";
  if (method !== "GET" && !isSession) return handle;
  const handleOn = async (call: ConsulCall, name: string) => {
    if (isSession) await call.caller.read({ consistency: "linearizable" });
    const node = agentNode(call, name);
    if (node !== null) return handle({ ...call, machine: node.id });
    if (!isSession && path !== "agent/self") return handle(call);
    // The session would not end with its machine, and a program would take a wrong name for its own.
    throw new RollcallError(
      "unavailable",
      `Missing node registration: the agent of ${preview(name)} has not joined. See its log.`,
    );
  };
  return (call) => {
    const name = call.exchange.request.headers[nodeHeader];
    return name === undefined ? handle(call) : handleOn(call, unescape(String(name)));
  };
}
