/** The port for clients of etcd. */

import type { IncomingHttpHeaders } from "node:http";
import type { ProtocolServer, SharedServer } from "../../ports/http-server.ts";
import { grpcServer } from "../grpc/server.ts";
import { announceClientUrl } from "./client-urls.ts";
import { toEtcdError } from "./errors.ts";
import { methods } from "./methods.ts";
import { jsonPaths, pages } from "./pages.ts";

/** How often the member looks whether its address has changed, milliseconds. */
const announceEveryMs = 1_000;

export function etcdServer(shared: SharedServer): ProtocolServer {
  const server = grpcServer(shared, {
    methods,
    jsonPaths,
    pages,
    errorOf: toEtcdError,
    tokenOf,
  });
  const { listener } = server;
  const timer = setInterval(() => {
    const member = shared.state.running?.member;
    if (member === undefined || !listener.listening || member.leader() === null) return;
    // If it fails, the next turn tries again.
    announceClientUrl(member, listener).catch(() => {});
  }, announceEveryMs);
  return {
    ...server,
    stop: (deadlineMs) => {
      clearInterval(timer);
      return server.stop(deadlineMs);
    },
  };
}

/** From `Authenticate`. In JSON's requests it is all that `authorization` says. */
function tokenOf({ token, authorization }: IncomingHttpHeaders): string | undefined {
  if (typeof token === "string") return token;
  return authorization?.includes(" ") === true ? undefined : authorization;
}
