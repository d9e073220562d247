/** A type of gRPC request: the right that it needs, its fields, and its handler. */

import type { z } from "zod";
import type { Caller } from "../../serving/contract.ts";
import { parseWith } from "../../serving/input/json.ts";
import type { Policy } from "../../serving/policy.ts";
import type { Client } from "./client.ts";
import type { Reply } from "./payload.ts";

/** A request that was admitted under the policy of its type. */
export interface Asked {
  readonly client: Client;
  readonly caller: Caller;
}

export interface RequestType {
  readonly policy: Policy;
  /** Throws a RollcallError. */
  readonly answer: (asked: Asked, fields: unknown) => Promise<Reply> | Reply;
}

export function requestType<Schema extends z.ZodType>(
  policy: Policy,
  schema: Schema,
  answer: (asked: Asked, fields: z.output<Schema>) => Promise<Reply> | Reply,
): RequestType {
  return { policy, answer: (asked, fields) => answer(asked, parseWith(schema, fields)) };
}
