/** Reads the certificates in a PEM file. */

import { X509Certificate } from "node:crypto";
import { nameAndKeyOf, type TrustedCa } from "../serving/access/trusted-cas.ts";

/** Leaves out a block that TLS skips too. */
export function certificatesIn(pem: string | null | undefined): readonly X509Certificate[] {
  const blocks = pem?.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return blocks.flatMap((block) => {
    try {
      return [new X509Certificate(block)];
    } catch {
      return [];
    }
  });
}

/**
 * The CAs that are being replaced: those below a line `# previous`, and the intermediate CAs that depend on them. A second
 * CA alone does not say so, because a file may have several for good.
 */
export function previousCasIn(pem: string | null | undefined): readonly X509Certificate[] {
  const at = pem?.search(/^# previous\s*$/m) ?? -1;
  if (at === -1) return [];
  const [above, below] = [certificatesIn(pem!.slice(0, at)), certificatesIn(pem!.slice(at))];
  const isRoot = (ca: X509Certificate): boolean =>
    isSignedBy(ca, ca) || ![...above, ...below].some((other) => isSignedBy(ca, other));
  const staying = new Set(above.filter(isRoot));
  // The loop also visits what it adds. A cross-signed copy of a CA has its name and key.
  for (const ca of staying)
    for (const other of above)
      if (isSignedBy(other, ca) || nameAndKeyOf(other) === nameAndKeyOf(ca)) staying.add(other);
  return [...above.filter((ca) => !staying.has(ca)), ...below];
}

export function trustedCasIn(pem: string | null | undefined): readonly TrustedCa[] {
  const previous = new Set(previousCasIn(pem).map((ca) => ca.fingerprint256));
  return certificatesIn(pem).map((ca) => ({
    fingerprint: ca.fingerprint256,
    nameAndKey: nameAndKeyOf(ca),
    isPrevious: previous.has(ca.fingerprint256),
  }));
}

export function isSignedBy(certificate: X509Certificate, ca: X509Certificate): boolean {
  try {
    return certificate.verify(ca.publicKey);
  } catch {
    // Node cannot read this kind of key, so TLS never uses the CA.
    return false;
  }
}
