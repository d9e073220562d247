/** What a type of requests is: the rights that it needs, its fields, and the function that answers it. */

import type { z } from "zod";
import type { Grant } from "../../serving/access.ts";
import type { Policy } from "../../serving/policy.ts";
import { parseWith } from "../../serving/input/json.ts";
import type { RegistryMember, WriteOptions } from "../../replica/registry-member.ts";
import type { Sendable } from "../grpc/protobuf.ts";
import type { Client } from "./client.ts";
import type { Payload } from "./payload.ts";

/** A request whose client is known, and has the right that its type needs. */
export interface Asked {
  readonly client: Client;
  readonly member: RegistryMember;
  readonly grant: Grant;
  readonly options: WriteOptions;
}

export interface RequestType {
  readonly policy: Policy;
  /** Throws a RollcallError. */
  readonly answer: (asked: Asked, fields: unknown) => Promise<Sendable<Payload>> | Sendable<Payload>;
}

export function requestType<Schema extends z.ZodType>(
  policy: Policy,
  schema: Schema,
  answer: (asked: Asked, fields: z.output<Schema>) => Promise<Sendable<Payload>> | Sendable<Payload>,
): RequestType {
  return { policy, answer: (asked, fields) => answer(asked, parseWith(schema, fields)) };
}
