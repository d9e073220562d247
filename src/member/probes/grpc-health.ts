/** Asks a gRPC server whether it serves: https://github.com/grpc/grpc/blob/master/doc/health-checking.md */

import { connect } from "node:http2";
import type { Socket } from "node:net";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import type { Endpoint } from "./connector.ts";

const statuses = ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"];

/** A message comes after a byte for compression and four for its length. */
const frameHeadBytes = 5;

/** The status in the response, such as `SERVING`, or what came instead of one. Rejects if the connection fails. */
export function servingStatus(socket: Socket, endpoint: Endpoint, service: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const origin = `${endpoint.tls === null ? "http" : "https"}://${hostAndPort(endpoint)}`;
    const session = connect(origin, { createConnection: () => socket }).on("error", reject);
    const stream = session.request({
      ":method": "POST",
      ":path": "/grpc.health.v1.Health/Check",
      "content-type": "application/grpc",
      te: "trailers",
    });
    const end = (status: string): void => {
      resolve(status);
      session.destroy();
    };
    let frame = Buffer.alloc(0);
    stream.on("data", (part: Buffer) => {
      frame = Buffer.concat([frame, part]);
      // `HealthCheckResponse` is empty for UNKNOWN, and otherwise field 1 with one byte.
      const [field, value = -1] = frame.subarray(frameHeadBytes);
      if (frame.length >= frameHeadBytes + 2) end((field === 8 && statuses[value]) || "UNKNOWN");
    });
    stream.on("response", ({ "grpc-status": code }) => code !== undefined && end(`error ${Number(code)}`));
    stream.on("end", () => end("UNKNOWN")).on("error", (error) => reject(error.cause ?? error));
    stream.end(requestFrame(service));
  });
}

/** `HealthCheckRequest { service }` in its frame. */
function requestFrame(service: string): Buffer {
  const name = Buffer.from(service);
  const length: number[] = [];
  for (let rest = name.length; rest > 0; rest >>= 7) length.push((rest & 0x7f) | (rest > 0x7f ? 0x80 : 0));
  const message = name.length === 0 ? name : Buffer.concat([Buffer.from([10, ...length]), name]);
  const head = Buffer.alloc(frameHeadBytes);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}
