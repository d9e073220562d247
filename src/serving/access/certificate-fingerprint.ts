import { hash, type X509Certificate } from "node:crypto";

/**
 * Tells certificates apart. A root CA counts by its name and its key, as it does for TLS. It may have been renewed with
 * the same key, and a client may send another copy of it than the member has.
 */
export function fingerprintOf(certificate: X509Certificate): string {
  if (!isSignedBy(certificate, certificate)) return certificate.fingerprint256;
  const key = certificate.publicKey.export({ type: "spki", format: "pem" }).toString();
  return hash("sha256", certificate.subject + key);
}

export function isSignedBy(certificate: X509Certificate, ca: X509Certificate): boolean {
  // For an unknown kind of key, `checkIssued` is false, and `publicKey` would throw.
  return certificate.checkIssued(ca) && certificate.verify(ca.publicKey);
}
