import { frameOf } from "../../../src/serving/listeners/grpc/framing.ts";

/** A gRPC message with its prefix, in one buffer. */
export function withPrefix(message: Uint8Array): Buffer {
  return Buffer.concat(frameOf(message));
}
