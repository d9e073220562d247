/** Requests to the member that serves this page. The page sends none to other servers. */

import { consoleHeader } from "../base/lib/anonymous.ts";

/**
 * The address of the member as this browser reaches it, without a slash at its end. A proxy may serve it below a path.
 * The script of this page is in the folder `console` there.
 */
export const memberUrl = (document.querySelector("script")?.src ?? "").replace(/\/console\/[^/]*$/, "");

/** An error that the API describes, or a member that does not respond (`status` 0). */
export class ApiError extends Error {
  readonly status: number;
  readonly code: string;
  /** Whether a write may have taken effect. */
  readonly outcome: "none" | "not_applied" | "unknown";

  constructor(status: number, problem: { code?: string; detail?: string; outcome?: ApiError["outcome"] }) {
    super(problem.detail ?? `The member responded with status ${status}.`);
    this.status = status;
    this.code = problem.code ?? "internal";
    this.outcome = problem.outcome ?? "unknown";
  }
}

/** Whether the same read may succeed later. Any error other than an ApiError is a response that broke off. */
export function isTemporary(error: unknown): boolean {
  return !(error instanceof ApiError) || error.status === 0 || error.status === 429 || error.status >= 500;
}

/** This tab only: closing it forgets the secret. */
const tokenKey = "rollcall-token";

export const token = {
  get: (): string | null => sessionStorage.getItem(tokenKey),
  set: (value: string): void => sessionStorage.setItem(tokenKey, value),
  clear: (): void => sessionStorage.removeItem(tokenKey),
};

export interface Request {
  readonly method?: "GET" | "PUT" | "POST" | "PATCH" | "DELETE";
  /** Sent as JSON, unless it is a Blob. */
  readonly body?: unknown;
  readonly accept?: string;
  readonly signal?: AbortSignal;
  /** Shown instead of the token of this tab. Null: none. */
  readonly secret?: string | null;
}

/** Resolves with every successful response. Rejects with an ApiError. */
export async function send(path: string, request: Request = {}): Promise<Response> {
  const { method = "GET", body, accept = "application/json", signal, secret = token.get() } = request;
  const headers = new Headers({ accept, [consoleHeader]: "1" });
  if (secret !== null) headers.set("authorization", `Bearer ${secret}`);
  if (body !== undefined) headers.set("content-type", body instanceof Blob ? body.type : "application/json");
  let response: Response;
  try {
    response = await fetch(memberUrl + path, {
      method,
      headers,
      ...(body !== undefined && { body: body instanceof Blob ? body : JSON.stringify(body) }),
      ...(signal !== undefined && { signal }),
      cache: "no-store",
      credentials: "omit",
    });
  } catch {
    const detail = "The member does not answer. It may have received the request.";
    throw new ApiError(0, { code: "no_answer", detail, outcome: method === "GET" ? "none" : "unknown" });
  }
  if (response.ok) return response;
  throw new ApiError(response.status, await response.json().catch(() => ({})));
}

export async function ask<Body>(path: string, request?: Request): Promise<Body> {
  return (await (await send(path, request)).json()) as Body;
}
