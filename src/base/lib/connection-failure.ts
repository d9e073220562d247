/** Says in words why there is no connection to a member. */

/** The machine is there, and no process listens. */
export const connectionRefused = "connection refused";
const closedByOtherSide = "closed by the other side";
export const unknownAuthority = "its certificate is signed by an unknown CA";

const reasons: Readonly<Record<string, string>> = {
  ECONNREFUSED: connectionRefused,
  ECONNRESET: closedByOtherSide,
  EPIPE: closedByOtherSide,
  UND_ERR_SOCKET: closedByOtherSide,
  ENOTFOUND: "its host name cannot be resolved",
  EAI_AGAIN: "its host name cannot be resolved",
  EHOSTUNREACH: "no route to that host",
  ENETUNREACH: "no route to that network",
  ETIMEDOUT: "no connection in time",
  CERT_HAS_EXPIRED: "its certificate has expired",
  DEPTH_ZERO_SELF_SIGNED_CERT: unknownAuthority,
  SELF_SIGNED_CERT_IN_CHAIN: unknownAuthority,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: unknownAuthority,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: unknownAuthority,
};

/** `error`: what a socket or a request of Node has reported. */
export function connectionFailure(error: unknown): string {
  const { code = "", message = String(error) } = error as {
    readonly code?: string;
    readonly message?: string;
  };
  if (isPlainResponse(error)) return "it answers without TLS; its address begins with http://";
  return reasons[code] ?? message;
}

export function isClosedByOtherSide(error: { readonly code?: string | undefined }): boolean {
  return reasons[error.code ?? ""] === closedByOtherSide;
}

/** Whether the other side has responded without TLS. */
export function isPlainResponse(error: unknown): boolean {
  // OpenSSL's name for that.
  return String((error as Partial<Error>).message ?? error).includes("wrong version number");
}

/** Whether the other side was refused because of its certificate. */
export function isCertificateRefused(error: unknown): boolean {
  // OpenSSL has about 30 codes for that.
  return /CERT|LEAF_SIGNATURE/.test((error as { readonly code?: string } | undefined)?.code ?? "");
}
