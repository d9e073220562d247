/**
 * Sends one HTTP request to another member, and checks the handshake of the response. It decides whether a failed
 * request may have had an effect. The caller reads the body of the response.
 */

import { ADDRCONFIG, type LookupAddress } from "node:dns";
import { lookup as dnsLookup } from "node:dns/promises";
import { request as httpRequest, Agent, type ClientRequest, type IncomingMessage } from "node:http";
import { Agent as TlsAgent, request as httpsRequest, type AgentOptions } from "node:https";
import { isIP, type LookupFunction } from "node:net";
import { createSecureContext, type SecureContext } from "node:tls";
import {
  connectionFailure,
  isClosedByOtherSide,
  isPlainResponse,
} from "../../base/lib/connection-failure.ts";
import { withoutBrackets } from "../../base/lib/host-and-port.ts";
import type { TlsCredentials } from "../../base/lib/tls-credentials.ts";
import type { Authenticator } from "./authenticator.ts";
import { readBody } from "../../base/net/read-body.ts";
import {
  checkResponder,
  headerNames,
  readHandshake,
  type ExpectedMember,
  type Handshake,
  type PeerIdentity,
  whyTooOld,
} from "./handshake.ts";
import type { PlainFallback } from "./plain-fallback.ts";

/** The connections for one purpose. */
export class Pool {
  readonly plain: Agent;
  readonly tls: TlsAgent;

  constructor(options: AgentOptions = {}) {
    this.plain = new Agent(options);
    this.tls = new TlsAgent(options);
  }

  destroy(): void {
    this.plain.destroy();
    this.tls.destroy();
  }
}

/** Continues a sentence that an asker without TLS logs. */
export const needsCertificate =
  "this member has no certificate: give it --peer-tls-cert-file, or give the others --peer-tls-mode both";

/** The member to ask. */
export interface DialTarget extends ExpectedMember {
  /** Such as http://10.0.0.7:7501, or https:// with TLS. */
  readonly url: string;
}

export interface DialRequest {
  readonly target: DialTarget;
  readonly method: "GET" | "POST";
  /** With the query. */
  readonly path: string;
  readonly body: Uint8Array | null;
  readonly pool: Pool;
  /** Whether the responder must belong to this member's cluster. */
  readonly sameCluster: boolean;
  /** Until the head of the response has arrived, milliseconds. */
  readonly timeoutMs: number;
}

export interface DialFailure {
  /**
   * `unreached`: there was no connection, so the request had no effect. `refused`: it was not handled, so it
   * had no effect either. `notReady`: the same, but a later attempt may succeed. `broken`: it was sent, and
   * may have been handled. `distrusted`: another process than the expected member responded, and may have done
   * anything with it.
   */
  readonly kind: "unreached" | "refused" | "notReady" | "broken" | "distrusted";
  /** Such as "n2 at 127.0.0.1:7502 cannot be reached: connection refused". */
  readonly reason: string;
  /** Only if the other side closed the connection, the peer secrets differ, or this member needs a certificate. */
  readonly code?: "closed" | "secret" | "certificate" | undefined;
  /** The address that was dialled. */
  readonly url: string;
  /** The connection was not new, so the peer may just have closed it. A second attempt is worthwhile. */
  readonly reusedConnection: boolean;
  /** A new connection with TLS was accepted, and failed before any response. */
  readonly isOfTls: boolean;
  /** Only if the peer's release is too old for this one. */
  readonly tooOld?: Handshake;
}

/** One of the two is called, once, and never within `ask`. */
export interface DialCallbacks {
  /** The handshake has been checked. The caller must read or destroy the body. */
  onResponse(response: IncomingMessage, responder: Handshake): void;
  onFailure(failure: DialFailure): void;
}

export interface PendingDial {
  /** Fails the request with this reason; after `onResponse`, cuts off the body. */
  cancel(reason: string): void;
}

const refusalBytesMax = 4096;
const refusalTimeoutMs = 1000;
/** A reason that another process gives is cut to this length. */
const reasonCharactersMax = 400;

export class Dialer {
  readonly #self: () => PeerIdentity;
  readonly #authenticator: Authenticator;
  readonly #resolver: Resolver;
  readonly #fallback: PlainFallback | null;
  #tls: ClientTls | null;

  /**
   * `tls`: null for plain HTTP. Without `fallback`, a member with TLS never sends anything without it, not even to an
   * http:// URL: the membership has that until the peer has announced its new one.
   */
  constructor(
    self: () => PeerIdentity,
    authenticator: Authenticator,
    resolver: Resolver,
    tls: TlsCredentials | null = null,
    fallback: PlainFallback | null = null,
  ) {
    this.#fallback = fallback;
    this.#self = self;
    this.#authenticator = authenticator;
    this.#resolver = resolver;
    this.#tls = tls && clientTls(tls);
  }

