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
import { httpUrls, type Address } from "./address.ts";
import type { Refusal } from "./side.ts";

/** Where a registry is, and how to authenticate there. */
export interface Remote {
  readonly address: Address;
  readonly tls: TlsOptions;
  readonly user: string;
  /** The token or password; null for none. Ask each time, because it may be rotated. */
  readonly secret: () => Promise<string | null>;
}

export interface Request {
  readonly method?: MemberRequest["method"];
  /** With its query. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Sent as JSON, unless it is a form. */
  readonly body?: object;
  /** How long the registry may wait before it responds. */
  readonly waitMs?: number;
  readonly signal: AbortSignal;
}

export type Authorization = (signal: AbortSignal) => Promise<Readonly<Record<string, string>>>;

const timeoutMs = 10_000;

export class RemoteHttp {
  readonly #urls: readonly string[];
  readonly #transport: HttpTransport;
  readonly #authorization: Authorization;
  #current = 0;

  constructor({ address, tls }: Remote, authorization: Authorization = async () => ({})) {
    this.#urls = httpUrls(address);
    this.#transport = new HttpTransport({ tls, clientName: "link", keepsProcessAlive: true });
    this.#authorization = authorization;
  }

  /** Resolves with any status. After a failure, the next request goes to the next host. */
  async ask(request: Request): Promise<MemberResponse> {
    const exchange = await this.#exchange(request);
    const response = await this.#transport.request(exchange).catch((error) => this.#failed(exchange, error));
    if (response.status > 500) this.#leave(exchange);
    return response;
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
      if (response.status !== 200) throw unexpected(request, await readResponse(response, exchange));
      for await (const line of linesOf(response.body, heard)) yield checked(request, line, schema);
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

  async #exchange({
    method = "GET",
    path,
    headers,
    body,
    waitMs = 0,
    signal,
  }: Request): Promise<MemberRequest> {
    const isForm = body instanceof URLSearchParams;
    return {
      method,
      path,
      headers: {
        accept: "application/json",
        ...(isForm && { "content-type": "application/x-www-form-urlencoded;charset=UTF-8" }),
        ...(await this.#authorization(signal)),
        ...headers,
      },
      server: this.#urls[this.#current]!,
      body: isForm ? body.toString() : body && JSON.stringify(body),
      timeoutMs: timeoutMs + waitMs,
      // A signal of its own: Node warns about more than ten listeners on one.
      signal: AbortSignal.any([signal]),
    };
  }

  #failed(exchange: MemberRequest, error: unknown): never {
    if (exchange.signal?.aborted !== true) this.#leave(exchange);
    throw error instanceof TransportError ? new Error(`${exchange.server}: ${error.reason}`) : error;
  }

  #leave({ server }: MemberRequest): void {
    if (this.#urls[this.#current] === server) this.#current = (this.#current + 1) % this.#urls.length;
  }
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

/** Of Consul, and of Nacos' embedded database under parallel writes. */
const passingFailure = /no cluster leader|lock could not be obtained/i;

/** Consul and Nacos refuse invalid values with 500. */
export function refusalOf(request: Request, response: MemberResponse): Refusal {
  if (isSuccess(response)) return null;
  const isGeneral =
    [401, 429].includes(response.status) || response.status > 500 || passingFailure.test(response.body);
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
