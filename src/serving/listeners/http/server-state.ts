/** What the HTTP/1.1 servers of a member respond with. */

import type { Core } from "../../contract.ts";
import type { Policy } from "../../policy.ts";
import type { BodyLimits } from "./body.ts";

export interface ServerState {
  readonly core: Core;
  /** Host names with a dot that lead to this member, in lower case. */
  readonly hostNames: ReadonlySet<string>;
  /** Hosts whose web pages may use this member, in lower case. */
  readonly allowedHosts: ReadonlySet<string>;
  /** The document that describes our API. Passed in, because it is made from all endpoints, and one of them serves it. */
  readonly openapi: () => Promise<object>;
  /** How long the body of a request may take to arrive, milliseconds. */
  readonly bodyMs: number;
}

/** How long the body of a request may take to arrive, and what memory it may use. */
export function bodyLimitsOf(
  server: Pick<ServerState, "core" | "bodyMs">,
  { priority }: Pick<Policy, "priority">,
): BodyLimits {
  return { timeoutMs: server.bodyMs, memory: server.core.overload.bodyMemory(priority) };
}
