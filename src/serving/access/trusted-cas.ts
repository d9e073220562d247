/** The CAs of `--tls-ca-file`, and whether a client needs one that is being replaced. */

import { hash, type X509Certificate } from "node:crypto";
import type { Certificate } from "./identity.ts";

export interface TrustedCa {
  /** SHA-256, as Node prints it. */
  readonly fingerprint: string;
  /** From `nameAndKeyOf`. */
  readonly nameAndKey: string;
  readonly isPrevious: boolean;
}

/** A hash of the CA's name and public key. It is the same for a renewed or cross-signed copy. */
export function nameAndKeyOf(ca: X509Certificate): string {
  try {
    return hash("sha256", ca.subject + ca.publicKey.export({ type: "spki", format: "pem" }).toString());
  } catch {
    // Node cannot read this kind of key, so TLS never uses the CA.
    return ca.fingerprint256;
  }
}

export function needsPreviousCa(chain: readonly Certificate[], cas: readonly TrustedCa[]): boolean {
  return chain.some(({ fingerprint, nameAndKey }) => {
    const identical = cas.filter((ca) => ca.fingerprint === fingerprint);
    // The chain ends with the client's own copy of a CA if it sends one, and the member may have another copy.
    const copies = identical.length > 0 ? identical : cas.filter((ca) => ca.nameAndKey === nameAndKey);
    return copies.some((ca) => ca.isPrevious);
  });
}