  /** New connections use these. */
  setTls(tls: TlsCredentials): void {
    this.#tls = clientTls(tls);
  }

  /** This member's own, as PEM; null without TLS. */
  get certificate(): string | null {
    return this.#tls?.cert ?? null;
  }

  ask(question: DialRequest, callbacks: DialCallbacks): PendingDial {
    const { target } = question;
    const address = parseAddress(target.url);
    if (address === null)
      return notDialled(
        target,
        `its address ${JSON.stringify(target.url)} is not of the form ${this.#tls === null ? "http" : "https"}://HOST:PORT`,
        callbacks,
      );
    if (this.#tls === null && address.isTlsOnly)
      return notDialled(
        target,
        `its address is ${target.url}, and ${needsCertificate}`,
        callbacks,
        "certificate",
      );
    if (this.#fallback === null) return this.#send(question, address, this.#tls, callbacks);
    return this.#askWithFallback(this.#fallback, question, address, callbacks);
  }

  /** Tries TLS again with a peer that is dialled without, if that is due. `question` must have no effect. */
  probeTls(question: DialRequest): void {
    const fallback = this.#fallback;
    const address = parseAddress(question.target.url);
    if (address === null || fallback?.takeProbe(address.text) !== true) return;
    this.#send(question, address, this.#tls, {
      onResponse: (response) => {
        response.resume();
        fallback.tlsWorked(question.target.id, address.text);
      },
      onFailure: () => {},
    });
  }

  /** Whether a peer that is connected is dialled with TLS. */
  usesTls({ url }: DialTarget): boolean {
    return this.#fallback?.isTls(parseAddress(url)?.text ?? "") ?? this.#tls !== null;
  }

