/** Finds the endpoints at a path, and the names in it. */

import type { IncomingMessage } from "node:http";
import { Router, type Request, type Response } from "express";
import { nodeHeader } from "../../../base/lib/agent-protocol.ts";
import { memoize } from "../../../base/text/memoize.ts";
import { restAfter, withSingleSlashes } from "../../../base/lib/slashes.ts";
import type { PathNames, Route } from "./endpoint.ts";
import { invalidArgument } from "../../input/invalid.ts";

export interface PathMatch {
  /**
   * With {names}. A slash too many at the end is ignored. A last one with a star, {key*}, may be empty and may hold
   * slashes.
   */
  readonly path: string;
  /** One for each method. */
  readonly endpoints: readonly Route[];
  readonly names: PathNames;
}

/** Gives null if there is nothing at the target of a request. */
export type FindPath = (request: Pick<IncomingMessage, "method" | "url">) => PathMatch | null;

export function routing(endpoints: readonly Route[]): FindPath {
  let found: PathMatch | null = null;
  const router = Router({ caseSensitive: true });
  for (const [path, atPath] of Map.groupBy(endpoints, (one) => one.path))
    router.all(expressPath(path), ({ params }) => {
      found = { path, endpoints: atPath, names: namesIn(params) };
    });
  const matchOf = (target: string): PathMatch | null => {
    found = null;
    // Express would take the path out of an absolute URL.
    if (!target.startsWith("/")) return null;
    // Finds it at once, because no handler waits. Express keeps notes in the request, so it gets one of its own.
    router({ method: "GET", url: target } as Request, {} as Response, () => {});
    return found;
  };
  // Clients ask for the same again and again, but what they register is new each time.
  const rememberedMatchOf = memoize(matchOf);
  return ({ method, url = "" }) => (method === "PUT" ? matchOf(url) : rememberedMatchOf(url));
}

/**
 * Other registries read several slashes in a row as one. Returns the target with single slashes, if that leads to a
 * gateway. A name with a star keeps its slashes, because only its gateway knows whether they belong to it.
 */
export function gatewayTarget(
  { url: target = "", headers }: IncomingMessage,
  find: FindPath,
  isGateway: (route: Route) => boolean,
): string {
  const [path = ""] = target.split("?", 1);
  const single = withSingleSlashes(path);
  // An agent guards these paths itself. An older one forwards them unchecked if they have a doubled slash.
  if (nodeHeader in headers && single.startsWith("/v1/agent/")) return target;
  const match = single === path ? null : find({ url: single });
  if (match === null || !match.endpoints.every(isGateway)) return target;
  const prefix = /^([^{]*)\{\w+\*\}$/.exec(match.path)?.[1];
  return (prefix === undefined ? single : prefix + restAfter(prefix, path)) + target.slice(path.length);
}

/** The endpoint for a method. HEAD asks for what GET would give. */
export function endpointAt({ endpoints }: PathMatch, method: string | undefined): Route | undefined {
  return endpoints.find((one) => one.method === (method === "HEAD" ? "GET" : method));
}

/** {name} is :name for Express, and {name*} is {*name}. */
function expressPath(path: string): string {
  return path.replaceAll(/\{(\w+)\}/g, ":$1").replace(/\{(\w+)\*\}/, "{*$1}");
}

/** Express splits what {name*} stands for at its slashes. */
function namesIn(params: Readonly<Record<string, string | string[]>>): PathNames {
  const names: Record<string, string> = {};
  for (const [name, value] of Object.entries(params))
    names[name] = Array.isArray(value) ? value.join("/") : value;
  return names;
}

/** Throws `invalid_argument` if the target of a request has no readable path. */
export function checkPath(target: string): void {
  const path = target.split("?", 1)[0] ?? "";
  // Proxies get absolute URLs, and `OPTIONS *` is about no path at all.
  if (!path.startsWith("/"))
    throw invalidArgument([{ pointer: "path", detail: "must begin with /, without a host before it" }]);
  if (decodedOrNull(path) === null)
    throw invalidArgument([{ pointer: "path", detail: "is not percent-encoded UTF-8" }]);
}

/** The bundler removes a call of `decodeURIComponent` whose result is unused, although the call can throw. */
function decodedOrNull(path: string): string | null {
  try {
    return decodeURIComponent(path);
  } catch {
    return null;
  }
}
