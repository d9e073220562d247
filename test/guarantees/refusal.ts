/** Tells a member's refusal from every other failure, such as a bug in a driver. */

/** `denied`: the token is not valid, or lacks the right. `unavailable`: the client should ask another member. */
export type Refusal = "denied" | "unavailable";

/** A response whose status is no success. */
export class StatusError extends Error {
  readonly status: number;

  constructor(status: number, text: string) {
    super(`${status} ${text}`);
    this.status = status;
  }
}

export function httpRefusal(error: Error): Refusal | null {
  if (!(error instanceof StatusError)) return null;
  if (error.status === 401 || error.status === 403) return "denied";
  return error.status === 503 ? "unavailable" : null;
}

export function grpcRefusal(error: Error): Refusal | null {
  const { code } = error as { readonly code?: unknown };
  // PERMISSION_DENIED, UNAUTHENTICATED and UNAVAILABLE.
  if (code === 7 || code === 16) return "denied";
  return code === 14 ? "unavailable" : null;
}
