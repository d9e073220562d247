/** Reads the certificates in a PEM file. */

import { X509Certificate } from "node:crypto";
import { fingerprintOf } from "../serving/access/certificate-fingerprint.ts";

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
 * The CAs that are being replaced: those below a line `# previous`. A second CA alone does not say so, because a file may
 * have several for good. A CA that stands above the line too, renewed with the same key, stays.
 */
export function previousCasIn(pem: string | null | undefined): readonly X509Certificate[] {
  const at = pem?.search(/^# previous\s*$/m) ?? -1;
  if (at === -1) return [];
  const staying = certificatesIn(pem!.slice(0, at)).map(fingerprintOf);
  return certificatesIn(pem!.slice(at)).filter((ca) => !staying.includes(fingerprintOf(ca)));
}
