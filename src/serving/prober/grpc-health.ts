/** Asks a gRPC server whether it serves: https://github.com/grpc/grpc/blob/master/doc/health-checking.md */

import { connect, type IncomingHttpHeaders } from "node:http2";
import type { Socket } from "node:net";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import { frameOf, onlyMessage } from "../listeners/grpc/framing.ts";
import { int, message, text } from "../listeners/grpc/protobuf.ts";
import type { Endpoint } from "./connector.ts";

const healthCheckRequest = message({ service: [1, text] });
const healthCheckResponse = message({ status: [1, int] });
const statuses = ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"];

/** A response has two bytes. The rest is for fields that the protocol may get. */
const responseBytesMax = 1_024;

/** The status in the response, such as `SERVING`, or what came instead of one. Rejects if the connection fails. */
export function servingStatus(socket: Socket, endpoint: Endpoint, service: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const origin = `${endpoint.tls === null ? "http" : "https"}://${hostAndPort(endpoint)}`;
    const session = connect(origin, { createConnection: () => socket }).on("error", reject);
    const stream = session.request({
      ":method": "POST",
      // As in grpc-go. Proxies route by this name.
      ":authority": endpoint.tls?.serverName ?? hostAndPort(endpoint),
      ":path": "/grpc.health.v1.Health/Check",
      "content-type": "application/grpc",
      te: "trailers",
    });
    let code: number | null = null;
    const noteCode = ({ "grpc-status": given }: IncomingHttpHeaders): void => {
      if (given !== undefined) code = Number(given);
    };
    stream.on("response", noteCode).on("trailers", noteCode);
    stream.on("error", (error) => reject(error.cause ?? error));
    void onlyMessage(stream, responseBytesMax, () => {})
      .then((bytes) => statuses[healthCheckResponse.decode(bytes).status] ?? "UNKNOWN")
      .catch(() => "UNKNOWN")
      .then((status) => {
        // A proxy that cannot reach the target closes the connection in this way.
        if (socket.bytesRead === 0) reject(Object.assign(new Error("no response"), { code: "ECONNRESET" }));
        else resolve(code === 0 ? status : code === null ? "response without a status" : `error ${code}`);
        session.destroy();
      });
    stream.end(Buffer.concat(frameOf(healthCheckRequest.encode({ service }))));
  });
}
