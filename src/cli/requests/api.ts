/**
 * The HTTP API as the commands use it. It asks the cluster as the client library does, but the user waits: a member
 * that hangs does not delay a command, and one that gets no response says what is wrong.
 */

import { isCutOff, nobodyResponds, staleResponse } from "../../api/diagnosis/cluster.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { clock } from "../../client/lib/clock.ts";
import {
  ClusterClient,
  type Answer,
  type Call,
  type RetryPolicy,
} from "../../client/cluster/cluster-client.ts";
import { RegistryError } from "../../client/errors.ts";
import { Members } from "../../client/cluster/members.ts";
import type { StreamResponse } from "../../client/cluster/transport.ts";
import { CommandFailure, exitCodeOf, exitCodes } from "../exit-codes.ts";
import { reasonOf, type Connection } from "./http.ts";
import { note } from "../output/output.ts";
import { refusalInWords } from "./refusals.ts";

/**
 * After this time without a response the next member is asked too, milliseconds. A read takes a few, and a
 * write waits for two disks.
 */
const patienceMs = { read: 200, write: 1_000 };
/**
 * After this time without a response the command says what is wrong, milliseconds. Finding that out may take
 * as long again.
 */
const silenceMs = 500;

export class Api {
  readonly #connection: Connection;
  readonly #cluster: ClusterClient;
  /** A command that asks for several things says once what is wrong. */
  #isExplained = false;
  /** Why what was read last may be old; empty if it is fresh. */
  warning = "";
  /** False for a command that reports on the members: a member that is starting is a finding, and no reason to wait. */
  waitsForStart = true;

