/**
 * The service, check or node that a path with a doubled slash means. Consul redirects to single slashes. Here the
 * request is served at once, because many clients follow a redirect with a GET, and so lose their write. A name keeps
 * its slashes if it is stored with them. `keys/spelling.ts` does the same for keys.
 */

import { hasDoubledSlash, nameWithSingleSlashes } from "../../base/lib/slashes.ts";
import type { Handler } from "../../serving/listeners/http/endpoint.ts";
import type { HttpResponse } from "../../serving/listeners/http/response.ts";
import { serviceResource } from "../../serving/access/rights.ts";
import type { ConsulCall } from "./call.ts";
import { findAlsoRemoved, findAtAgent, isRegistered, nodeNamed } from "./services/lookup.ts";

type KeepsSlashes = (call: ConsulCall, written: string, single: string) => Promise<boolean> | boolean;

/** By the name with a star in the path of a route. */
const rules: Readonly<Record<string, KeepsSlashes>> = {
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
    return handle(
      (await keepsSlashes(call, written, single)) ? call : { ...call, names: { [kind]: single } },
    );
  };
  return (call) => {
    const written = call.names[kind] ?? "";
    return hasDoubledSlash(written) ? choose(call, written) : handle(call);
  };
}
