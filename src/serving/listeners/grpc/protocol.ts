/** The description of a protocol for `grpcServer`. */

import type { IncomingHttpHeaders } from "node:http";
import type { Route } from "../http/endpoint.ts";
import type { GrpcError } from "./errors.ts";
import type { Method } from "./method.ts";

export interface GrpcProtocol {
  /** By path, such as `/grpc.health.v1.Health/Check`. */
  readonly methods: ReadonlyMap<string, Method>;
  /** The error that clients get. By default gRPC's status for it, and our text. */
  readonly errorOf?: (thrown: unknown, headers: IncomingHttpHeaders) => GrpcError;
  /** The token in the metadata of a call, if it is not in `authorization`. */
  readonly tokenOf?: (headers: IncomingHttpHeaders) => string | undefined;
  /** The methods that can also be called in JSON over HTTP/1.1, by their paths there. */
  readonly jsonPaths?: Readonly<Record<string, string>>;
  /** Other pages that the port serves over HTTP/1.1. */
  readonly pages?: readonly Route[];
}
