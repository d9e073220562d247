/**
 * An endpoint is data: its path, what it takes, its possible responses, and the function that does the work.
 * Routing, validation, the 405s and /openapi.json are all made from it. `protocols/native/endpoints.ts` lists ours.
 *
 * `read`, `watch`, `write` and `server` make the kinds of endpoints. Each shows what happens to a request of
 * its kind before `handle`.
 */

import type { IncomingMessage } from "node:http";
import { z } from "zod";
import type { Frozen } from "../../../api/types.ts";
import type { ErrorCode, FieldError, RollcallError } from "../../../base/lib/errors.ts";
import { memoize } from "../../../base/text/memoize.ts";
import type { InstanceKey } from "../../../state/registry/model.ts";
import type { Caller, SuccessOf, WriteLimits } from "../../contract.ts";
import type { Command } from "../../../state/machine/commands.ts";
import type { HttpResponse } from "./response.ts";
import type { Exchange } from "./exchange.ts";
import type { Policy } from "../../policy.ts";
import type { BodyLimits, BodyRule } from "./body.ts";
import { invalidArgument } from "../../input/invalid.ts";
import {
  parseNamed,
  queryOf,
  readParameters,
  readQuery,
  revisionIn,
  writeParameters,
  type Parameters,
  type ParameterShape,
} from "./parameters.ts";
import { idempotencyKey, type RequestHeader } from "./preconditions.ts";
import { name } from "../../input/schema-parts.ts";
import type { ServerState } from "./server-state.ts";

export type Method = "GET" | "PUT" | "POST" | "PATCH" | "DELETE" | "OPTIONS";

/** One response that an endpoint may give, for /openapi.json. */
export interface PossibleResponse<Json = unknown> {
  readonly status: number;
  readonly description: string;
  /** Null: no body, or text. */
  readonly schema: z.ZodType<Json> | null;
  readonly mediaTypes?: readonly string[];
  /** It carries an `ETag`. */
  readonly isTagged?: true;
}

interface Description<Json = unknown> {
  /** Unique; the operationId in /openapi.json. */
  readonly id: string;
  /** With {names}. A path under /v1/services also exists under /v1/namespaces/{namespace}/services. */
  readonly path: string;
  readonly summary: string;
  readonly policy: Policy;
  /** Request headers that only some endpoints take. */
  readonly headers?: readonly RequestHeader[];
  readonly responses: readonly PossibleResponse<Json>[];
  /**
   * Error codes that only some endpoints give. `docs/openapi.ts` adds those of every endpoint of the kind.
   */
  readonly errors?: readonly ErrorCode[];
}

/** What it takes to serve an endpoint. The rest is for /openapi.json. */
export interface Route {
  readonly method: Method;
  readonly path: string;
  readonly policy: Policy;
  /** The name of the gateway, if the port is not its own. */
  readonly protocol?: string;
  /** `diagnostic`: a read that also works while the member cannot say how fresh it is. */
  readonly kind: "read" | "diagnostic" | "watch" | "write" | "server";
  /** Throws a RollcallError for every refusal. */
  readonly handle: Handler<HttpCall>;
  /** For a protocol that has the token elsewhere than in `Authorization`. */
  readonly tokenOf?: (request: IncomingMessage) => string | null | undefined;
  /** For a protocol with errors of its own. Bugs and overload are reported as in the HTTP API. */
  readonly refusal?: (error: RollcallError, exchange: Exchange) => HttpResponse;
  /** These two are explained at `ServedRequest`. */
  readonly hasLateToken?: true;
  readonly choosesFreshness?: true;
}

/** A request that `core.serve` has admitted under the policy of its route. */
export interface HttpCall {
  readonly caller: Caller;
  readonly exchange: Exchange;
  readonly names: PathNames;
  readonly query: URLSearchParams;
  readonly bodyLimits: BodyLimits;
}

/** A route of a protocol with its own rules for parameters. */
export function route(method: Method, path: string, policy: Policy, handle: Route["handle"]): Route {
  return { method, path, policy, kind: method === "GET" ? "read" : "write", handle };
}

export interface Endpoint extends Description, Route {
  readonly params?: ParameterShape;
  readonly query: ParameterShape;
  readonly body: BodyRule<unknown> | null;
  /** Whether the first result is kept under an `Idempotency-Key`, and given again to a repeated request. */
  readonly keepsResult: boolean;
}

