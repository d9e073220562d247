/**
 * Whose a node is. It belongs to the token that has claimed it, and to the machine that has its key. The key lets a
 * machine change its token, and keeps two machines with one token apart. The key alone keeps what is registered alive and
 * true, so the end of a token takes no service down. Only a token adds a node or a service.
 */

import { hash } from "node:crypto";
import { isIP } from "node:net";
import { agentHeader } from "../../../base/lib/agent-protocol.ts";
import { anonymousName } from "../../../base/lib/anonymous.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { invalidArgument, preview } from "../../../serving/input/invalid.ts";
import { allServices, serviceResource } from "../../../serving/access/rights.ts";
import { aliveCheckOf, hasLivingAgent } from "../../../state/registry/agents.ts";
import type { Instance } from "../../../state/registry/model.ts";
import type { ConsulCall } from "../call.ts";
import { factsOf } from "../translation/facts.ts";
import { agentNode, othersOn } from "../services/lookup.ts";
import { mustOwnNode } from "../access/node-rights.ts";
import { asAgent, asWriterOf } from "../services/registration.ts";

/** The agent that sends the request. */
export function senderOf({ exchange }: ConsulCall): { readonly keyDigest: string; readonly address: string } {
  const [, key, address] = /^(\w{32,128}) (\S+)$/.exec(String(exchange.request.headers[agentHeader])) ?? [];
  if (key === undefined || address === undefined)
    throw invalidArgument([
      { pointer: agentHeader, detail: "must have the key and the address of an agent" },
    ]);
  return { keyDigest: hash("sha256", key, "base64url"), address };
}

/** Throws `forbidden` or `conflict` unless the sender may have this name. `present`: the node that has it now. */
export function mustBeFree(call: ConsulCall, name: string, present: Instance | null): void {
  const { caller } = call;
  const { agent, reach = [] } = present === null ? {} : factsOf(present);
  if (present === null || agent === undefined) {
    // Every team's clients on the machine with this address register on this node.
    if (isIP(name) !== 0) caller.must("write", allServices);
    // An external node belongs to the team that has described it.
    for (const { namespace, prefix } of reach)
      caller.must("write", { kind: "services", namespace, name: prefix });
    for (const other of othersOn(call, name))
      if (other.node !== null && !factsOf(other).isOfAgent) caller.must("write", serviceResource(other));
    return;
  }
  const { keyDigest, address } = senderOf(call);
  if (keyDigest !== agent.keyDigest && agent.owner !== null) mustOwnNode(call, present);
  const isSameMachine = address === agent.address && (keyDigest === agent.keyDigest || !agent.keepsKey);
  if (!isSameMachine && hasLivingAgent(present))
    throw new RollcallError(
      "conflict",
      `The node ${preview(name)} has a running agent at ${present.declared.host}. Give each machine its own node_name.`,
    );
}

export function isClaimedBySender(call: ConsulCall, node: Instance): boolean {
  const [{ keyDigest, address }, { agent }] = [senderOf(call), factsOf(node)];
  return agent?.keyDigest === keyDigest && agent.address === address;
}

/** The call for changes of a claimed node. They count for the sender's token, or without one for the node's last writer. */
export function asSender(call: ConsulCall, node: Instance): ConsulCall {
  return call.caller.name === anonymousName ? asWriterOf(call, node) : asAgent(call);
}

/** The node in the path. Throws `conflict` unless the sender has claimed it and `isMet` is true. The agent then claims it again. */
export async function claimedNode(
  call: ConsulCall,
  isMet = (node: Instance): boolean => aliveCheckOf(node) !== undefined,
): Promise<Instance> {
  const { node: name = "" } = call.names;
  const find = (): Instance | null => {
    const node = agentNode(call, name);
    return node !== null && isClaimedBySender(call, node) && isMet(node) ? node : null;
  };
  const node = find() ?? (await call.caller.read({ consistency: "linearizable" }).then(find));
  if (node !== null) return node;
  throw new RollcallError("conflict", `This agent must claim the node ${preview(name)} again.`);
}
