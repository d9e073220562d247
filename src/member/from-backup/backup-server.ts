/**
 * Our own API and the console over a backup in memory, for `rollcall dev --from`. Unlike a `Member`, it reads no options,
 * writes no file, and has no part that opens a connection.
 */

import { protocolTraits } from "../../base/config/gateways.ts";
import { ownVersion } from "../../base/config/package.ts";
import { openPort, StartError } from "../../base/config/start-error.ts";
import type { Logger } from "../../base/observability/logger.ts";
import type { Backup } from "../../cluster/storage/disaster/backup-file.ts";
import { openApiDocument } from "../../protocols/native/docs/openapi.ts";
import { nativeRoutes, storeEndpoints } from "../../protocols/native/endpoints.ts";
import { MemberCore } from "../../serving/core.ts";
import { createHttpServer } from "../../serving/listeners/http/http-server.ts";
import { Metrics } from "../../serving/metrics/metrics.ts";
import { ownWorkInTurns } from "../../serving/overload/long-work.ts";
import { Machine } from "../../state/machine/machine.ts";
import { FrozenMember, frozenMemberId as memberId, refuse } from "./frozen-member.ts";

export interface BackupServer {
  readonly url: string;
  readonly stop: () => Promise<void>;
}

/** Listens on loopback. Rejects with a StartError. */
export async function serveBackup(backup: Backup, port: number, logger: Logger): Promise<BackupServer> {
  const registry = stateOf(backup);
  const version = ownVersion();
  const metrics = new Metrics({ member: memberId, version });
  const core = new MemberCore({ logger, metrics, memberId, traits: protocolTraits, hasRenewalRounds: false });
  const listen = { host: "127.0.0.1", port };
  let openApi: Promise<object> | undefined;
  const http = createHttpServer(core, {
    listen,
    // A write that would change nothing must fail too, or an import sent here by mistake would report success.
    routes: [...nativeRoutes, ...storeEndpoints].map((route) =>
      route.kind === "write" ? { ...route, handle: refuse } : route,
    ),
    openapi: () => (openApi ??= ownWorkInTurns(openApiDocument(storeEndpoints))),
  });
  const { url } = await openPort("--port", listen, () => http.start());
  core.setMember(new FrozenMember(backup.header, { registry, version, clientUrl: url }));
  return { url, stop: () => http.stop(0) };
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