  #askWithFallback(
    fallback: PlainFallback,
    question: DialRequest,
    address: Address,
    callbacks: DialCallbacks,
  ): PendingDial {
    const attempt = (tls: ClientTls | null): PendingDial =>
      this.#send(question, address, tls, {
        onResponse: (response, responder) => {
          if (tls === null) fallback.plainWorked(responder.id, address.text);
          else fallback.tlsWorked(responder.id, address.text);
          callbacks.onResponse(response, responder);
        },
        onFailure: (failure) => {
          const fallsBack = failure.isOfTls && !address.isTlsOnly;
          if (fallsBack) fallback.tlsFailed(address.text, failure.reason);
          else fallback.forget(address.text);
          // A request that may have had an effect is never repeated.
          if (fallsBack && failure.kind === "unreached") dialled = attempt(null);
          else callbacks.onFailure(failure);
        },
      });
    let dialled = attempt(fallback.isPlain(address.text) && !address.isTlsOnly ? null : this.#tls);
    return { cancel: (reason) => dialled.cancel(reason) };
  }

  #send(
    question: DialRequest,
    address: Address,
    tls: ClientTls | null,
    callbacks: DialCallbacks,
  ): PendingDial {
    const { target, method, path, body } = question;
    const handshake: Handshake = { ...this.#self(), toId: target.id, toIncarnation: target.incarnation };
    const headers: Record<string, string> = this.#authenticator.requestHeaders(handshake, method, path);
    const options = {
      host: address.hostname,
      port: address.port,
      method,
      path,
      agent: tls === null ? question.pool.plain : question.pool.tls,
      lookup: this.#resolver.lookup,
      headers: {
        ...headers,
        ...(body === null
          ? {}
          : { "content-type": "application/octet-stream", "content-length": body.byteLength }),
      },
    };
    const request = tls === null ? httpRequest(options) : httpsRequest({ ...options, ...tls });
    const nonce = headers[headerNames.nonce] ?? "";
    const dialled = this.#listen(request, { question, address, nonce, isTls: tls !== null }, callbacks);
    request.end(body ?? undefined);
    return dialled;
  }

  #listen(
    request: ClientRequest,
    asked: {
      readonly question: DialRequest;
      readonly address: Address;
      readonly nonce: string;
      readonly isTls: boolean;
    },
    callbacks: DialCallbacks,
  ): PendingDial {
    const { question, address, nonce, isTls } = asked;
    const name = `${question.target.id} at ${address.text}`;
    let connected = false;
    let isInTlsSetup = false;
    let cancelled: string | null = null;
    let decided = false;

    const fail = (
      kind: DialFailure["kind"],
      reason: string,
      facts: Pick<DialFailure, "code" | "tooOld"> = {},
    ): void => {
      if (decided) return;
      decided = true;
      clearTimeout(timer);
      // Whatever the failure: another program may have taken over the address.
      this.#resolver.refresh(address.hostname);
      callbacks.onFailure({
        kind,
        reason,
        url: question.target.url,
        reusedConnection: request.reusedSocket,
        isOfTls: isInTlsSetup && cancelled === null,
        ...facts,
      });
    };
    const cancel = (reason: string): void => {
      cancelled ??= reason;
      request.destroy();
    };
    const { timeoutMs } = question;
    const timer = setTimeout(() => cancel(`no answer within ${Math.round(timeoutMs)} ms`), timeoutMs);

    request.on("socket", (socket) => {
      // A socket that is not connecting is a reused one.
      connected = !socket.connecting;
      // With TLS nothing is sent before the handshake.
      const ready = isTls ? "secureConnect" : "connect";
      if (socket.connecting) socket.once(ready, () => (connected = true));
      // With TLS 1.3, the peer refuses this member's certificate only after `secureConnect`.
      if (socket.connecting && isTls) socket.once("connect", () => (isInTlsSetup = true));
    });
    request.on("error", (error: NodeJS.ErrnoException) => {
      const why = cancelled ?? this.#inWords(error);
      if (connected) fail("broken", `the connection to ${name} broke: ${why}`);
      else
        fail(
          "unreached",
          `${name} cannot be reached: ${why}`,
          isClosedByOtherSide(error) ? { code: "closed" } : {},
        );
    });
    request.on("response", (response) => {
      clearTimeout(timer);
      isInTlsSetup = false;
      // Without a listener, a broken body would be an uncaught error.
      response.on("error", () => {});
      if (decided || cancelled !== null) return response.destroy();
      const responder = this.#provenResponder(response, nonce);
      if (typeof responder !== "string" && whyTooOld(responder) !== null) {
        response.destroy();
        return fail("refused", `${name} ${whyTooOld(responder)}`, { tooOld: responder });
      }
      const ok = response.statusCode === 200 || response.statusCode === 204;
      if (!ok) return this.#readRefusal(response, name, fail);
      const expected = { ...question.target, sameCluster: question.sameCluster };
      const checked =
        typeof responder === "string"
          ? responder
          : (checkResponder(responder, this.#self(), expected) ?? responder);
      if (typeof checked === "string") {
        response.destroy();
        const lacksProof = typeof responder === "string" && readHandshake(response.headers) !== null;
        return fail(
          "distrusted",
          `${name} is not the expected member: ${checked}`,
          lacksProof ? { code: "secret" } : {},
        );
      }
      decided = true;
      callbacks.onResponse(response, checked);
    });
    request.on("close", () =>
      fail("broken", `the connection to ${name} broke: ${cancelled ?? "it was closed"}`),
    );
    return { cancel };
  }

  #inWords(error: unknown): string {
    if (!isPlainResponse(error)) return connectionFailure(error);
    const remedy =
      this.#fallback === null
        ? ", and this member uses only TLS: give this member --peer-tls-mode both until all members have certificates"
        : "";
    return `it answers without TLS${remedy}`;
  }

  /** The handshake of the responder, or what is wrong with it. */
  #provenResponder(response: IncomingMessage, nonce: string): Handshake | string {
    const responder = readHandshake(response.headers);
    if (responder === null) return "the process that answered there is not a member";
    if (!this.#authenticator.acceptsResponse(response.headers, responder, nonce)) {
      return "it did not prove that it knows the peer secret: all members must have the same secret, or none";
    }
    return responder;
  }

  /**
   * With a 4xx, or a 503 with a reason, the request was not handled. After any other status it may have had
   * an effect.
   */
  #readRefusal(
    response: IncomingMessage,
    name: string,
    fail: (kind: DialFailure["kind"], reason: string, facts?: Pick<DialFailure, "code">) => void,
  ): void {
    const status = response.statusCode ?? 0;
    readBody(response, { bytesMax: refusalBytesMax, timeoutMs: refusalTimeoutMs }, (failure, body) => {
      if (failure !== null) response.destroy();
      const refusal = failure === null ? refusalIn(body) : null;
      const why = refusal?.detail ?? `status ${status}, without a reason`;
      if (status >= 400 && status < 500)
        fail("refused", `refused by ${name}: ${why}`, refusal === null ? {} : credentialIn(refusal));
      else if (status === 503 && refusal !== null) fail("notReady", `refused by ${name}: ${why}`);
      else fail("broken", `${name} answered with an error: ${why}`);
    });
  }
}

/** A pool tells its connections and sessions apart by the texts. The context saves parsing them for each connection. */
interface ClientTls {
  readonly cert: string;
  readonly key: string;
  readonly ca: string | undefined;
  readonly secureContext: SecureContext;
}

function clientTls({ cert, key, ca }: TlsCredentials): ClientTls {
  const texts = { cert, key, ca: ca ?? undefined };
  return { ...texts, secureContext: createSecureContext(texts) };
}

