import { hash, type X509Certificate } from "node:crypto";

/**
 * Tells certificates apart. A root CA counts by its name and its key, as it does for TLS. It may have been renewed with
 * the same key, and a client may send another copy of it than the member has.
 */
export function fingerprintOf(certificate: X509Certificate): string {
  const { subject, issuer, publicKey } = certificate;
  const isRoot = subject === issuer && certificate.verify(publicKey);
  if (!isRoot) return certificate.fingerprint256;
  return hash("sha256", subject + publicKey.export({ type: "spki", format: "pem" }).toString());
}
