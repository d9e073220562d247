/**
 * A port for gRPC, and for the same methods in JSON. A call passes the same admission, rights and limits as a request
 * over HTTP, and then goes to its method.
 */

import { constants, performServerHandshake, type ServerHttp2Session } from "node:http2";
import type { Socket } from "node:net";
import { clientAddress } from "../../../base/net/client-address.ts";
import type { ProtocolServer } from "../acceptor.ts";
import type { SharedServer } from "../http/http-server.ts";
import { releaseEndedCalls, ignore } from "./ended-calls.ts";
import { Http2Call, type Http2Connection } from "./http2-call.ts";
import { jsonRoute } from "./json.ts";
import type { GrpcProtocol } from "./protocol.ts";
import { OpenConnections } from "../../clients/sending-away.ts";

const options = {
  /** The limit for one connection. Clients with this many open calls wait. */
  settings: { maxConcurrentStreams: 10_000 },
  /** For each connection, in MB: requests that have come in part, and responses that were not read yet. */
  maxSessionMemory: 64,
  /**
   * How many calls a client may cancel at once, and then in each second, before its connection is closed. Every watch
   * of etcd's client ends by a cancellation. Node's defaults are 1,000 and 33.
   */
  streamResetBurst: 100_000,
  streamResetRate: 10_000,
};

/** How long the last calls of a client may take to arrive after it has announced its end, milliseconds. */
const lastCallsMs = 1_000;

export function grpcServer(shared: SharedServer, protocol: GrpcProtocol): ProtocolServer {
  const { methods, jsonPaths = {}, pages = [] } = protocol;
  const connections = new Map<ServerHttp2Session, Http2Connection>();

  const serveHttp2 = (socket: Socket): void => {
    const address = clientAddress(socket);
    if (shared.core.turnsAway(address)) return void socket.destroy();
    // The acceptor keeps half-closed connections open for HTTP/1.1. With HTTP/2 such clients have gone, and their calls
    // must end.
    socket.allowHalfOpen = false;
    const session = performServerHandshake(socket, options);
    const connection = { shared, protocol, socket, close: session.close.bind(session) };
    connections.set(session, connection);
    // Node calls it when a client announces its end (GOAWAY), and then refuses the client's last calls. There is no
    // option for that.
    session.close = () => void setTimeout(connection.close, lastCallsMs).unref();
    // The client has gone, or has broken the protocol. `close` follows, and ends all calls.
    session.on("error", ignore);
    // Every client begins with its settings.
    const silent = setTimeout(() => socket.destroy(), shared.bodyMs);
    session.once("remoteSettings", () => clearTimeout(silent));
    session.once("close", () => {
      clearTimeout(silent);
      connections.delete(session);
    });
    releaseEndedCalls(session);
    session.on("stream", (stream, headers) => {
      stream.on("error", ignore);
      // Clients that want JSON ask again over HTTP/1.1.
      if (headers["content-type"]?.startsWith("application/grpc") !== true)
        return stream.close(constants.NGHTTP2_HTTP_1_1_REQUIRED);
      const call = new Http2Call(connection, stream, headers);
      // A proxy may send the calls of many clients over one connection.
      if (call.address !== address && shared.core.turnsAway(call.address))
        return stream.close(constants.NGHTTP2_REFUSED_STREAM);
      call.serve();
    });
  };

  shared.core.shared(OpenConnections).closers.push(() => {
    for (const { close } of connections.values()) close();
  });

  const routes = Object.entries(jsonPaths).map(([path, name]) =>
    jsonRoute(protocol, path, methods.get(name)!),
  );
  const http1 = shared.serverFor([...pages, ...routes]);

  return {
    ...http1,
    tlsNames: ["h2", "http/1.1"],
    serveHttp2,
    stop: (closed) => {
      http1.stop(closed);
      // Asks clients to use another member, and waits for the calls that have begun.
      for (const { close } of connections.values()) close();
    },
  };
}
