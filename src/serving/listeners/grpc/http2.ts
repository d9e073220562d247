/** One port for HTTP/2, which gRPC needs, and HTTP/1.1. */

import type { Server } from "node:http";
import type { Socket } from "node:net";
import { Server as TlsServer, type TLSSocket } from "node:tls";

/** The first bytes of every HTTP/2 connection (RFC 9113, 3.4). No HTTP/1.1 connection begins with them. */
const preface = "PRI";

/** Passes the connections with HTTP/2 on, and leaves the others to `listener`. */
export function passHttp2(listener: Server, serveHttp2: (socket: Socket) => void): void {
  const isSecure = listener instanceof TlsServer;
  const event = isSecure ? "secureConnection" : "connection";
  const serveHttp1 = listener.listeners(event) as ((socket: Socket) => void)[];
  const serve = (socket: Socket, isHttp2: boolean): void => {
    if (!isHttp2) {
      for (const take of serveHttp1) take.call(listener, socket);
      return;
    }
    // An HTTP/1.1 server still responds to clients that have closed their side. With HTTP/2 such clients have gone, and
    // their calls must end.
    socket.allowHalfOpen = false;
    serveHttp2(socket);
  };
  listener.removeAllListeners(event);
  listener.on(event, (socket: Socket) => {
    // With TLS, the client has said it during the handshake.
    if (isSecure) return serve(socket, (socket as TLSSocket).alpnProtocol === "h2");
    const refuse = (): void => void socket.destroy();
    socket.on("error", refuse);
    socket.once("readable", () => {
      const begin = socket.read() as Buffer | null;
      if (begin === null) return refuse();
      socket.off("error", refuse);
      socket.unshift(begin);
      serve(socket, begin.toString("latin1", 0, preface.length) === preface);
    });
  });
}
