/** The port for clients of etcd. */

import type { IncomingHttpHeaders } from "node:http";
import { tokenIn } from "../../base/net/authorization.ts";
import type { Route } from "../../serving/listeners/http/endpoint.ts";
import type { ProtocolServer } from "../../serving/listeners/acceptor.ts";
import type { SharedServer } from "../../serving/listeners/http/http-server.ts";
import { grpcServer } from "../../serving/listeners/grpc/server.ts";
import { announceClientUrl } from "./client-urls.ts";
import { toEtcdError } from "./errors.ts";
import { methods } from "./methods.ts";
import { jsonPaths, pages } from "./pages.ts";

/** How often the member looks whether its address has changed, milliseconds. */
const announceEveryMs = 1_000;

/** `monitoring`: `/metrics`, `/livez` and `/readyz`, which etcd has too. */
export function etcdServer(shared: SharedServer, monitoring: readonly Route[]): ProtocolServer {
  const protocol = { methods, jsonPaths, pages: [...pages, ...monitoring], errorOf: toEtcdError, tokenOf };
  shared.core.every("announce the address for etcd clients", announceEveryMs, (own) =>
    announceClientUrl(own, shared),
  );
  return grpcServer(shared, protocol);
}

/** From `Authenticate`. In JSON's requests it is all that `authorization` says. */
function tokenOf({ token, authorization }: IncomingHttpHeaders): string | undefined {
  const shown = typeof token === "string" ? token : authorization;
  return /^(?:Basic|Bearer)\s/i.test(shown ?? "") ? (tokenIn(shown) ?? undefined) : shown;
}
