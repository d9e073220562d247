/** A type of gRPC request: the right that it needs, its fields, and its handler. */

import type { z } from "zod";
import type { Caller } from "../../../serving/contract.ts";
import { parseWith } from "../../../serving/input/json.ts";
import type { Policy } from "../../../serving/policy.ts";
import type { Client } from "./client.ts";
import type { NacosResponse } from "./payload.ts";

/** A request that was admitted under the policy of its type. */
export interface RequestContext {
  readonly client: Client;
  readonly caller: Caller;
}

export interface RequestType {
  readonly policy: Policy;
  /** Throws a RollcallError. */
  readonly handle: (context: RequestContext, fields: unknown) => Promise<NacosResponse> | NacosResponse;
}

export function requestType<Schema extends z.ZodType>(
  policy: Policy,
  schema: Schema,
  handle: (context: RequestContext, fields: z.output<Schema>) => Promise<NacosResponse> | NacosResponse,
): RequestType {
  return { policy, handle: (context, fields) => handle(context, parseWith(schema, fields)) };
}
