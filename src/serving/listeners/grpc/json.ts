/**
 * Methods in JSON over HTTP/1.1, for clients without gRPC. Paths, fields and errors are those of the gRPC-Gateway,
 * which etcd has built in: https://grpc-ecosystem.github.io/grpc-gateway/
 */

import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http";
import { json, type HttpResponse } from "../http/response.ts";
import type { Route, HttpCall } from "../http/endpoint.ts";
import type { Exchange } from "../http/exchange.ts";
import { parseForeignJson } from "../../input/json.ts";
import { readText } from "../http/body.ts";
import { longJson } from "../http/long-response.ts";
import { errorOf, openCall, openStream, type IncomingCall } from "./calls.ts";
import { GrpcError } from "./errors.ts";
import { isEncoded, prefixBytes, type Frame } from "./framing.ts";
import { LongResponse, type GrpcCall, type Method } from "./method.ts";
import type { Message } from "./protobuf.ts";
import type { GrpcProtocol } from "./protocol.ts";

/** More than for gRPC, because JSON has bytes in base64. */
const bodyBytesMax = 3 * 1024 * 1024;

/** In the body of one streaming call. */
const requestsMax = 10_000;

export function jsonRoute(protocol: GrpcProtocol, path: string, method: Method): Route {
  const refusal = (thrown: unknown, { request }: Exchange): HttpResponse => {
    const { isBug, httpStatus, code, message } = errorOf(protocol, thrown, metadataOf(request));
    if (isBug) throw thrown;
    // Newer releases of etcd have the text in `message` only.
    return json(httpStatus, { error: message, message, code });
  };
  return {
    method: "POST",
    path,
    policy: method.policy,
    kind: method.kind === "unary" ? "write" : "watch",
    tokenOf: (request) => protocol.tokenOf?.(metadataOf(request)),
    refusal,
    handle: (call) =>
      handle(protocol, method, call).catch((thrown: unknown) => refusal(thrown, call.exchange)),
  };
}

const metadataPrefix = "grpc-metadata-";

/** The header `Grpc-Metadata-Token` is the metadata `token`. */
function metadataOf({ headers }: IncomingMessage): IncomingHttpHeaders {
  const prefixed = Object.keys(headers).filter((name) => name.startsWith(metadataPrefix));
  if (prefixed.length === 0) return headers;
  return {
    ...Object.fromEntries(prefixed.map((name) => [name.slice(metadataPrefix.length), headers[name]])),
    ...headers,
  };
}

async function handle(
  protocol: GrpcProtocol,
  method: Method,
  { caller, exchange, bodyLimits }: HttpCall,
): Promise<HttpResponse> {
  const { request, response, server } = exchange;
  server.core.mustBeRunning();
  const ended = Promise.withResolvers<never>();
  let end = (error: GrpcError): void => ended.reject(error);
  const incoming: IncomingCall = {
    headers: metadataOf(request),
    socket: request.socket,
    bodyMs: server.bodyMs,
    end: (error) => end(error),
    closeConnection: () => void response.once("finish", () => request.socket.destroySoon()),
    // Its path and its status say the same.
    measureAs: () => {},
  };
  const call = openCall(protocol, incoming, caller);
  const body = await readText(exchange, { bytesMax: bodyBytesMax, ...bodyLimits });
  const texts = method.kind === "unary" ? [body] : jsonValuesIn(body);
  const messages = texts.map((text) => decode(method.request, text));
  if (method.kind === "unary") {
    const [request] = messages;
    const handled = method.handle(call, request, method.request.encode(request));
    const result = await Promise.race([handled, ended.promise]);
    const { response: type } = method;
    if (result instanceof LongResponse) return longJson(call, 200, type.toJson(result.message));
    return json(200, type.toJson(isEncoded(result) ? type.decode(Buffer.concat([result].flat())) : result));
  }
  const stream = new JsonStream(response, method.response, messages);
  // Nothing can be written before the headers.
  const opened = Promise.withResolvers<void>();
  end = (error) => void opened.promise.then(() => stream.end(error));
  await openStream(call, method);
  const open = (): void => {
    opened.resolve();
    void serve(protocol, method, call, stream);
  };
  return { kind: "stream", mediaType: "application/json", headers: {}, open };
}

/** The body of a streaming call can have several requests, one after the other. Returns at least one text. */
function jsonValuesIn(body: string): readonly string[] {
  const texts: string[] = [];
  let [start, depth, isInString] = [0, 0, false];
  for (let i = 0; i < body.length; i += 1) {
    const character = body[i];
    if (character === '"') isInString = !isInString;
    else if (isInString) i += character === "\\" ? 1 : 0;
    else if (character === "{") depth += 1;
    else if (character === "}" && (depth -= 1) === 0) texts.push(body.slice(start, (start = i + 1)));
    if (texts.length > requestsMax)
      throw new GrpcError("invalidArgument", `a body can have at most ${requestsMax} requests`);
  }
  const rest = body.slice(start).trim();
  return rest === "" && texts.length > 0 ? texts : [...texts, rest];
}

/** A double holds every integer of up to 15 digits. */
function isLongInteger(number: string): boolean {
  return number.length > 15 && /^-?\d+(?:\.0+)?$/.test(number);
}

function decode<Value>(type: Message<Value>, body: string): Value {
  const value = body === "" ? {} : parseForeignJson(body, { keepsText: isLongInteger });
  try {
    return type.fromJson(value);
  } catch (error) {
    throw new GrpcError("invalidArgument", `the request cannot be decoded: ${(error as Error).message}`);
  }
}

async function serve(
  protocol: GrpcProtocol,
  method: Extract<Method, { kind: "stream" }>,
  call: GrpcCall,
  stream: JsonStream,
): Promise<void> {
  try {
    await method.handle(call, stream);
    stream.end(null);
  } catch (thrown) {
    const error = errorOf(protocol, thrown, call.headers);
    if (error.isBug) call.caller.core.reportBug("a streaming request failed", thrown);
    stream.end(error);
  }
}

/** The requests of one body, and a line for each response. */
class JsonStream {
  readonly output: ServerResponse;
  readonly requests: AsyncIterable<unknown>;
  readonly #type: Message<unknown>;

  constructor(output: ServerResponse, type: Message<unknown>, requests: readonly unknown[]) {
    this.output = output;
    this.#type = type;
    this.requests = (async function* () {
      yield* requests;
    })();
  }

  send(message: unknown): void {
    this.#write({ result: this.#type.toJson(message) });
  }

  sendFrame(frame: Frame): void {
    this.send(this.#type.decode(Buffer.concat(frame).subarray(prefixBytes)));
  }

  end(error: GrpcError | null): void {
    if (this.output.writableEnded) return;
    if (error !== null) {
      const { code, httpStatus, message } = error;
      // Older releases of etcd have the first two, and newer ones `code`.
      this.#write({ error: { grpc_code: code, http_code: httpStatus, code, message } });
    }
    this.output.end();
  }

  #write(line: object): void {
    if (!this.output.writableEnded && !this.output.destroyed) this.output.write(`${JSON.stringify(line)}\n`);
  }
}
