/**
 * The only error that the SDK throws, and how it is made from responses of the registry and from network failures.
 *
 * The caller's own abort is not such an error. An aborted call rejects with `signal.reason`, as `fetch` does.
 */

import type { ErrorCode, ErrorSubcode, FieldError, Outcome } from "../base/lib/errors.ts";

/**
 * The codes with which the registry responds, and four that only the client uses: `unreachable` (no connection
 * to the member), `timeout` (no response in time), `no_instances` (the list has nobody to call), `closed` (this
 * object was closed before).
 */
export type RegistryErrorCode = ErrorCode | "unreachable" | "timeout" | "no_instances" | "closed";

export interface RegistryErrorDetails {
  readonly subcode?: ErrorSubcode | null;
  /** HTTP status of the response; null when there was none. */
  readonly status?: number | null;
  readonly detail?: string;
  readonly outcome?: Outcome;
  readonly retryable?: boolean;
  readonly retryAfterMs?: number | null;
  readonly requestId?: string | null;
  /** The member that was asked. */
  readonly server?: string | null;
  readonly errors?: readonly FieldError[];
  readonly cause?: unknown;
}

/** The message starts with the code in brackets, because many tools show nothing but the message. */
export class RegistryError extends Error {
  readonly code: RegistryErrorCode;
  /** Tells some errors with the same code apart. */
  readonly subcode: ErrorSubcode | null;
  readonly status: number | null;
  /** The message without code, request and member. */
  readonly detail: string;
  /** For the whole call with all its attempts: `unknown` if any of them may yet take effect. */
  readonly outcome: Outcome;
  /** Whether the same call may succeed later or at another member. */
  readonly retryable: boolean;
  readonly retryAfterMs: number | null;
  readonly requestId: string | null;
  readonly server: string | null;
  readonly errors: readonly FieldError[];

  constructor(code: RegistryErrorCode, message: string, details: RegistryErrorDetails = {}) {
    super(`[${code}] ${message}`, details.cause === undefined ? undefined : { cause: details.cause });
    this.name = "RegistryError";
    this.code = code;
    this.subcode = details.subcode ?? null;
    this.status = details.status ?? null;
    this.detail = details.detail ?? message;
    this.outcome = details.outcome ?? "none";
    this.retryable = details.retryable ?? false;
    this.retryAfterMs = details.retryAfterMs ?? null;
    this.requestId = details.requestId ?? null;
    this.server = details.server ?? null;
    this.errors = details.errors ?? [];
  }

  /** The same failure, for a call in which an earlier attempt may have taken effect. */
  withOutcome(outcome: Outcome): RegistryError {
    if (outcome === this.outcome) return this;
    const { code, status, detail, retryable, retryAfterMs, requestId, server, errors, cause } = this;
    const message = this.message.slice(`[${code}] `.length);
    const details = { status, detail, outcome, retryable, retryAfterMs, requestId, server, errors, cause };
    return new RegistryError(code, message, { ...details, subcode: this.subcode });
  }
}

/** A response that is not a success. It is problem+json, unless something between us and the member wrote it. */
export interface FailedResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly body: string;
}

interface Problem {
  readonly code?: unknown;
  readonly subcode?: unknown;
  readonly detail?: unknown;
  readonly title?: unknown;
  readonly retryable?: unknown;
  readonly outcome?: unknown;
  readonly requestId?: unknown;
  readonly errors?: unknown;
}

