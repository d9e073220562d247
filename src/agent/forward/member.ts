/** The connections to one member, and what is known of its health. */

import http, { type IncomingHttpHeaders } from "node:http";
import type { Agent as TlsAgent } from "node:https";
import { connectionFailure } from "../../base/lib/connection-failure.ts";
import { readBody } from "../../base/net/read-body.ts";
import type { MemberRequest, MemberResponse } from "./contract.ts";

/** From worst to best. `unknown`: a probe is overdue. `stale`: it responds, but has no leader or is behind. */
export const healths = { down: 0, unknown: 1, stale: 2, up: 3 } as const;
type Health = (typeof healths)[keyof typeof healths];

export const lateMs = 700;
const silentMs = 4_000;
const staleMsMax = 3_000;
/** Below the 60 s of many proxies and the 65 s of a member, so that no write meets a connection that is closing. */
const idleMs = 30_000;
/** For all responses that are arriving. They are read whole, so that one that breaks off can be asked for again. */
const arrivingBytesMax = 256 * 1024 * 1024;

/** It needs no token, and the member responds from its own memory. */
const probeRequest = { method: "GET", path: "/v1/catalog/datacenters?stale", token: "" };

export type Outcome = MemberResponse | { readonly failure: string; readonly wasSent: boolean };

export interface Attempt extends MemberRequest {
  readonly timeoutMs: number;
}

export class Member {
  readonly url: URL;
  health: Health = healths.unknown;
  /** Why it is not up. */
  reason = "no response yet";
  readonly #pool: http.Agent;
  readonly #onHealth: (member: Member) => void;
  /** How to end each open attempt, and whether another member may get it then. */
  readonly #attempts = new Map<(failure: string) => void, boolean>();
  #probing: Promise<void> | null = null;
  #probedAtMs = Number.NEGATIVE_INFINITY;
  #arrivingBytes = 0;

  /** `onHealth` is called with the result of every probe. */
  constructor(url: string, onHealth: (member: Member) => void) {
    this.url = new URL(url);
    this.#onHealth = onHealth;
    // TLS takes 3 MiB, so it is loaded only for https.
    const { Agent } = this.url.protocol === "https:" ? process.getBuiltinModule("node:https") : http;
    this.#pool = new Agent({ keepAlive: true, timeout: idleMs, maxFreeSockets: 16 });
  }

  /** New connections accept only certificates from this CA, in PEM. */
  trust(ca: string): void {
    const secureContext = process.getBuiltinModule("node:tls").createSecureContext({ ca });
    // Node merges these into the options of each connection.
    Object.assign((this.#pool as TlsAgent).options, { secureContext });
  }

  /** Finds out its health, unless that is known from within `ageMsMax`. */
  probe(ageMsMax: number): Promise<void> {
    if (performance.now() - this.#probedAtMs >= ageMsMax) this.#probing ??= this.#probe();
    return this.#probing ?? Promise.resolve();
  }

  async #probe(): Promise<void> {
    const late = setTimeout(() => {
      if (this.health !== healths.down) this.#report(healths.unknown, "it responds slowly or not at all");
    }, lateMs);
    const outcome = await this.attempt({ ...probeRequest, timeoutMs: silentMs });
    clearTimeout(late);
    this.#probing = null;
    this.#probedAtMs = performance.now();
    if ("failure" in outcome) {
      this.#report(healths.down, outcome.failure);
      // A member that refuses connections may be stopping, and still completes its writes.
      if (outcome.failure === timedOut) for (const end of this.#attempts.keys()) end(timedOut);
      return;
    }
    const { status, headers } = outcome;
    if (status >= 500 || isStale(headers)) this.#report(healths.stale, "it has no leader, or is behind");
    else if (status === 200 || status === 429) this.#report(healths.up, "");
    else this.#report(healths.down, `status ${status}. Check the port of --consul-listen, and http or https`);
  }

  #report(health: Health, reason: string): void {
    this.health = health;
    this.reason = reason;
    this.#onHealth(this);
  }

  /** Sends the request once. */
  attempt({ method, path, token, headers, body, signal, ...rules }: Attempt): Promise<Outcome> {
    const { promise, resolve } = Promise.withResolvers<Outcome>();
    const request = http.request(this.url, {
      agent: this.#pool,
      method,
      path,
      signal,
      headers: {
        "user-agent": "rollcall-agent",
        ...headers,
        ...(token !== "" && { "x-consul-token": token }),
        // Node frames the body of a DELETE only with this.
        ...(body !== undefined && { "content-length": Buffer.byteLength(body) }),
      },
    });
    let wasSent = false;
    let bytes = 0;
    const settle = (outcome: Outcome): void => {
      if (!this.#attempts.delete(fail)) return;
      clearTimeout(timeout);
      this.#arrivingBytes -= bytes;
      if ("failure" in outcome) request.destroy();
      resolve(outcome);
    };
    const fail = (failure: string): void => settle({ failure, wasSent });
    const timeout = setTimeout(fail, rules.timeoutMs, timedOut);
    this.#attempts.set(fail, rules.isRepeatable === true);

    request.on("error", (error) => fail(connectionFailure(error)));
    request.on("socket", (socket) => {
      if (!socket.connecting && !socket.destroyed) wasSent = true;
      else socket.once(this.url.protocol === "https:" ? "secureConnect" : "connect", () => (wasSent = true));
    });
    request.on("response", (stream) => {
      const head = { status: stream.statusCode!, headers: stream.headers };
      // A member that was frozen says this of the requests that it has not read.
      if (head.status === 408)
        return settle({ failure: "the request did not arrive in time", wasSent: false });
      // A write needs a leader. So the agent's heartbeats save the members nearly all probes.
      if (method === "PUT" && head.status === 200 && this.health === healths.up)
        this.#probedAtMs = performance.now();
      readBody(
        stream,
        { bytesMax: Number.POSITIVE_INFINITY, timeoutMs: null },
        (failure, whole) =>
          failure === null ? settle({ ...head, body: whole }) : fail("its response broke off"),
        (arrived) => {
          if (!this.#attempts.has(fail)) return;
          bytes += arrived;
          this.#arrivingBytes += arrived;
          if (this.#arrivingBytes > arrivingBytesMax) fail("its responses are too large for the agent");
        },
      );
    });
    request.end(body);
    return promise;
  }

  /** Ends the open attempts that another member may get. */
  recall(): void {
    for (const [end, isRepeatable] of this.#attempts) if (isRepeatable) end(this.reason);
  }

  close(): void {
    this.#pool.destroy();
  }
}

const timedOut = "no response in time";

/** Whether a response says that its member has no leader, or is behind. */
export function isStale(headers: IncomingHttpHeaders): boolean {
  return headers["x-consul-knownleader"] === "false" || Number(headers["x-consul-lastcontact"]) > staleMsMax;
}
