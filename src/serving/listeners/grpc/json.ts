/**
 * Methods in JSON over HTTP/1.1, for clients without gRPC. Paths, fields and errors are those of the gRPC-Gateway,
 * which etcd has built in: https://grpc-ecosystem.github.io/grpc-gateway/
 */

import type { ServerResponse } from "node:http";
import { json, type HttpResponse } from "../http/response.ts";
import type { Route } from "../http/endpoint.ts";
import { arrivalOf, ClientGone, type Exchange } from "../http/exchange.ts";
import { parseForeignJson } from "../../input/json.ts";
import { readText } from "../http/body.ts";
import { bodyLimitsOf, type ServerState } from "../http/server-state.ts";
import { longJson } from "../http/long-response.ts";
import type { Calls, IncomingCall } from "./calls.ts";
import { GrpcError } from "./errors.ts";
import { isEncoded, prefixBytes, type Frame } from "./framing.ts";
import { LongResponse, type GrpcCall, type Method } from "./method.ts";
import type { Message } from "./protobuf.ts";

/** More than for gRPC, because JSON has bytes in base64. */
const bodyBytesMax = 3 * 1024 * 1024;

/** In the body of one streaming call. */
const requestsMax = 10_000;

export function jsonRoute(calls: Calls, path: string, method: Method): Route {
  return {
    method: "POST",
    path,
    policy: method.policy,
    kind: method.kind === "unary" ? "write" : "watch",
    answer: async (state, exchange) => {
      try {
        return await answer(calls, method, state, exchange);
      } catch (thrown) {
        const error = calls.errorOf(thrown, exchange.request);
        if (thrown instanceof ClientGone || error.isBug) throw thrown;
        const { code, message } = error;
        // Newer releases of etcd have the text in `message` only.
        return json(error.httpStatus, { error: message, message, code });
      }
    },
  };
}

async function answer(
  calls: Calls,
  method: Method,
  state: ServerState,
  exchange: Exchange,
): Promise<HttpResponse> {
  const { request, response } = exchange;
  const ended = Promise.withResolvers<never>();
  let end = (error: GrpcError): void => ended.reject(error);
  const incoming: IncomingCall = {
    headers: request.headers,
    socket: request.socket,
    output: response,
    arrival: (token) => arrivalOf(exchange, token),
    // The port has admitted the request.
    enter: () => undefined,
    end: (error) => end(error),
    closeConnection: () => void response.once("finish", () => request.socket.destroySoon()),
    measureAs: (route) => void (exchange.route = route),
  };
  const call = await calls.admit(incoming, method);
  const body = await readText(exchange, { bytesMax: bodyBytesMax, ...bodyLimitsOf(state, method.policy) });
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
  call.stayOpen();
  const open = (): void => {
    opened.resolve();
    void serve(calls, method, call, stream);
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

function decode<Value>(type: Message<Value>, body: string): Value {
  const value = body === "" ? {} : parseForeignJson(body);
  try {
    return type.fromJson(value);
  } catch (error) {
    throw new GrpcError("invalidArgument", `the request cannot be decoded: ${(error as Error).message}`);
  }
}

async function serve(
  calls: Calls,
  method: Extract<Method, { kind: "stream" }>,
  call: GrpcCall,
  stream: JsonStream,
): Promise<void> {
  try {
    await method.handle(call, stream);
    stream.end(null);
  } catch (thrown) {
    const error = calls.errorOf(thrown, call);
    if (error.isBug) calls.core.reportBug("a streaming request failed", thrown);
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
