/** Opens a new connection to a peer as a restarted process would, and says why that fails. */

import { X509Certificate } from "node:crypto";
import { connectionFailure } from "../../base/lib/connection-failure.ts";
import { hostOfUrl } from "../../base/lib/host-and-port.ts";
import { readBody } from "../../base/net/read-body.ts";
import type { Member } from "../raft/types.ts";
import type { ProbeFailure } from "../replica/ports.ts";
import { Pool, type Dialer, type DialFailure, type Resolver } from "./dialer.ts";
import type { Handshake } from "./handshake.ts";
import type { TransportLimits } from "./limits.ts";
import { forServers } from "./peer-server.ts";
import { identityPath, paddingBytes, withPadding } from "./wire/bootstrap-wire.ts";

/**
 * Request and response take several packets, so they fail where a wrong MTU loses log entries and lets heartbeats pass.
 * Only the response can fill a jumbo frame, because members accept 8 kB of headers.
 */
const path = `${identityPath}?${withPadding}&padding=${"x".repeat(4_000)}`;

/** "TLS client authentication" (RFC 5280, 4.2.1.12). */
const forClients = "1.3.6.1.5.5.7.3.2";

export class PeerProbe {
  readonly #dialer: Dialer;
  readonly #resolver: Resolver;
  readonly #limits: TransportLimits;
  /** It keeps neither connections nor TLS sessions. A resumed session would skip the check of the certificates. */
  readonly #pool = new Pool({ keepAlive: false, maxCachedSessions: 0 });

  constructor(dialer: Dialer, resolver: Resolver, limits: TransportLimits) {
    this.#dialer = dialer;
    this.#resolver = resolver;
    this.#limits = limits;
  }

  /** Null if the member responds at one of the `urls`. Otherwise the failure at the first. Never rejects. */
  async run(member: Member, urls: readonly string[], clusterId: string): Promise<ProbeFailure | null> {
    let first: ProbeFailure | null = null;
    for (const url of urls) {
      const failure = (await this.#lookUp(url)) ?? (await this.#dial(member, url, clusterId));
      if (failure === null) return null;
      first ??= failure;
    }
    return first;
  }

  stop(): void {
    this.#pool.destroy();
  }

  /** A slow lookup has a limit of its own: a restarted member waits for it, however many of its attempts fail meanwhile. */
  #lookUp(url: string): Promise<ProbeFailure | null> {
    const host = URL.canParse(url) ? hostOfUrl(url) : null;
    if (host === null) return Promise.resolve(null);
    const { lookupTimeoutMs } = this.#limits;
    return new Promise((resolve) => {
      const fail = (why: string): void => resolve({ cause: "name", detail: `${url}: ${why}` });
      const late = `its host name was not resolved within ${lookupTimeoutMs} ms`;
      const timer = setTimeout(fail, lookupTimeoutMs, late).unref();
      void this.#resolver
        .renew(host)
        .then(
          () => resolve(null),
          (error: unknown) => fail(connectionFailure(error)),
        )
        .finally(() => clearTimeout(timer));
    });
  }

  #dial(member: Member, url: string, clusterId: string): Promise<ProbeFailure | null> {
    const question = {
      // Without the incarnation, so that a member with another data folder responds too.
      target: { id: member.id, incarnation: null, url },
      method: "GET",
      path,
      body: null,
      pool: this.#pool,
      sameCluster: false,
      timeoutMs: this.#limits.responseTimeoutMs,
    } as const;
    return new Promise((resolve) => {
      this.#dialer.ask(question, {
        onResponse: (response, responder) => {
          readBody(response, { bytesMax: paddingBytes, timeoutMs: question.timeoutMs }, (failure) => {
            response.destroy();
            const detail = `${member.id} at ${url} began a response of ${paddingBytes} bytes, and the rest did not arrive`;
            const cutOff = failure === null ? null : ({ cause: "connection", detail } as const);
            resolve(otherThan(member, clusterId, responder, url) ?? cutOff);
          });
        },
        onFailure: (failure) => resolve(this.#explained(failure)),
      });
    });
  }

  /** A peer that refuses this member's certificate only closes the connection, so the certificate itself has to say why. */
  #explained(failure: DialFailure): ProbeFailure {
    const cause = causeOf(failure);
    if (cause !== "certificate" || failure.kind !== "broken") return { cause, detail: failure.reason };
    const why = faultOf(this.#dialer.certificate) ?? "it may come from a CA that the other member lacks";
    return { cause, detail: `${failure.url} refuses the certificate of the connecting member: ${why}` };
  }
}

function causeOf({ kind, code, isOfTls }: DialFailure): ProbeFailure["cause"] {
  // A proxy without a member behind it closes the connection before the handshake is over.
  if (isOfTls) return kind === "unreached" && code === "closed" ? "connection" : "certificate";
  if (code === "secret" || code === "certificate") return code;
  return kind === "refused" || kind === "distrusted" ? "refused" : "connection";
}

function otherThan(member: Member, clusterId: string, found: Handshake, url: string): ProbeFailure | null {
  if (found.clusterId !== null && found.clusterId !== clusterId)
    return { cause: "cluster", detail: `${member.id} at ${url} belongs to the cluster ${found.clusterId}` };
  if (found.incarnation === member.incarnation) return null;
  const detail = `${member.id} at ${url} runs with another data folder`;
  // In this cluster, it has been replaced, and this member has not learned of that yet.
  return { cause: found.clusterId === null ? "wiped" : "refused", detail };
}

function faultOf(pem: string | null): string | null {
  if (pem === null) return null;
  const { validFromDate, validToDate, keyUsage } = new X509Certificate(pem);
  if (validToDate.getTime() < Date.now()) return "it has expired";
  if (validFromDate.getTime() > Date.now()) return "it is not valid yet";
  const usages = keyUsage as readonly string[] | undefined;
  const lacking = [
    ...(usages?.includes(forClients) === false ? ["clientAuth"] : []),
    ...(usages?.includes(forServers) === true ? [] : ["serverAuth"]),
  ];
  return lacking.length === 0 ? null : `its extended key usage lacks ${lacking.join(" and ")}`;
}
