/**
 * What Consul responds to a request without a token when ACLs deny everything: facts about the cluster, and empty lists.
 * Programs rely on it. Spring's health indicator, for example, never sends its token.
 */

import { anonymousName } from "../../../base/lib/anonymous.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import type { Handler } from "../../../serving/listeners/http/endpoint.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import type { Policy } from "../../../serving/policy.ts";
import { waitFor } from "../../../serving/follow/wait.ts";
import { queryHeaders, seenRevision, waitMsOf } from "../blocking.ts";
import { hasFlag, type ConsulCall } from "../call.ts";

const facts = new Set(["status/leader", "status/peers", "catalog/datacenters"]);

/** By path. */
const emptyLists = new Map<string, object | null>([
  ["agent/members", []],
  ["agent/services", {}],
  ["agent/checks", {}],
  ["catalog/nodes", []],
  ["catalog/node/{node*}", null],
  ["catalog/node-services/{node*}", { Node: null, Services: null }],
  ["catalog/services", {}],
  ["catalog/service/{service*}", []],
  ["catalog/connect/{service*}", []],
  ["health/service/{service*}", []],
  ["health/connect/{service*}", []],
  ["health/checks/{service*}", []],
  ["health/node/{node*}", []],
  ["health/state/{state}", []],
  ["coordinate/nodes", []],
  ["query", []],
  ["event/list", []],
  ["session/list", []],
  ["session/node/{node}", []],
]);

const keysPaths = new Set(["kv/{key*}", "kv"]);

/** A blocking query for an empty list ends this soon, so that its client notices new grants. Milliseconds. */
const waitMsMax = 10_000;

/** The policy and the handler of a GET route, changed so that it responds without a token if Consul does. */
export function withoutToken(
  path: string,
  policy: Policy,
  handle: Handler<ConsulCall>,
): readonly [Policy, Handler<ConsulCall>] {
  if (facts.has(path)) return [{ ...policy, tokenless: "unrecorded" }, handle];
  if (!emptyLists.has(path) && !keysPaths.has(path)) return [policy, handle];
  // Spring's health indicator asks for it. A program that discovers services also asks for their instances.
  const tokenless = path === "catalog/services" ? "unrecorded" : "recorded";
  const filtered = async (call: ConsulCall): Promise<HttpResponse> => {
    const isList = !keysPaths.has(path) || hasFlag(call, "recurse") || hasFlag(call, "keys");
    const { name, rights } = call.caller;
    if (name !== anonymousName || !isList) return handle(call);
    try {
      if (rights.has("read", policy.scope === "nothing" ? null : policy.scope)) return await handle(call);
    } catch (error) {
      if (!(error instanceof RollcallError && error.code === "forbidden")) throw error;
    }
    return emptyList(call, path);
  };
  return [{ ...policy, tokenless }, filtered];
}

/** Its index is the lowest, so that the client takes the real list when it gets the right. */
async function emptyList(call: ConsulCall, path: string): Promise<HttpResponse> {
  // The grants may be among the changes that this member has missed.
  call.caller.requireCaughtUp();
  if (seenRevision(call) === 0)
    await waitFor(call.caller, { awaited: [], waitMs: Math.min(waitMsOf(call), waitMsMax) });
  const headers = queryHeaders(call, 0);
  if (keysPaths.has(path)) return { kind: "whole", status: 404, headers, content: null };
  return json(200, emptyLists.get(path) as object, headers);
}
