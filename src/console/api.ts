/** Requests to the member that serves this page. The page sends none to other servers. */

import { consoleHeader } from "../base/lib/anonymous.ts";
import { faultInWords, type FieldFault } from "./field-faults.ts";

/**
 * The address of the member as this browser reaches it, without a slash at its end. A proxy may serve it below a path.
 * The script of this page is in the folder `console` there.
 */
export const memberUrl = (document.querySelector("script")?.src ?? "").replace(/\/console\/[^/]*$/, "");

interface Problem {
  readonly code?: string;
  readonly subcode?: string;
  readonly detail?: string;
  readonly outcome?: ApiError["outcome"];
  readonly errors?: readonly FieldFault[];
}

const needsLeader = "This request needs the cluster's leader, and no leader has answered.";

/** An error that the API describes, or a member that does not respond (`status` 0). */
export class ApiError extends Error {
  readonly status: number;
  readonly code: string;
  /** Whether a write may have taken effect. */
  readonly outcome: "none" | "not_applied" | "unknown";
  readonly subcode: string | undefined;

  constructor(status: number, problem: Problem) {
    const ofFields = problem.errors?.map(faultInWords).join(" ");
    // For a read, the API advises a parameter, which a user of the console cannot give.
    const detail = problem.code === "no_leader" && problem.outcome === "none" ? needsLeader : problem.detail;
    super(ofFields || (detail ?? `The member responded with status ${status}.`));
    this.subcode = problem.subcode;
    this.status = status;
    this.code = problem.code ?? "internal";
    this.outcome = problem.outcome ?? "unknown";
  }
}

/**
 * Whether the same read may succeed later. Any error other than an ApiError is a response that broke off. A member that
 * was paused responds with 408 to the requests that it has not read.
 */
export function isTemporary(error: unknown): boolean {
  return !(error instanceof ApiError) || [0, 408, 429].includes(error.status) || error.status >= 500;
}

/** This tab only: closing it forgets the secret. */
const tokenKey = "rollcall-token";

/** No request waits longer, unless it has a signal of its own. */
const responseMsMax = 60_000;

export const token = {
  /** Called when the member has refused the secret of this tab. */
  onRefused: (_: ApiError): void => {},
  get: (): string | null => sessionStorage.getItem(tokenKey),
  set: (value: string): void => sessionStorage.setItem(tokenKey, value),
  clear: (): void => sessionStorage.removeItem(tokenKey),
};

export interface Request {
  readonly method?: "GET" | "PUT" | "POST" | "PATCH" | "DELETE";
  /** Sent as JSON, unless it is a Blob. */
  readonly body?: unknown;
  readonly accept?: string;
  /** With the same key, a repeated write gets the first result. */
  readonly idempotencyKey?: string;
  readonly signal?: AbortSignal;
  /** Shown instead of the token of this tab. Null: none. */
  readonly secret?: string | null | undefined;
}

/** Resolves with every successful response. Rejects with an ApiError. */
export async function send(path: string, request: Request = {}): Promise<Response> {
  const { method = "GET", body, accept = "application/json", secret = token.get() } = request;
  const signal = request.signal ?? AbortSignal.timeout(responseMsMax);
  const headers = new Headers({ accept, [consoleHeader]: "1" });
  if (secret !== null) headers.set("authorization", `Bearer ${secret}`);
  if (request.idempotencyKey !== undefined) headers.set("idempotency-key", request.idempotencyKey);
  if (body !== undefined) headers.set("content-type", body instanceof Blob ? body.type : "application/json");
  const attempt = (): Promise<Response> =>
    fetch(memberUrl + path, {
      method,
      headers,
      ...(body !== undefined && { body: body instanceof Blob ? body : JSON.stringify(body) }),
      signal,
      cache: "no-store",
      credentials: "omit",
    }).catch(() => Promise.reject(noAnswer(method)));
  let response = await attempt();
  // The request arrived too late, so the member has not carried it out.
  if (response.status === 408) response = await attempt();
  if (response.ok) return response;
  const error = new ApiError(response.status, await response.json().catch(() => ({})));
  const isWrongToken = error.code === "unauthenticated" || error.subcode === "too_many_wrong_tokens";
  if (isWrongToken && secret !== null && secret === token.get()) token.onRefused(error);
  throw error;
}

/** Rejects with an ApiError, also if the response breaks off. */
export async function ask<Body>(path: string, request?: Request): Promise<Body> {
  return (await askWithHeaders<Body>(path, request)).body;
}

export async function askWithHeaders<Body>(
  path: string,
  request?: Request,
): Promise<{ readonly body: Body; readonly headers: Headers }> {
  const response = await send(path, request);
  const body = await response.json().catch(() => Promise.reject(noAnswer(request?.method)));
  return { body: body as Body, headers: response.headers };
}

export function noAnswer(method: Request["method"] = "GET"): ApiError {
  return method === "GET"
    ? new ApiError(0, { code: "no_answer", detail: "The member does not answer.", outcome: "none" })
    : new ApiError(0, {
        code: "no_answer",
        detail: "The member does not answer. It may have received the request.",
      });
}
