/** Reads what a client has shown on a connection: a token, or a certificate. */

import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { TLSSocket, type DetailedPeerCertificate } from "node:tls";
import { tokenIn } from "../../../base/net/authorization.ts";
import type { Certificate, Credentials } from "../../access/identity.ts";
import { nameAndKeyOf } from "../../access/trusted-cas.ts";

/** Reading a certificate is slow, so it is done once for each connection. */
const certified = new WeakMap<Socket, Credentials>();

const chainMax = 8;

/** `token`: from a place that only this protocol has. It wins over the header `Authorization`, unless it is empty. */
export function credentialsOf(socket: Socket, authorization?: string, token?: string | null): Credentials {
  const shown = token?.trim() || tokenIn(authorization);
  // `authorized` means that the certificate comes from the CA in --tls-ca-file.
  const isCertified = shown === null && socket instanceof TLSSocket && socket.authorized;
  if (!isCertified) return { token: shown, certificateName: null };
  if (!certified.has(socket)) certified.set(socket, certificateOf(socket));
  return certified.get(socket)!;
}

function certificateOf(socket: TLSSocket): Credentials {
  const own = socket.getPeerCertificate(true) as Partial<DetailedPeerCertificate> | null;
  const name = own?.subject?.CN;
  if (typeof name !== "string") return { token: null, certificateName: null };
  const chain: Certificate[] = [];
  let next = own as DetailedPeerCertificate | undefined;
  while (next !== undefined && chain.length < chainMax) {
    // A root is its own issuer.
    const issuer = next.issuerCertificate === next ? undefined : next.issuerCertificate;
    const nameAndKey = issuer === undefined ? nameAndKeyOf(new X509Certificate(next.raw)) : undefined;
    const [validFromMs, expiresAtMs] = [Date.parse(next.valid_from), Date.parse(next.valid_to)];
    chain.push({ fingerprint: next.fingerprint256, nameAndKey, validFromMs, expiresAtMs });
    next = issuer;
  }
  return { token: null, certificateName: name, chain };
}
