/**
 * Serves a member for tests of the API, and sends requests to it. Every answer is checked against its schema
 * in /openapi.json, so a test fails if an answer is not as documented.
 */

import { request, type IncomingHttpHeaders, type IncomingMessage, type RequestOptions } from "node:http";
import { connect } from "node:net";
import { onTestFinished } from "vitest";
import { protocolTraits } from "../../../src/base/config/gateways.ts";
import { problem as problemSchema } from "../../../src/api/schemas.ts";
import { storeEndpoints, endpoints, nativeRoutes, pathsOf } from "../../../src/protocols/native/endpoints.ts";
import {
  createHttpServer,
  type HttpServer,
  type HttpServerOptions,
} from "../../../src/serving/listeners/http/http-server.ts";
import { openApiDocument } from "../../../src/protocols/native/docs/openapi.ts";
import { ownWorkInTurns } from "../../../src/serving/overload/long-work.ts";
import type { Route } from "../../../src/serving/listeners/http/endpoint.ts";
import { MemberCore, type CoreOptions } from "../../../src/serving/core.ts";
import { silentLogger } from "../../../src/base/observability/logger.ts";
import { Metrics } from "../../../src/serving/metrics/metrics.ts";
import { LocalMember } from "../../support/clusters/local-member.ts";
import { seededRandom } from "../../support/random.ts";

export interface Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
  /** The parsed body; undefined when it is not JSON. */
  // oxlint-disable-next-line typescript/no-explicit-any -- a test looks into it freely; its shape has been checked already
  readonly json: any;
}

export interface Ask {
  readonly body?: unknown;
  /** Sent as it is, instead of `body`. */
  readonly raw?: string | Uint8Array;
  readonly headers?: Record<string, string>;
}

export interface Served {
  readonly member: LocalMember;
  readonly core: MemberCore;
  readonly server: HttpServer;
  readonly port: number;
  readonly url: string;
  readonly ask: (method: string, target: string, options?: Ask) => Promise<Reply>;
  readonly get: (target: string, headers?: Record<string, string>) => Promise<Reply>;
  /** Registers an instance of service web, and gives the answer. */
  readonly register: (id: string, changes?: object, service?: string) => Promise<Reply>;
  /** Sends bytes and gives what comes back until the server closes. */
  readonly raw: (bytes: string) => Promise<string>;
}

/** `gateways`: endpoints beside those of the HTTP API. */
export type ServeOptions = Partial<CoreOptions & HttpServerOptions & { readonly gateways: readonly Route[] }>;

let clustersInTest = 0;

/** Each is a cluster of its own. The first of a test has the id `c-test`. */
export async function serve(options: ServeOptions = {}): Promise<Served> {
  const member = new LocalMember();
  clustersInTest += 1;
  if (clustersInTest > 1) member.clusterId += `-${clustersInTest}`;
  onTestFinished(() => void (clustersInTest = 0));
  const served = await serveNothing(options);
  served.core.setMember(member);
  return { ...served, member };
}

/** A server without a member. */
export async function serveNothing(options: ServeOptions = {}): Promise<Served> {
  const core = new MemberCore({
    logger: silentLogger,
    metrics: new Metrics({ member: "n1", version: "0.0.0-test" }),
    memberId: "n1",
    traits: protocolTraits,
    random: seededRandom(1),
    // The machine that runs the tests may be busy.
    thresholds: { busy: Number.POSITIVE_INFINITY },
    ...options,
  });
  const server = createHttpServer(core, {
    listen: { host: "127.0.0.1", port: 0 },
    routes: [...nativeRoutes, ...(options.gateways ?? [])],
    openapi: () => ownWorkInTurns(openApiDocument()),
    ...options,
    timeouts: { headersMs: 120_000, bodyMs: 120_000, ...options.timeouts },
  });
  const { port, url } = await server.start();
  onTestFinished(() => server.stop(0));
  const ask: Served["ask"] = (method, target, asked = {}) => send(port, method, target, asked);
  return {
    member: new LocalMember(),
    core,
    server,
    port,
    url,
    ask,
    get: (target, headers = {}) => ask("GET", target, { headers }),
    register: (id, changes = {}, service = "web") =>
      ask("PUT", `/v1/services/${service}/instances/${id}`, {
        body: { host: "10.0.0.1", port: 8080, ...changes },
      }),
    raw: (bytes) => sendRaw(port, bytes),
  };
}

async function send(
  port: number,
  method: string,
  target: string,
  { body, raw, headers = {} }: Ask,
): Promise<Reply> {
  const content = raw ?? (body === undefined ? undefined : JSON.stringify(body));
  const type = content === undefined ? {} : { "Content-Type": "application/json" };
  const isChunked = headers["Transfer-Encoding"] !== undefined;
  const length =
    content === undefined || isChunked ? {} : { "Content-Length": String(Buffer.byteLength(content)) };
  const response = await open(
    { port, method, path: target, headers: { ...length, ...type, ...headers } },
    content,
  );
  const reply = await readReply(response);
  checkShape(method, target, reply);
  return reply;
}

export function open(options: RequestOptions, content?: string | Uint8Array): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const outgoing = request({ host: "127.0.0.1", agent: false, ...options }, resolve);
    outgoing.once("error", reject);
    outgoing.end(content);
  });
}

async function readReply(response: IncomingMessage): Promise<Reply> {
  const chunks: Buffer[] = [];
  for await (const chunk of response) chunks.push(chunk as Buffer);
  const text = Buffer.concat(chunks).toString();
  const isJson = /json/.test(response.headers["content-type"] ?? "");
  return {
    status: response.statusCode ?? 0,
    headers: response.headers,
    text,
    json: isJson && text !== "" ? (JSON.parse(text) as unknown) : undefined,
  };
}

function checkShape(method: string, target: string, { status, headers, json, text }: Reply): void {
  if (text === "") return;
  if (headers["content-type"]?.startsWith("application/problem+json") === true) {
    problemSchema.parse(json);
    return;
  }
  const path = (target.split("?")[0] ?? "").replace(/(?<=.)\/$/, "");
  const endpoint = [...endpoints, ...storeEndpoints].find(
    (each) => each.method === method && pathsOf(each).some((template) => asPattern(template).test(path)),
  );
  const answer = endpoint?.responses.find((possible) => possible.status === status);
  if (answer === undefined)
    throw new Error(`${method} ${target} answered ${status}, which is not documented`);
  answer.schema?.parse(json);
}

function asPattern(template: string): RegExp {
  return new RegExp(`^${template.replaceAll(".", "\\.").replaceAll(/\{\w+\}/g, "[^/]+")}$`);
}

function sendRaw(port: number, bytes: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: "127.0.0.1", port });
    const chunks: Buffer[] = [];
    socket.on("data", (chunk: Buffer) => chunks.push(chunk));
    socket.once("error", reject);
    socket.once("close", () => resolve(Buffer.concat(chunks).toString()));
    socket.write(bytes);
  });
}

/** Calls `look` in each turn of the event loop until it returns something. */
export async function until<T>(
  look: () => T | null | undefined | false | "" | Promise<T | null | undefined | false | "">,
): Promise<T> {
  for (;;) {
    const found = await look();
    if (found !== null && found !== undefined && found !== false && found !== "") return found;
    await new Promise((resolve) => setImmediate(resolve));
  }
}