/** @param asked The request, for the message: `PUT /v1/services/echo/instances/e1`. */
export function errorFromResponse(
  response: FailedResponse,
  asked: string,
  server: string,
  isWrite: boolean,
): RegistryError {
  const problem = parseProblem(response.body);
  const code = (typeof problem.code === "string" ? problem.code : codeFor(response.status)) as ErrorCode;
  const outcome = isOutcome(problem.outcome) ? problem.outcome : outcomeOf(response.status, isWrite);
  const said = [problem.detail, problem.title].find((text) => typeof text === "string");
  const detail = said ?? strangerIn(response);
  const subcode = subcodeOf(problem);
  // A member sends this 429 in place of a 401, and only for a wrong token. Our own retries soon reach its limit.
  if (response.status === 429 && subcode === "too_many_wrong_tokens") {
    const why = `This cluster does not accept the token. ${detail}`;
    const body = JSON.stringify({
      ...problem,
      code: "unauthenticated",
      subcode,
      retryable: false,
      detail: why,
    });
    return errorFromResponse({ ...response, status: 401, body }, asked, server, isWrite);
  }
  return new RegistryError(code, `${asked} at ${server}: ${detail}`, {
    subcode,
    status: response.status,
    detail,
    outcome,
    // An unknown outcome is worth another try. `RetryPolicy.isOnce` stops the writes for which that is not safe.
    retryable: problem.retryable === true || outcome === "unknown" || isPassing(response.status),
    retryAfterMs: parseRetryAfter(response.headers["retry-after"]),
    requestId:
      typeof problem.requestId === "string"
        ? problem.requestId
        : asText(response.headers["rollcall-request-id"]),
    server,
    errors: Array.isArray(problem.errors) ? (problem.errors as FieldError[]) : [],
  });
}

/** A member of 1.4.0 sends no subcode. These are the beginnings of its sentences. */
const sentencesOf140: readonly (readonly [string, ErrorSubcode])[] = [
  ["This needs a token.", "token_missing"],
  ["This login has ended.", "login_ended"],
  ["Too many wrong tokens", "too_many_wrong_tokens"],
  ["There is no endpoint ", "no_endpoint"],
];

export function subcodeOf({ subcode, detail }: Problem): ErrorSubcode | null {
  if (typeof subcode === "string") return subcode as ErrorSubcode;
  if (typeof detail !== "string") return null;
  return sentencesOf140.find(([start]) => detail.startsWith(start))?.[1] ?? null;
}

/** What responds instead of a member: often a proxy. */
export function strangerIn({ status, headers }: Omit<FailedResponse, "body">): string {
  const location = asText(headers["location"]);
  if (location !== null)
    return `it redirects to ${location.replace(/\/v1\/.*/s, "")}: if the registry is there, use that address`;
  const server = asText(headers["server"]);
  const name = server === null ? "" : ` (${server})`;
  if (status >= 502 && status <= 504)
    return `a proxy${name} answers with status ${status}, because it does not reach a member: check that one runs, and the proxy's address for it`;
  return `the server there${name} is not a Rollcall member`;
}

function parseProblem(body: string): Problem {
  try {
    const parsed: unknown = JSON.parse(body);
    return typeof parsed === "object" && parsed !== null ? parsed : {};
  } catch {
    // An HTML page of a proxy, or an empty body: only the status says something.
    return {};
  }
}

function codeFor(status: number): ErrorCode {
  switch (status) {
    case 400:
      return "invalid_argument";
    case 401:
      return "unauthenticated";
    case 403:
      return "forbidden";
    case 404:
      return "not_found";
    case 429:
      return "rate_limited";
    case 502:
    case 503:
    case 504:
      return "unavailable";
    default:
      return "internal";
  }
}

/** Below 400, another address may lead to a member. */
function isPassing(status: number): boolean {
  return status < 400 || [408, 429, 502, 503, 504].includes(status);
}

/**
 * For a response that does not say it, which no member gives. Envoy also returns 503 when the connection breaks after it
 * has passed the request on.
 */
function outcomeOf(status: number, isWrite: boolean): Outcome {
  if (!isWrite) return "none";
  return status >= 300 && status < 500 ? "not_applied" : "unknown";
}

function isOutcome(value: unknown): value is Outcome {
  return value === "none" || value === "not_applied" || value === "unknown";
}

/**
 * Seconds, as the registry sends it. The other form, a date, is left alone: this machine's clock may be
 * wrong.
 */
function parseRetryAfter(value: string | readonly string[] | undefined): number | null {
  const seconds = Number(asText(value) ?? Number.NaN);
  return Number.isFinite(seconds) && seconds >= 0 ? seconds * 1000 : null;
}

function asText(value: string | readonly string[] | undefined): string | null {
  return typeof value === "string" ? value : null;
}
