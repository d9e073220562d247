/** What a caller is told when the proxy has no response of an instance for it. */

import { RegistryError } from "../client/errors.ts";

/** Tells the proxy's own responses from those of an instance. Its value is a code. */
export const errorHeader = "rollcall-proxy-error";

export class ProxyFailure extends Error {
  readonly status: number;
  readonly code: string;

  constructor(status: number, code: string, message: string) {
    super(message);
    this.status = status;
    this.code = code;
  }
}

export function invalidRequest(service: string, why: string): ProxyFailure {
  return new ProxyFailure(400, "invalid_request", `${service}: ${why}`);
}

/** `error`: why the call has rejected. */
export function failureOf(service: string, error: unknown): ProxyFailure {
  if (error instanceof ProxyFailure) return error;
  // The code has a header of its own.
  const message = (error as Error).message.replace(/^\[\w+\] /, "");
  const sentence = message.startsWith(`${service}: `) ? message : `${service}: ${message}`;
  if (!(error instanceof RegistryError) || error.code === "unreachable")
    return new ProxyFailure(502, "unreachable", sentence);
  // Without a server, it is the list that has not come in time.
  if (error.code === "timeout" && error.server != null) return new ProxyFailure(504, "timeout", sentence);
  return new ProxyFailure(503, error.code === "no_instances" ? "no_instances" : "no_list", sentence);
}
