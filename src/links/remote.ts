/** Requests to another registry over HTTP: its hosts in turn, TLS, deadlines, and responses that are checked. */

import type { IncomingHttpHeaders } from "node:http";
import type { z } from "zod";
import { clock } from "../client/lib/clock.ts";
import {
  HttpTransport,
  readResponse,
  TransportError,
  type MemberRequest,
  type MemberResponse,
  type TlsOptions,
} from "../client/cluster/transport.ts";
import { linesOf } from "../client/discovery/watch.ts";
import { httpUrls, type Address, type Kind } from "./address.ts";
import type { Refusal } from "./side.ts";

/** Where a registry is, and how to authenticate there. */
export interface Remote {
  readonly address: Address;
  readonly tls: TlsOptions;
  readonly user: string;
  /** The token or password; null for none. Ask each time, because it may be rotated. */
  readonly secret: () => Promise<string | null>;
  readonly end?: End;
}

/** What a process knows of one end of its link. See `ends.ts`. */
export interface End {
  readonly isGateway: boolean;
  /** New connections begin at this host, so that they do not repeat the failures of earlier ones. */
  hostIndex: number;
  /** `cluster`: the id that the host has named; null if it is no Rollcall. Throws a LinkError if the host is wrong. */
  check(host: string, cluster: string | null, signal: AbortSignal): Promise<void>;
}

/** The response exceeds what a link holds in memory. */
export class TooLarge extends Error {}

export interface Request {
  readonly method?: MemberRequest["method"];
  /** With its query. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Sent as JSON, unless it is a form or a Buffer. */
  readonly body?: object;
  /** How long the registry may wait before it responds. */
  readonly waitMs?: number;
  readonly signal: AbortSignal;
}

export type Authorization = (signal: AbortSignal) => Promise<Readonly<Record<string, string>>>;

const timeoutMs = 10_000;
/** A working Nacos says this with status 500, to every test of the link's rights. */
const missingParameter = /Required request parameter|Param \S+ is required/;

/** Cheap, and open without credentials. Only the headers of the response matter. */
const probePaths: Partial<Record<Kind, string>> = {
  consul: "/v1/status/leader",
  etcd: "/version",
  eureka: "/eureka/apps/ROLLCALL",
  nacos: "/nacos/v1/console/health/liveness",
  rollcall: "/livez",
};

export class RemoteHttp {
  readonly #urls: readonly string[];
  readonly #transport: HttpTransport;
  readonly #authorization: Authorization;
  readonly #end: End | undefined;
  readonly #probePath: string | undefined;
  readonly #refusesWith500: boolean;
  #current: number;
  /** Whether the host must say who it is before it gets a write, or this cluster's token. */
  #isDoubted: boolean;

  constructor({ address, tls, end }: Remote, authorization: Authorization = async () => ({})) {
    this.#urls = httpUrls(address);
    this.#end = end;
    this.#refusesWith500 = address.kind !== "etcd";
    this.#probePath = end && probePaths[address.kind];
    this.#current = (end?.hostIndex ?? 0) % this.#urls.length;
    // A side reads before it writes, so the first response of the other registry comes in time.
    this.#isDoubted = end?.isGateway === true;
    this.#transport = new HttpTransport({ tls, clientName: "link", keepsProcessAlive: true });
    this.#authorization = authorization;
  }

  /** Resolves with any status. After a failure, the next request goes to the next host. */
  async ask(request: Request): Promise<MemberResponse> {
    return this.#send(await this.#exchange(request), request.signal);
  }

  /** Rejects with a LinkError if the present host is wrong for its end. */
  async checkHost(signal: AbortSignal): Promise<void> {
    const [server, path] = [this.#urls[this.#current]!, this.#probePath];
    if (path !== undefined)
      await this.#send(
        { method: "GET", server, path, headers: {}, timeoutMs, signal: AbortSignal.any([signal]) },
        signal,
      );
    if (server === this.#urls[this.#current]) this.#isDoubted = false;
  }

  /** Rejects unless the response is a success of this shape. */
  async read<Schema extends z.ZodType>(
    request: Request,
    schema: Schema,
  ): Promise<{ readonly body: z.output<Schema>; readonly headers: IncomingHttpHeaders }> {
    const response = await this.ask(request);
    return { body: bodyOf(request, response, schema), headers: response.headers };
  }

  /** Resolves with the registry's reason if it refuses this one write. Rejects if it would fail any write. */
  async write(request: Request): Promise<Refusal> {
    return refusalOf(request, await this.ask(request));
  }

  /** The JSON lines of a response that stays open. `idleMs`: it fails after this long without a byte. */
  async *lines<Schema extends z.ZodType>(
    request: Request,
    schema: Schema,
    idleMs: number,
  ): AsyncGenerator<z.output<Schema>> {
    const exchange = await this.#exchange(request);
    const response = await this.#transport.stream(exchange).catch((error) => this.#failed(exchange, error));
    let cancel = (): void => {};
    const heard = (): void => {
      cancel();
      cancel = clock.after(idleMs, () => response.body.destroy(new Error(`silent for ${idleMs / 1_000} s`)));
    };
    try {
      heard();
      await this.#checkSender(exchange, response, request.signal);
      if (response.status !== 200) throw unexpected(request, await readResponse(response, exchange));
      for await (const line of linesOf(withLastNewline(response.body), heard))
        yield checked(request, line, schema);
    } catch (error) {
      const isCut = (error as { code?: string }).code === "ECONNRESET";
      this.#failed(exchange, isCut ? new Error(`${exchange.server}: closed by the other side`) : error);
    } finally {
      cancel();
      response.body.destroy();
    }
  }

  close(): void {
    this.#transport.close();
  }

  async #send(exchange: MemberRequest, signal: AbortSignal): Promise<MemberResponse> {
    try {
      const response = await this.#transport.request(exchange);
      await this.#checkSender(exchange, response, signal);
      // A host that refuses one value works, and the next host may not.
      const mayBeRefusal = this.#refusesWith500 && response.status === 500 && exchange.method !== "GET";
      if (mayBeRefusal && !passingFailure.test(response.body)) return response;
      if (response.status >= 500 && !missingParameter.test(response.body)) this.#leave(exchange);
      return response;
    } catch (error) {
      return this.#failed(exchange, error);
    }
  }

