/** What the HTTP/1.1 servers of a member respond with. */

import type { ServingCore } from "../../contract.ts";

export interface ServerState {
  readonly core: ServingCore;
  /** Host names with a dot that lead to this member, in lower case. */
  readonly hostNames: ReadonlySet<string>;
  /** Hosts whose web pages may use this member, in lower case. */
  readonly allowedHosts: ReadonlySet<string>;
  /** The document that describes our API. Passed in, because it is made from all endpoints, and one of them serves it. */
  readonly openapi: () => Promise<object>;
  /** How long the body of a request may take to arrive, milliseconds. */
  readonly bodyMs: number;
}
