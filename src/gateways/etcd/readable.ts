/** Waits until this member may answer a read. */

import { timeouts } from "../../serving/timeouts.ts";
import type { GrpcCall } from "../grpc/method.ts";

/** A serializable read may be old. */
export function readable({ member }: GrpcCall, isSerializable: boolean): Promise<void> {
  return member.read({
    consistency: isSerializable ? "local" : "linearizable",
    minRevision: null,
    waitMs: timeouts.waitMsDefault,
    maxStaleMs: null,
  });
}