  async #checkSender(
    { server }: MemberRequest,
    { status, headers }: Pick<MemberResponse, "status" | "headers">,
    signal: AbortSignal,
  ): Promise<void> {
    const cluster = headers["rollcall-cluster"]?.toString() ?? null;
    // A member that is starting has no id yet, and a failure may come from a proxy.
    if (cluster === "" || (cluster === null && status >= 300 && status !== 404)) return;
    await this.#end?.check(server.replace(/^\w+:\/\//, ""), cluster, signal);
  }

  async #exchange({
    method = "GET",
    path,
    headers,
    body,
    waitMs = 0,
    signal,
  }: Request): Promise<MemberRequest> {
    const credentials = await this.#authorization(signal);
    for (let left = this.#urls.length; this.#isDoubted && left > 0; left -= 1) await this.checkHost(signal);
    const isForm = body instanceof URLSearchParams;
    return {
      method,
      path,
      headers: {
        accept: "application/json",
        ...(isForm && { "content-type": "application/x-www-form-urlencoded;charset=UTF-8" }),
        ...credentials,
        ...headers,
      },
      server: this.#urls[this.#current]!,
      body: Buffer.isBuffer(body) ? body : isForm ? body.toString() : body && JSON.stringify(body),
      timeoutMs: timeoutMs + waitMs,
      // A signal of its own: Node warns about more than ten listeners on one.
      signal: AbortSignal.any([signal]),
    };
  }

  #failed(exchange: MemberRequest, error: unknown): never {
    if (error instanceof TransportError && error.kind === "too_large")
      throw new TooLarge(`${exchange.server}: ${error.reason}`);
    if (exchange.signal?.aborted !== true) {
      this.#isDoubted = true;
      this.#leave(exchange);
    }
    throw error instanceof TransportError ? new Error(`${exchange.server}: ${error.reason}`) : error;
  }

  #leave({ server }: MemberRequest): void {
    if (this.#urls.length === 1 || this.#urls[this.#current] !== server) return;
    this.#current = (this.#current + 1) % this.#urls.length;
    this.#isDoubted = true;
    if (this.#end !== undefined) this.#end.hostIndex = this.#current;
  }
}

/** etcd's gateway ends a watch with an error that has no newline after it. */
async function* withLastNewline(body: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  yield* body;
  yield Buffer.from("\n");
}

export function isSuccess({ status }: MemberResponse): boolean {
  return status >= 200 && status < 300;
}

export function bodyOf<Schema extends z.ZodType>(
  request: Request,
  response: MemberResponse,
  schema: Schema,
): z.output<Schema> {
  if (!isSuccess(response)) throw unexpected(request, response);
  return checked(request, response.body, schema);
}

/** Of Consul, of Nacos' embedded database under parallel writes, and of a Nacos that forwards to a failed server. */
const passingFailure =
  /no cluster leader|no known consul servers|no path to datacenter|rpc error getting client|lock could not be obtained|(?:Connect|ConnectTimeout|SocketTimeout)Exception/i;

/** Consul and Nacos refuse invalid values with 500. */
export function refusalOf(request: Request, response: MemberResponse): Refusal {
  if (isSuccess(response)) return null;
  const isGeneral =
    [401, 408, 429].includes(response.status) || response.status > 500 || passingFailure.test(response.body);
  if (isGeneral) throw unexpected(request, response);
  return `refused with status ${response.status}: ${excerpt(response.body)}`;
}

export function unexpected(request: Request, { status, body }: MemberResponse): Error {
  return new Error(`${nameOf(request)} got status ${status}${body === "" ? "" : `: ${excerpt(body)}`}`);
}

function checked<Schema extends z.ZodType>(request: Request, text: string, schema: Schema): z.output<Schema> {
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch {
    throw new Error(`the response to ${nameOf(request)} is not JSON`);
  }
  const { success, data, error } = schema.safeParse(json);
  if (success) return data;
  const [issue] = error.issues;
  throw new Error(
    `the response to ${nameOf(request)} is unexpected at /${issue?.path.join("/")}: ${issue?.message}`,
  );
}

function nameOf({ method = "GET", path }: Request): string {
  return `${method} ${path.split("?", 1)[0]}`;
}

function excerpt(text: string): string {
  return text.slice(0, 300).replaceAll(/\s+/g, " ").trim();
}