/** The names in the path, decoded. */
export type PathNames = Readonly<Record<string, string>>;

/** A request of our own API, checked against the endpoint's schemas. */
export interface EndpointCall<
  Params extends ParameterShape = ParameterShape,
  Query extends ParameterShape = ParameterShape,
> {
  readonly caller: Caller;
  readonly exchange: Exchange;
  /** The namespace in the path, or else the token's. */
  readonly namespace: string;
  readonly params: Parameters<Params>;
  readonly query: Parameters<Query>;
}

export interface ReadCall<Params extends ParameterShape, Query extends ParameterShape> extends EndpointCall<
  Params,
  Query
> {
  readonly level: ReadLevel;
}

export interface WriteCall<
  Params extends ParameterShape,
  Query extends ParameterShape,
  Body,
> extends EndpointCall<Params, Query> {
  readonly body: Body;
  /** From the request. */
  readonly options: Required<Omit<WriteLimits, "conditions">>;
  /** For an endpoint that reads its body itself. */
  readonly bodyLimits: BodyLimits;
  /** `caller.write` with these options. */
  readonly write: <Kind extends Command["kind"]>(
    command: Extract<Command, { readonly kind: Kind }>,
  ) => Promise<SuccessOf<Kind>>;
}

/** A JSON body must match the schemas of the endpoint, if it has any. */
type Responded<Json> = HttpResponse<NoInfer<[Json] extends [never] ? unknown : Frozen<Json>>>;
export type Handler<Called, Json = unknown> = (call: Called) => Promise<Responded<Json>> | Responded<Json>;

/** The schemas of the names in the path, and of the query parameters. */
interface Takes<
  Params extends ParameterShape,
  Query extends ParameterShape,
  Json = unknown,
> extends Description<Json> {
  readonly params?: Params;
  readonly query?: Query;
}

type None = Record<never, never>;

export function read<Json, Params extends ParameterShape = None, Query extends ParameterShape = None>(
  endpoint: Takes<Params, Query, Json> & {
    readonly kind?: "diagnostic";
    readonly handle: Handler<ReadCall<Params, Query>, Json>;
  },
): Endpoint {
  const { kind = "read" } = endpoint;
  const check = checkerOf(endpoint, readParameters);
  return {
    ...endpoint,
    kind,
    method: "GET",
    query: { ...endpoint.query, ...readParameters },
    body: null,
    keepsResult: false,
    choosesFreshness: true,
    handle: async (call) => {
      const [checked, given] = check(call);
      const level = withDefaultLevel(given, endpoint.policy);
      call.exchange.server.core.mustBeRunning();
      if (kind === "read" || isLevelRequested(level)) await awaitLevel(checked.caller, level);
      return endpoint.handle(Object.assign(checked, { level }));
    },
  };
}

/** A stream of changes. It chooses by itself how fresh it must be. */
export function watch<Query extends ParameterShape>(
  endpoint: Takes<None, Query> & {
    readonly query: Query;
    readonly handle: Handler<EndpointCall<None, Query>>;
  },
): Endpoint {
  const check = checkerOf(endpoint, {});
  return {
    ...endpoint,
    kind: "watch",
    method: "GET",
    body: null,
    keepsResult: false,
    choosesFreshness: true,
    handle: (call) => {
      const [checked] = check(call);
      call.exchange.server.core.mustBeRunning();
      return endpoint.handle(checked);
    },
  };
}

export function write<Body, Json, Params extends ParameterShape = None, Query extends ParameterShape = None>(
  endpoint: Takes<Params, Query, Json> & {
    readonly method: Exclude<Method, "GET">;
    readonly body: BodyRule<Body>;
    /**
     * False where an `Idempotency-Key` is accepted, and has no effect. `docs/guide.ts` names these endpoints.
     */
    readonly keepsResult?: false;
    readonly handle: Handler<WriteCall<Params, Query, Body>, Json>;
  },
): Endpoint {
  const check = checkerOf(endpoint, writeParameters);
  return {
    ...endpoint,
    kind: "write",
    query: { ...endpoint.query, ...writeParameters },
    keepsResult: endpoint.keepsResult ?? true,
    choosesFreshness: true,
    handle: async (call) => {
      const { exchange, bodyLimits } = call;
      const [checked, { timeoutMs }] = check(call);
      exchange.server.core.mustBeRunning();
      const body = await endpoint.body.read(exchange, bodyLimits);
      const options = { timeoutMs, idempotencyKey: idempotencyKey(exchange.request) };
      const write: WriteCall<Params, Query, Body>["write"] = (command) => call.caller.write(command, options);
      return endpoint.handle(Object.assign(checked, { body, options, bodyLimits, write }));
    },
  };
}

