import { X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { defaultConfig } from "../../src/base/config/options.ts";
import { CertificateExpiry } from "../../src/member/certificate-expiry.ts";
import { loggerTo } from "../../src/base/observability/logger.ts";
import { Metrics } from "../../src/serving/metrics/metrics.ts";
import { certificatesFor } from "../support/machine/certificates.ts";

const dayMs = 86_400_000;

test("a certificate that expires within 30 days is in the log and in the checks, and always in the metrics", async () => {
  const { file, of } = certificatesFor("n1");
  const { cert, key } = of("n1");
  const damaged = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
  const tls = { cert, key, ca: damaged };
  const config = {
    ...defaultConfig(),
    id: "n1",
    tlsCertFile: file("n1.crt"),
    peerTlsCertFile: file("n1.crt"),
    tlsCaFile: "ca.crt",
  };
  const metrics = new Metrics({ member: "n1", version: "0.0.0-test" });
  const log: string[] = [];
  const logger = loggerTo({ write: (line) => log.push(line) }, { level: "info", fields: {} });
  const expiry = new CertificateExpiry(config, logger, metrics);
  const endMs = new X509Certificate(cert).validToDate.getTime();
  const [endDay] = new Date(endMs).toISOString().split("T");

  expiry.update({ tokens: null, issuers: [], tls, peerTls: tls }, endMs - 31 * dayMs);
  expect(expiry.checks(endMs - 31 * dayMs)).toEqual([]);
  expect(log).toEqual([]);
  expect(await metrics.render()).toContain(
    `rollcall_certificate_expiry_timestamp_seconds{file="${file("n1.crt")}",member="n1"} ${endMs / 1000}`,
  );

  expiry.log(endMs - 29 * dayMs);
  expect(log).toEqual([expect.stringContaining("certificate expires soon")]);
  expect(expiry.checks(endMs - 29 * dayMs)).toEqual([
    {
      code: "certificate_expires",
      member: "n1",
      name: "certificate",
      ok: true,
      detail: `the certificate ${file("n1.crt")} of n1 expires on ${endDay}`,
    },
  ]);

  expiry.log(endMs + 1);
  expect(log.at(-1)).toContain("certificate has expired");
});
