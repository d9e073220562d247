/** How the parts of the agent send a request to the Consul port of a healthy member. */

import type { IncomingHttpHeaders, OutgoingHttpHeaders } from "node:http";

export interface MemberRequest {
  readonly method: string;
  /** With its query, such as `/v1/kv/a?raw`. */
  readonly path: string;
  /** Empty for none. Nothing else gives a request any rights: the agent shows no certificate. */
  readonly token: string;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: Buffer | string;
  /** Whether it may go to another member after an unknown outcome. By default only GET and HEAD may. */
  readonly isRepeatable?: boolean;
  /** For a blocking query, whose `path` then has no `wait`: each member is asked to wait for the rest of this time. */
  readonly waitMs?: number;
  /** No caller waits, and the sender tries again. It causes few probes, because a whole fleet may send it at once. */
  readonly isBackground?: boolean;
  readonly signal?: AbortSignal;
}

export interface MemberResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export interface Members {
  /** Resolves with any status, but with 5xx only if no member did better. Rejects with `NoResponse`. */
  send(request: MemberRequest): Promise<MemberResponse>;
}

/** A removed token that keeps trying gets 429. So does a valid one at its rate limit, which is not refused for good. */
export function isForbidden({ status, body }: MemberResponse): boolean {
  return status === 403 || (status === 429 && body.includes("wrong tokens"));
}

/** No member has responded, or the request was aborted. */
export class NoResponse extends Error {}