  constructor(connection: Connection) {
    const { servers, transport, timeoutMs } = connection;
    this.#connection = connection;
    this.#cluster = new ClusterClient({
      transport,
      // Begins with the first, and takes the next one in order.
      members: new Members(servers, clock, () => 0),
      clock,
      random: Math.random,
      timeoutMs,
      attemptTimeoutMs: timeoutMs,
    });
  }

  /** Reads. Warns if every response may be old. Like all methods here, rejects with a CommandFailure. */
  async get<T>(path: string): Promise<T> {
    const response = await this.#ask({ method: "GET", path }, (call, retries) =>
      this.#cluster.call<T>(call, { ...retries, patienceMs: this.#patience(patienceMs.read) }),
    );
    const { staleMs } = response.source;
    // A command that reads several lists says it once.
    const isNews = this.warning === "";
    this.warning = isCutOff(staleMs) ? `warning: ${staleResponse(response.server, staleMs)}` : "";
    if (isNews && this.warning !== "") note(this.warning);
    return response.body;
  }

  /**
   * Writes. All attempts have the same idempotency key, so the write takes effect once.
   * `waitMs`: how long the member may wait before it responds. This comes on top of the timeout.
   */
  async write<T>(
    method: "PUT" | "POST" | "PATCH" | "DELETE",
    path: string,
    body?: unknown,
    { waitMs = 0, headers }: Pick<Call, "waitMs" | "headers"> = {},
  ): Promise<T> {
    const write = { method, path, body, waitMs, headers, idempotencyKey: crypto.randomUUID() };
    const response = await this.#ask(write, (call, retries) =>
      this.#cluster.call<T>(call, { ...retries, patienceMs: this.#patience(patienceMs.write) }),
    );
    return response.body;
  }

  /**
   * For writes that take no idempotency key, such as changes of the cluster itself. Another member is asked only if
   * the change was certainly not made. So read something first: that finds a member that responds.
   */
  async writeOnce<T>(method: "PUT" | "POST" | "DELETE", path: string, body?: unknown): Promise<T> {
    const response = await this.#ask({ method, path, body }, (call, retries) =>
      this.#cluster.call<T>(call, { ...retries, isOnce: true }),
    );
    return response.body;
  }

  /** Like `writeOnce`, but it waits for the end of an election or an overload. */
  async postOncePatiently<T>(path: string, body: unknown): Promise<T> {
    const send = (call: Call, retries: RetryPolicy) =>
      this.#cluster.call<T>(call, { ...retries, isOnce: true });
    return (await this.#ask({ method: "POST", path, body }, send, true)).body;
  }

  /** Streams the body of a long response. The timeout is for its beginning only. */
  async download(
    path: string,
  ): Promise<{ readonly parts: AsyncIterable<Uint8Array>; readonly staleMs: number }> {
    const headers = { "accept-encoding": "gzip" };
    const { body, source } = await this.#ask({ method: "GET", path, headers }, (call, retries) =>
      this.#cluster.download(call, retries),
    );
    return { parts: await decompressed(body), staleMs: source.staleMs };
  }

  /** With a short timeout, the last member must still get its turn. */
  #patience(ms: number): number {
    return Math.min(ms, this.#connection.timeoutMs / this.#cluster.members.count);
  }

  /** Says what is wrong if it takes long. */
  async #ask<T>(
    call: Call,
    send: (call: Call, retries: RetryPolicy) => Promise<Answer<T>>,
    // An election or an overload ends soon. But what keeps the cluster from a change is for its operator to solve.
    isPatient = call.method === "GET" || call.idempotencyKey !== undefined,
  ): Promise<Answer<T>> {
    // A URL would resolve such a name, and the request would be about something else.
    if (/^[^?]*\/\.\.?(?:[/?]|$)/.test(call.path))
      throw new CommandFailure(exitCodes.invalid, 'A name cannot be "." or "..".');
    /** The last failure of each member. */
    const failures = new Map<string | null, RegistryError>();
    let sentAtMs = performance.now();
    const untilMs = sentAtMs + this.#connection.timeoutMs;
    const goesOn = (failure: RegistryError): boolean => {
      failures.set(failure.server, failure);
      const tookMs = performance.now() - sentAtMs;
      sentAtMs += tookMs;
      // The next member may need as long to refuse, and a timeout would make a known outcome unknown.
      if (!isPatient && failure.status !== null && sentAtMs + tookMs > untilMs) return false;
      if (failures.size < this.#cluster.members.count) return true;
      const passing = [...failures.values()].filter(
        ({ code }) => this.waitsForStart || code !== "unavailable",
      );
      return isPatient && passing.some(mayRespondSoon);
    };
    let isOver = false;
    const explain = async (): Promise<void> => {
      const { whyNoResponse } = await import("./survey.ts");
      const why = await whyNoResponse(this.#connection, silenceMs);
      if (isOver || this.#isExplained) return;
      this.#isExplained = true;
      note(why);
    };
    const timer = setTimeout(() => void explain(), silenceMs);
    try {
      return await send(call, { goesOn });
    } catch (error) {
      if (!(error instanceof RegistryError)) throw error;
      if (!error.retryable || !failures.has(error.server)) failures.set(error.server, error);
      throw failureOf(error, [...failures.values()]);
    } finally {
      isOver = true;
      clearTimeout(timer);
    }
  }
}

function mayRespondSoon({ status, outcome }: RegistryError): boolean {
  return status === null ? outcome === "unknown" : [408, 429, 503, 504].includes(status);
}

/** `failures`: what each member said last. */
export function failureOf(
  error: RegistryError,
  failures: readonly RegistryError[] = [error],
): CommandFailure {
  const { server, status, outcome, requestId } = error;
  if (outcome === "unknown") {
    const answers = failures.map((one) => `${one.server}: ${refusalInWords(one)}`);
    return new CommandFailure(
      exitCodes.unknown,
      `The change may have taken effect. ${answers.join("; ")}. Check before you repeat it.`,
    );
  }
  if (status === null) {
    const asked = failures.map((one) => ({ url: one.server ?? "", why: reasonOf({ reason: one.detail }) }));
    const { problem, advice } = nobodyResponds(asked);
    return new CommandFailure(exitCodes.unavailable, `${problem} ${advice}`);
  }
  // The command chooses every parameter, so an unknown one is newer than the member.
  const isUnknown = error.errors.some(({ detail }) => detail.startsWith("is not a known parameter"));
  // A script would take the status of "not found" to mean that there is no such data.
  if (error.subcode === "no_endpoint" || isUnknown)
    return new CommandFailure(
      exitCodes.failed,
      `${server} runs an older release, which does not know this request. To see which: ${rollcall} status`,
      error,
    );
  // A wrong request is refused by every member, so only other errors name the member.
  const whose = status >= 500 || requestId === null ? `${server}: ` : "";
  const where = status === 500 && requestId !== null ? ` (request id ${requestId})` : "";
  return new CommandFailure(exitCodeOf(status, outcome), `${whose}${refusalInWords(error)}${where}`, error);
}

async function decompressed({ headers, body }: StreamResponse): Promise<AsyncIterable<Uint8Array>> {
  if (headers["content-encoding"] !== "gzip") return body;
  // Few commands need these, and every command waits for what this module imports.
  const [{ pipeline }, { createGunzip }] = await Promise.all([import("node:stream"), import("node:zlib")]);
  // An error of the connection ends the reading of the body with that error.
  return pipeline(body, createGunzip(), () => {});
}