/** Served by the process, whether or not a member runs in it yet. */
export function server<Json, Params extends ParameterShape = None>(
  endpoint: Description<Json> & {
    readonly method?: Method;
    readonly params?: Params;
    readonly handle: (
      server: ServerState,
      params: Parameters<Params>,
      exchange: Exchange,
      caller: Caller,
    ) => Promise<Responded<Json>> | Responded<Json>;
  },
): Endpoint {
  const check = checkerOf(endpoint, {});
  return {
    ...endpoint,
    kind: "server",
    method: endpoint.method ?? "GET",
    query: {},
    body: null,
    keepsResult: false,
    handle: (call) => {
      const [{ params, exchange, caller }] = check(call);
      return endpoint.handle(exchange.server, params, exchange, caller);
    },
  };
}

const namespaceSchema = z.object({ namespace: name });

/**
 * Makes the function that checks the path and the query of a request. `shared`: the query
 * parameters that all endpoints of the kind take. The schemas are made once, because making one is slow and
 * using it is fast.
 */
function checkerOf<
  Params extends ParameterShape,
  Query extends ParameterShape,
  Shared extends ParameterShape,
>(
  { params, query }: Takes<Params, Query>,
  shared: Shared,
): (call: HttpCall) => readonly [EndpointCall<Params, Query>, Parameters<Shared>] {
  const shape = { ...query, ...shared };
  const paramsSchema: z.ZodType<Parameters<Params>> = z.object(params);
  const querySchema: z.ZodType<Parameters<Query>> = z.object(query);
  const sharedSchema: z.ZodType<Parameters<Shared>> = z.object(shared);
  // Most requests have no query, and the others repeat a few.
  const parseQuery = memoize((text, errors: FieldError[]) => {
    const given = readQuery(text, shape, errors);
    const query = parseNamed(given, querySchema, errors);
    const sharedQuery = parseNamed(given, sharedSchema, errors);
    return query && sharedQuery && errors.length === 0 ? { query, sharedQuery } : undefined;
  });
  return ({ caller, exchange, names }) => {
    // Everything that is wrong is said at once.
    const errors: FieldError[] = [];
    const place = "namespace" in names ? parseNamed(names, namespaceSchema, errors) : caller;
    const params = parseNamed(names, paramsSchema, errors);
    const parsedQuery = parseQuery(queryOf(exchange.request.url ?? ""), errors);
    if (!place || !params || !parsedQuery) throw invalidArgument(errors);
    const { query, sharedQuery } = parsedQuery;
    return [{ caller, exchange, namespace: place.namespace, params, query }, sharedQuery];
  };
}

type ReadLevel = Parameters<typeof readParameters>;

/** Discovery must go on without a quorum. A key may be a lock or a switch, so its reader must ask for a stale read. */
function withDefaultLevel(level: ReadLevel, { scope }: Policy): ReadLevel {
  const isStore = scope === "keys" || scope === "configurations";
  if (!isStore || level.consistency !== undefined || isLevelRequested(level)) return level;
  return { ...level, consistency: "linearizable" };
}

function isLevelRequested({ consistency, minRevision, maxStaleMs }: ReadLevel): boolean {
  return consistency === "linearizable" || minRevision !== undefined || maxStaleMs !== undefined;
}

function awaitLevel(caller: Caller, level: ReadLevel): Promise<void> {
  const { consistency = "local", waitMs, maxStaleMs = null } = level;
  const minRevision = revisionIn(caller.member.clusterId, level.minRevision);
  return caller.read({ consistency, minRevision, waitMs, maxStaleMs });
}

/** The instance that a path names. */
export function keyInPath(call: {
  readonly namespace: string;
  readonly params: { readonly service: string; readonly id: string };
}): InstanceKey {
  return { namespace: call.namespace, service: call.params.service, id: call.params.id };
}
