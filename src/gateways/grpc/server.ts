/**
 * A port for gRPC, and for the same methods in JSON. A call passes the same admission, rights and limits as a request
 * over HTTP, and then goes to its method.
 */

import {
  constants,
  createServer,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import type { ProtocolServer, SharedServer } from "../../ports/http-server.ts";
import type { BodyMemory } from "../../serving/overload/body-memory.ts";
import type { Policy } from "../../serving/policy.ts";
import { arrivalLimits } from "../../ports/server-state.ts";
import { RollcallError } from "../../lib/errors.ts";
import { Calls } from "./calls.ts";
import { GrpcError } from "./errors.ts";
import { MessageReader, prefixBytes, Responder } from "./framing.ts";
import { passHttp2 } from "./http2.ts";
import { jsonRoute } from "./json.ts";
import type { GrpcCall, Method, Stream } from "./method.ts";
import type { Message } from "./protobuf.ts";
import type { GrpcProtocol } from "./protocol.ts";

const options = {
  /** The limit for one connection. Clients with this many open calls wait. */
  settings: { maxConcurrentStreams: 10_000 },
  /** For each connection, in MB: requests that have come in part, and answers that were not read yet. */
  maxSessionMemory: 64,
  /**
   * How many calls a client may cancel at once, and then in each second, before its connection is closed. Every watch
   * of etcd's client ends by a cancellation. Node's defaults are 1,000 and 33.
   */
  streamResetBurst: 100_000,
  streamResetRate: 10_000,
};

/** The largest message. etcd's own limit is 1.5 MiB for a request, and gRPC adds to it. */
const messageBytesMax = 2 * 1024 * 1024;

/** How long a member may be without a leader before calls end that need one, milliseconds. */
const withoutLeaderMsMax = 3_000;
const checkEveryMs = 1_000;

/** How long the last calls of a client may take to arrive after it has announced its end, milliseconds. */
const lastCallsMs = 1_000;

export function grpcServer(shared: SharedServer, protocol: GrpcProtocol): ProtocolServer {
  const { state } = shared;
  const calls = new Calls(shared, protocol);
  const port = new Port(shared, protocol, calls);
  const server = createServer(options);
  /** The connections, with the function that refuses new calls. */
  const sessions = new Map<ServerHttp2Session, () => void>();
  server.on("session", (session) => {
    const close = session.close.bind(session);
    sessions.set(session, close);
    // Node calls it when a client announces its end (GOAWAY), and then refuses the client's last calls. There is no
    // option for that.
    session.close = () => void setTimeout(close, lastCallsMs).unref();
    session.once("close", () => sessions.delete(session));
  });
  server.on("stream", (stream, headers) => void port.answer(stream, headers));
  const { methods, jsonPaths = {}, pages = [] } = protocol;
  const routes = Object.entries(jsonPaths).map(([path, name]) => jsonRoute(calls, path, methods.get(name)!));
  const listener = shared.serverFor([...pages, ...routes], ["h2", "http/1.1"]);
  passHttp2(listener, server);

  let leaderSeenAtMs = performance.now();
  const timer = setInterval(() => {
    if (state.running?.member.leader() != null) leaderSeenAtMs = performance.now();
    else if (performance.now() - leaderSeenAtMs >= withoutLeaderMsMax) calls.endWithoutLeader();
  }, checkEveryMs);

  return {
    listener,
    // `shared` does it for its servers.
    setTls: () => {},
    stop: async (deadlineMs) => {
      clearInterval(timer);
      const closed = new Promise((resolve) => listener.once("close", resolve));
      listener.close();
      calls.endAll();
      // Tells clients to use another member, and waits for the calls that have begun.
      for (const close of sessions.values()) close();
      const deadline = setTimeout(() => {
        for (const session of sessions.keys()) session.destroy();
      }, deadlineMs);
      await closed;
      clearTimeout(deadline);
    },
  };
}

class Port {
  readonly #shared: SharedServer;
  readonly #protocol: GrpcProtocol;
  readonly #calls: Calls;

  constructor(shared: SharedServer, protocol: GrpcProtocol, calls: Calls) {
    this.#shared = shared;
    this.#protocol = protocol;
    this.#calls = calls;
  }

  async answer(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): Promise<void> {
    // The client has gone. `close` follows, and ends everything that belongs to the call.
    stream.on("error", () => {});
    if (headers["content-type"]?.startsWith("application/grpc") !== true)
      // Clients that want JSON ask again over HTTP/1.1.
      return stream.close(constants.NGHTTP2_HTTP_1_1_REQUIRED);
    const { overload, logger, state } = this.#shared;
    const startedAtMs = performance.now();
    const path = headers[":path"] ?? "";
    const method = this.#protocol.methods.get(path);
    const responder = new Responder(stream);
    let error: GrpcError | null = null;
    try {
      if (method === undefined) throw new GrpcError("unimplemented", `unknown method ${path}`);
      const { priority } = method.policy;
      const call = this.#admit(responder, method.policy, headers);
      await new Promise<void>((begin) =>
        overload.turns.enter({ priority, startedAtMs, response: stream }, begin),
      );
      if (method.kind === "unary") {
        const request = decode(method.request, await this.#readRequest(call, responder, method.policy));
        responder.send(method.response.encode(await method.handle(call, request)));
      } else {
        call.stayOpen();
        await method.handle(call, this.#streamOf(method, call, responder));
      }
    } catch (thrown) {
      error = this.#calls.errorOf(thrown);
      if (error.isBug && !stream.destroyed)
        logger.error({ route: path, err: thrown }, "request failed: this is a bug in Rollcall");
    }
    responder.end(error);
    state.metrics.httpRequest({
      route: method === undefined ? "other" : path,
      method: "POST",
      status: error?.httpStatus ?? 200,
      ms: performance.now() - startedAtMs,
    });
  }

  /** Throws if the call is not admitted. */
  #admit(responder: Responder, policy: Policy, headers: IncomingHttpHeaders): GrpcCall {
    const { connections, admission } = this.#shared.overload;
    const { stream } = responder;
    const socket = stream.session?.socket;
    if (socket === undefined) throw new RollcallError("unavailable", "The client has disconnected.");
    connections.requested(socket, stream, policy.priority === "high");
    const leave = admission.enter(policy.priority);
    if (leave === null) throw new RollcallError("overloaded", "This member is overloaded. Ask another one.");
    stream.once("close", leave);
    return this.#calls.admit(
      {
        headers,
        socket,
        output: stream,
        setHeader: (name, value) => responder.setHeader(name, value),
        leave,
        end: (error) => responder.end(error),
      },
      policy,
    );
  }

  /** Counts what has come of a message among the bodies that this member holds. */
  #hold(call: GrpcCall, responder: Responder, policy: Policy): ReturnType<BodyMemory["hold"]> {
    const { memory } = arrivalLimits(call, policy);
    return memory.hold(responder.stream, () => {
      const error = new RollcallError("overloaded", "This member holds too many requests.");
      responder.end(this.#calls.errorOf(error));
    });
  }

  async #readRequest(call: GrpcCall, responder: Responder, policy: Policy): Promise<Buffer> {
    const { stream } = responder;
    const timer = setTimeout(() => {
      const late = new RollcallError("unavailable", "the request did not arrive in time");
      responder.end(this.#calls.errorOf(late));
    }, call.bodyMs);
    const held = this.#hold(call, responder, policy);
    let request: Buffer | null = null;
    try {
      const messages = new MessageReader(
        stream,
        messageBytesMax,
        (message) => message,
        (bytes) => held.add(bytes),
      );
      for await (const message of messages) request ??= message;
    } finally {
      clearTimeout(timer);
      held.complete();
    }
    if (request === null) throw new GrpcError("invalidArgument", "grpc: there is no request");
    return request;
  }

  #streamOf(
    { request, response, policy }: Method,
    call: GrpcCall,
    responder: Responder,
  ): Stream<unknown, unknown> {
    const held = this.#hold(call, responder, policy);
    const read = (message: Buffer): unknown => {
      held.add(-prefixBytes - message.length);
      return decode(request, message);
    };
    return {
      requests: new MessageReader(responder.stream, messageBytesMax, read, (bytes) => held.add(bytes)),
      send: (message) => responder.send(response.encode(message)),
      sendFrame: (frame) => responder.sendFrame(frame),
      end: (error) => responder.end(error),
      output: responder.stream,
    };
  }
}

function decode<Value>(type: Message<Value>, message: Uint8Array): Value {
  try {
    return type.decode(message);
  } catch {
    throw new GrpcError("invalidArgument", "grpc: the request cannot be decoded");
  }
}
