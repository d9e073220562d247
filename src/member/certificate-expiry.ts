/** Warns in time before a certificate of this member expires: in the log, in `/metrics`, and in its checks. */

import type { ReadinessCheck } from "../api/types.ts";
import type { Config } from "../base/config/options.ts";
import {
  certificateChecks,
  expiresSoon,
  previousCaCheck,
  type CertificateFacts,
} from "../api/diagnosis/member.ts";
import type { Logger } from "../base/observability/logger.ts";
import type { Metrics } from "../serving/metrics/metrics.ts";
import type { Credentials } from "./credentials.ts";
import { certificatesIn, isSignedBy, previousCasIn } from "./pem.ts";

export class CertificateExpiry {
  readonly #config: Config & { readonly id: string };
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  #files: readonly CertificateFacts[] = [];
  /** The files whose certificate comes from a CA that is being replaced. */
  #ofPreviousCa: readonly string[] = [];

  constructor(config: Config & { readonly id: string }, logger: Logger, metrics: Metrics) {
    this.#config = config;
    this.#logger = logger;
    this.#metrics = metrics;
  }

  /** To be called with the credentials of the start, and with all later ones. */
  update({ tls, peerTls }: Credentials, nowMs = Date.now()): void {
    const { tlsCertFile, tlsCaFile, peerTlsCertFile, peerTlsCaFile } = this.#config;
    const files = [
      ...factsOf(tlsCertFile, tls?.cert).slice(0, 1),
      ...factsOf(peerTlsCertFile, peerTls?.cert).slice(0, 1),
      // While a CA is replaced, the file has the old one and the new one.
      ...factsOf(tlsCaFile, tls?.ca).slice(-1),
      ...factsOf(peerTlsCaFile, peerTls?.ca).slice(-1),
    ];
    // The two ports often share their files.
    this.#files = [...new Map(files.map((certificate) => [certificate.file, certificate])).values()];
    for (const { file, expiresAtMs } of this.#files) this.#metrics.certificateExpires(file, expiresAtMs);
    const previous = [...previousCasIn(tls?.ca), ...previousCasIn(peerTls?.ca)];
    const lagging = (file: string | null, pem: string | undefined): readonly string[] =>
      certificatesIn(pem).some((one) => previous.some((ca) => isSignedBy(one, ca))) ? [file!] : [];
    this.#ofPreviousCa = [
      ...new Set([...lagging(tlsCertFile, tls?.cert), ...lagging(peerTlsCertFile, peerTls?.cert)]),
    ];
    this.log(nowMs);
  }

  /** To be called once a day. */
  log(nowMs = Date.now()): void {
    for (const { file, expiresAtMs } of this.#files.filter((one) => expiresSoon(one, nowMs))) {
      const fields = { file, expiresAt: new Date(expiresAtMs).toISOString() };
      if (expiresAtMs > nowMs) this.#logger.warn(fields, "certificate expires soon");
      else this.#logger.error(fields, "certificate has expired");
    }
  }

  checks(nowMs = Date.now()): readonly ReadinessCheck[] {
    const { id } = this.#config;
    return [
      ...certificateChecks(id, this.#files, nowMs),
      ...this.#ofPreviousCa.map((file) => previousCaCheck(id, file)),
    ];
  }
}

/** The first to expire comes first. */
function factsOf(file: string | null, pem: string | null | undefined): readonly CertificateFacts[] {
  if (file === null) return [];
  return certificatesIn(pem)
    .map(({ validFromDate, validToDate }) => ({
      file,
      validFromMs: validFromDate.getTime(),
      expiresAtMs: validToDate.getTime(),
    }))
    .toSorted((left, right) => left.expiresAtMs - right.expiresAtMs);
}
