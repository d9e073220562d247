/**
 * A registry for tests: any number of members on 127.0.0.1 that respond over HTTP, with one state behind them.
 * A test registers and removes instances, kills members, and tells them to misbehave.
 *
 * It has no consensus, no leases that run out, no splits and no history. `startMember` starts a real member.
 */

import "./lib/needed-node.ts";
import {
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from "node:http";
import type { AddressInfo } from "node:net";
import { MemoryRegistry, problem } from "./memory-registry.ts";
import type { MemberRequest } from "./cluster/transport.ts";
import { requestFault } from "./test-validation.ts";

export { startMember, type TestMember, type TestMemberOptions } from "./test-member.ts";

/** A request that a member has received. */
export interface Received {
  readonly member: string;
  readonly method: string;
  /** Decoded, without the query. */
  readonly path: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingHttpHeaders;
  readonly body: unknown;
}

/**
 * How a member misbehaves: it gives this response; `hang` never responds; `break` cuts the connection before anything is
 * done; `breakAfter` handles the request, and then cuts the connection.
 */
export type Misbehaviour =
  | "hang"
  | "break"
  | "breakAfter"
  | { readonly status: number; readonly body: unknown; readonly headers?: Readonly<Record<string, string>> };

export class TestRegistry extends MemoryRegistry {
  /** Every request so far, in order. */
  readonly received: Received[] = [];
  /** Asked before each request is handled. */
  misbehave: (request: Received) => Misbehaviour | undefined = () => undefined;
  readonly #ports = new Map<string, number>();
  readonly #servers = new Map<string, Server>();
  readonly #watches = new Map<ServerResponse, string>();

  /** Its members are `n1`, `n2` and so on. @param port That of n1. Default: any. */
  static async start(members = 1, port = 0): Promise<TestRegistry> {
    const registry = new TestRegistry();
    registry.#ports.set("n1", port);
    for (let i = 1; i <= members; i += 1) await registry.revive(`n${i}`);
    return registry;
  }

  /** The value for the option `servers` of a `Registry`. */
  get urls(): readonly string[] {
    return [...this.#ports.values()].map((port) => `http://127.0.0.1:${port}`);
  }

  /** The member of each open watch. */
  get openWatches(): readonly string[] {
    return [...this.#watches.values()];
  }

  /** Requests of a method, and of a path that contains the text. */
  requests(method: string, text = ""): readonly Received[] {
    return this.received.filter((one) => one.method === method && one.path.includes(text));
  }

  /** Sends a line to every open watch. */
  broadcast(line: object): void {
    for (const response of this.#watches.keys()) response.write(`${JSON.stringify(line)}\n`);
  }

  /** Like `kill -9`: the port is closed and every connection is cut. */
  async kill(member: string): Promise<void> {
    const server = this.#servers.get(member);
    if (server === undefined) return;
    this.#servers.delete(member);
    const closed = new Promise((resolve) => server.close(resolve));
    server.closeAllConnections();
    await closed;
  }

  /** Starts a member at the port that it had. */
  async revive(member: string): Promise<void> {
    const server = createServer((request, response) => {
      this.#handle(member, request, response).catch(() => response.destroy());
    });
    await new Promise<void>((resolve) => server.listen(this.#ports.get(member) ?? 0, "127.0.0.1", resolve));
    this.#ports.set(member, (server.address() as AddressInfo).port);
    this.#servers.set(member, server);
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#servers.keys()].map((member) => this.kill(member)));
  }

  async #handle(member: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const chunks: Buffer[] = [];
    for await (const chunk of request as AsyncIterable<Buffer>) chunks.push(chunk);
    const text = Buffer.concat(chunks).toString();
    const url = new URL(request.url ?? "/", "http://member");
    const received: Received = {
      member,
      method: request.method ?? "",
      path: decodeURIComponent(url.pathname),
      query: url.searchParams,
      headers: request.headers,
      body: text === "" ? undefined : JSON.parse(text),
    };
    this.received.push(received);
    const wish = this.misbehave(received);
    if (wish === "hang") return;
    if (wish === "break") return void response.destroy();
    if (typeof wish === "object") {
      response.writeHead(wish.status, { ...wish.headers });
      response.end(typeof wish.body === "string" ? wish.body : JSON.stringify(wish.body));
      return;
    }
    const fault = requestFault(received.method, url.pathname, received.body);
    if (fault !== null)
      return void response.writeHead(400).end(JSON.stringify(problem(400, "invalid_argument", fault).body));
    const gone = new AbortController();
    // A member that is killed does not notify the others that its clients are gone.
    response.once("close", () => this.#servers.has(member) && gone.abort());
    const exchange: MemberRequest = {
      server: member,
      method: received.method as MemberRequest["method"],
      path: request.url ?? "/",
      headers: request.headers as Readonly<Record<string, string>>,
      ...(text === "" ? {} : { body: text }),
      timeoutMs: Number.POSITIVE_INFINITY,
      signal: gone.signal,
    };
    if (received.path === "/v1/watch" || received.path === "/v1/presence") {
      const stream = await this.stream(exchange);
      response.writeHead(200, stream.headers);
      if (received.path === "/v1/watch") {
        this.#watches.set(response, member);
        response.once("close", () => this.#watches.delete(response));
      }
      response.once("close", () => stream.body.destroy());
      stream.body.on("error", () => {}).pipe(response);
      return;
    }
    const reply = await this.request(exchange);
    if (wish === "breakAfter") response.destroy();
    else response.writeHead(reply.status, reply.headers).end(reply.body);
  }
}
