/**
 * The key, service, check or node that a path with a doubled slash means. Consul redirects to single slashes. Here the
 * request is served at once, because many clients follow a redirect with a GET, and so lose their write. A name keeps
 * its slashes if it is stored with them.
 */

import { nameWithSingleSlashes } from "../../base/lib/slashes.ts";
import { keyResource } from "../../serving/key-resources.ts";
import type { Handler } from "../../serving/listeners/http/endpoint.ts";
import type { HttpResponse } from "../../serving/listeners/http/response.ts";
import { serviceResource } from "../../serving/rights.ts";
import { keyRoots, prefixRange, type KeyRange } from "../../state/keyspace/model.ts";
import { hasFlag, type ConsulCall } from "./call.ts";
import { findAlsoRemoved, findAtAgent, isRegistered, nodeNamed } from "./lookup.ts";

type KeepsSlashes = (call: ConsulCall, written: string, single: string) => Promise<boolean> | boolean;

/** By the name with a star in the path of a route. */
const rules: Readonly<Record<string, KeepsSlashes>> = {
  key: keyKeepsSlashes,
  id: async (call, id) => (await findAtAgent(call, "service", id, findAlsoRemoved)) !== null,
  check: async (call, id) => (await findAtAgent(call, "check", id, findAlsoRemoved)) !== null,
  node: (call, node) => nodeNamed(call, node) !== null,
  service: (call, written, single) => {
    const sees = (service: string): boolean =>
      call.caller.rights.sees(serviceResource({ namespace: call.namespace, service }));
    return !sees(single) || (sees(written) && isRegistered(call, written));
  },
};

/** `handle` gets only the name that is meant, so it checks the rights on that name. */
export function withMeantName(path: string, handle: Handler<ConsulCall>): Handler<ConsulCall> {
  const [, kind = ""] = /\{(\w+)\*\}/.exec(path) ?? [];
  const keepsSlashes = rules[kind];
  if (keepsSlashes === undefined) return handle;
  const choose = async (call: ConsulCall, written: string): Promise<HttpResponse> => {
    const single = nameWithSingleSlashes(written);
    if (await keepsSlashes(call, written, single)) return handle(call);
    const deletesTree = call.exchange.request.method === "DELETE" && hasFlag(call, "recurse");
    // `app/$UNSET/db` must not delete all of `app/db`, unless it would in Consul too.
    if (deletesTree) return redirectToKey(call, single);
    const response = await handle({ ...call, names: { [kind]: single, written } });
    // The written name may have been created during a blocking query.
    const hasWaited =
      call.exchange.isRead && call.query.has("index") && "status" in response && response.status === 404;
    return hasWaited && (await keepsSlashes(call, written, single)) ? handle(call) : response;
  };
  return (call) => {
    const written = call.names[kind] ?? "";
    return written.startsWith("/") || written.includes("//") ? choose(call, written) : handle(call);
  };
}

async function keyKeepsSlashes(call: ConsulCall, written: string, single: string): Promise<boolean> {
  const { caller, exchange } = call;
  const stored = (key: string): string => keyRoots.consul + Buffer.from(key).toString("latin1");
  const has = (range: KeyRange): boolean => Boolean(caller.view.keys(range, { limit: 1 })?.count);
  // A grant may have the doubled slash too.
  const resource = keyResource(stored(single))!;
  const isAllowed = (one: typeof resource): boolean =>
    exchange.isRead ? caller.rights.sees(one) : caller.rights.may("write", one);
  if (!isAllowed(resource) && isAllowed(keyResource(stored(written))!)) return true;
  if (!exchange.isRead) await caller.read({ consistency: "linearizable" });
  if (hasFlag(call, "recurse") || hasFlag(call, "keys")) return has(prefixRange(stored(written)));
  if (has({ name: stored(written) })) return true;
  if (has({ name: stored(single) })) return false;
  // An older member, or a token for the written name, would create that name. So a lock would have two holders.
  if (call.query.has("acquire")) return true;
  // A new key joins the keys below `app//`, so that their list has it.
  return has(prefixRange(stored(written.slice(0, `/${written}`.lastIndexOf("//") + 1))));
}

function redirectToKey({ query }: ConsulCall, key: string): HttpResponse {
  const Location = `/v1/kv/${key.split("/").map(encodeURIComponent).join("/")}?${query.toString()}`;
  return { kind: "whole", status: 301, headers: { Location }, content: null };
}