interface Address {
  readonly hostname: string;
  readonly port: number;
  /** Host and port, for sentences. */
  readonly text: string;
  /** Its URL begins with https://. */
  readonly isTlsOnly: boolean;
}

function parseAddress(url: string): Address | null {
  if (!URL.canParse(url)) return null;
  const { protocol, hostname, port, host } = new URL(url);
  const isTlsOnly = protocol === "https:";
  if ((!isTlsOnly && protocol !== "http:") || hostname === "") return null;
  return {
    hostname: withoutBrackets(hostname),
    port: port === "" ? (isTlsOnly ? 443 : 80) : Number(port),
    text: host,
    isTlsOnly,
  };
}

function notDialled(
  { id, url }: DialTarget,
  why: string,
  callbacks: DialCallbacks,
  code?: DialFailure["code"],
): PendingDial {
  const reason = `${id} cannot be reached: ${why}`;
  setImmediate(() =>
    callbacks.onFailure({ kind: "unreached", reason, code, url, reusedConnection: false, isOfTls: false }),
  );
  return { cancel: () => {} };
}

interface RefusalBody {
  readonly code: unknown;
  /** Made safe for a log line. */
  readonly detail: string;
}

/** Null if the body gives no reason. */
function refusalIn(body: Buffer): RefusalBody | null {
  try {
    const { code, detail } = JSON.parse(body.toString("utf8")) as Record<string, unknown>;
    if (typeof detail !== "string") return null;
    return { code, detail: detail.replace(/\p{Cc}/gu, " ").slice(0, reasonCharactersMax) };
  } catch {
    return null;
  }
}

/** The credential that a refusal asks for, if any. */
function credentialIn({ code, detail }: RefusalBody): Pick<DialFailure, "code"> {
  if (code === "tls_only") return { code: "certificate" };
  if (code !== "unauthenticated") return {};
  // A member of 1.4.0 has this code for both refusals.
  return { code: detail.startsWith("it accepts only TLS") ? "certificate" : "secret" };
}

type Addresses = readonly LookupAddress[];
type Find = (hostname: string) => Promise<Addresses>;

/** More than any cluster has. Beyond this number the oldest name is forgotten. */
const namesMax = 256;

/**
 * Remembers the addresses of host names, and keeps each until a lookup has found a new one. `dns.lookup` needs a DNS
 * server and shares its threads with the disk: while either hangs, a peer must still be reachable.
 */
export class Resolver {
  readonly #find: Find;
  readonly #known = new Map<string, Addresses>();
  /** One lookup for each name at a time, however many attempts fail meanwhile. */
  readonly #underWay = new Map<string, Promise<Addresses>>();

  constructor(find: Find = askSystem) {
    this.#find = find;
  }

  /** For the `lookup` option of Node's sockets. */
  readonly lookup: LookupFunction = (hostname, options, done) => {
    const deliver = (addresses: Addresses): void => {
      const first = addresses[0];
      if (options.all === true) done(null, [...addresses]);
      else done(null, first?.address ?? "", first?.family ?? 0);
    };
    const known = this.#known.get(hostname);
    // Sockets expect the addresses in a later turn.
    if (known !== undefined) return process.nextTick(deliver, known);
    this.#lookUp(hostname).then(deliver, (error: NodeJS.ErrnoException) => done(error, []));
  };

  /** After a failed request: the name may have another address by now. */
  refresh(hostname: string): void {
    if (this.#known.has(hostname)) this.#lookUp(hostname).catch(() => {});
  }

  /** Looks the name up again. Rejects if that fails, and keeps the old address then. */
  async renew(host: string): Promise<void> {
    if (isIP(host) === 0) await this.#lookUp(host);
  }

  #lookUp(hostname: string): Promise<Addresses> {
    const underWay =
      this.#underWay.get(hostname) ??
      this.#find(hostname)
        .then((addresses) => this.#remember(hostname, addresses))
        .finally(() => this.#underWay.delete(hostname));
    this.#underWay.set(hostname, underWay);
    return underWay;
  }

  #remember(hostname: string, addresses: Addresses): Addresses {
    if (addresses.length === 0) throw noAddress(hostname);
    this.#known.delete(hostname);
    const [oldest] = this.#known.keys();
    if (this.#known.size >= namesMax) this.#known.delete(oldest!);
    this.#known.set(hostname, addresses);
    return addresses;
  }
}

/** With the hints that Node's sockets give. */
function askSystem(hostname: string): Promise<Addresses> {
  return dnsLookup(hostname, { all: true, hints: process.platform === "win32" ? 0 : ADDRCONFIG });
}

function noAddress(hostname: string): NodeJS.ErrnoException {
  return Object.assign(new Error(`${hostname} has no address`), { code: "ENOTFOUND" });
}
