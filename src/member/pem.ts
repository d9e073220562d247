/** Reads the certificates in a PEM file. */

import { X509Certificate } from "node:crypto";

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
 * have several for good.
 */
export function previousCasIn(pem: string | null | undefined): readonly X509Certificate[] {
  const at = pem?.search(/^# previous\s*$/m) ?? -1;
  return at === -1 ? [] : certificatesIn(pem!.slice(at));
}
