/** Reads what a client has shown on a connection: a token, or a certificate. */

import type { Socket } from "node:net";
import { TLSSocket, type PeerCertificate } from "node:tls";
import { tokenIn } from "../../../base/net/authorization.ts";
import type { Credentials } from "../../identity.ts";

/** `token`: from a place that only this protocol has. It wins over the header `Authorization`, unless it is empty. */
export function credentialsOf(socket: Socket, authorization?: string, token?: string | null): Credentials {
  const shown = token?.trim() || tokenIn(authorization);
  // `authorized` means that the certificate comes from the CA in --tls-ca-file. Node 22 also sets it for a resumed
  // TLS 1.3 session without any certificate (nodejs/node#35317).
  const isCertified = shown === null && socket instanceof TLSSocket && socket.authorized;
  const name = isCertified
    ? (socket.getPeerCertificate() as Partial<PeerCertificate> | null)?.subject?.CN
    : null;
  return { token: shown, certificateName: typeof name === "string" ? name : null };
}
