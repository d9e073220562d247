/**
 * Our own API and the console over a backup in memory, for `rollcall dev --from`. Unlike a `Member`, it reads no options,
 * writes no file, and has no part that opens a connection.
 */

import { protocolTraits } from "../../base/config/gateways.ts";
import { ownVersion } from "../../base/config/package.ts";
import { openPort, StartError } from "../../base/config/start-error.ts";
import { accessRights } from "../../base/lib/access-token.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import type { Logger } from "../../base/observability/logger.ts";
import type { Backup } from "../../cluster/storage/disaster/backup-file.ts";
import { openApiDocument } from "../../protocols/native/docs/openapi.ts";
import { nativeRoutes, storeEndpoints } from "../../protocols/native/endpoints.ts";
import { MemberCore } from "../../serving/core.ts";
import type { Route } from "../../serving/listeners/http/endpoint.ts";
import { createHttpServer } from "../../serving/listeners/http/http-server.ts";
import { Metrics } from "../../serving/metrics/metrics.ts";
import { ownWorkInTurns } from "../../serving/overload/long-work.ts";
import { Machine } from "../../state/machine/machine.ts";
import { FrozenMember, frozenMemberId as memberId, refuse } from "./frozen-member.ts";

export interface BackupServer {
  readonly url: string;
  readonly stop: () => Promise<void>;
}

/**
 * Listens on loopback, which other users of the machine reach too. So every request needs the token whose digest is `sha256`.
 * Rejects with a StartError.
 */
export async function serveBackup(
  backup: Backup,
  port: number,
  sha256: Uint8Array,
  logger: Logger,
): Promise<BackupServer> {
  const registry = stateOf(backup);
  const version = ownVersion();
  const metrics = new Metrics({ member: memberId, version });
  const own = { name: "backup-reader", sha256, rights: accessRights, namespace: null, servicePrefix: null };
  const core = new MemberCore({
    logger,
    metrics,
    memberId,
    traits: protocolTraits,
    hasRenewalRounds: false,
    tokens: [own],
  });
  const listen = { host: "127.0.0.1", port };
  let openApi: Promise<object> | undefined;
  const http = createHttpServer(core, {
    listen,
    routes: [...nativeRoutes, ...storeEndpoints].map((route) => readOnly(route, sha256)),
    openapi: () => (openApi ??= ownWorkInTurns(openApiDocument(storeEndpoints))),
  });
  const { url } = await openPort("--port", listen, () => http.start());
  core.setMember(new FrozenMember(backup.header, { registry, version, clientUrl: url }));
  return { url, stop: () => http.stop(0) };
}

function readOnly(route: Route, sha256: Uint8Array): Route {
  const handle: Route["handle"] = (call) => {
    // The tokens, logins and anonymous grants in the backup may have been revoked since.
    if (route.policy.right !== "open" && call.caller.token?.sha256 !== sha256)
      throw new RollcallError("unauthenticated", "This backup needs the token that dev --from has printed.");
    // A write that would change nothing must fail too, or an import sent here by mistake would report success.
    return route.kind === "write" ? refuse() : route.handle(call);
  };
  return { ...route, handle };
}

function stateOf({ records, header }: Backup): Machine {
  try {
    return Machine.load(records);
  } catch (error) {
    throw new StartError(
      `The backup cannot be loaded: ${(error as Error).message}. Use Rollcall ${header.version}, which wrote it, or a newer version.`,
      { cause: error },
    );
  }
}
