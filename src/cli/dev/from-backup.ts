/** `rollcall dev --from`: serves a backup until Ctrl-C. */

import { counted } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { createLogger } from "../../base/observability/logger.ts";
import { onStopSignals } from "../../cluster/runtime/stop-signals.ts";
import { timeAndAge } from "../../cluster/storage/disaster/age.ts";
import { readBackup } from "../../cluster/storage/disaster/backup-file.ts";
import { serveBackup, type BackupServer } from "../../member/from-backup/backup-server.ts";
import { newToken } from "../access/token-file.ts";
import { print } from "../output/output.ts";
import { whileReading } from "../output/progress.ts";
import { orFailure } from "../recovery/storage-failures.ts";

export async function runFromBackup(file: string, port: number): Promise<void> {
  const server = await start(file, port);
  await new Promise((resolve) => onStopSignals(resolve));
  await server.stop();
}

/** A function of its own, so that the records are freed once the state is loaded. */
async function start(file: string, port: number): Promise<BackupServer> {
  const backup = await orFailure(() =>
    whileReading("Reading", (onProgress) => readBackup(file, { onProgress })),
  );
  const { token, sha256 } = newToken();
  const server = await serveBackup(
    backup,
    port,
    sha256,
    createLogger({ level: "error", format: "pretty", fields: {} }),
  );
  const { savedAtMs } = backup.header;
  const { instances, keys, revision } = backup.size;
  const age = savedAtMs === undefined ? "" : `, the state of ${timeAndAge(savedAtMs)}`;
  print(`
  ${file}${age}: ${counted(instances, "instance")} and ${counted(keys, "key")} at revision ${revision}.

  The console: ${server.url}
  The token:   ${token}

  The backup is read-only, and takes only this token. Try, in a new terminal:

    export ROLLCALL_SERVER=${server.url} ROLLCALL_CA_FILE= ROLLCALL_TOKEN=${token}
    ${rollcall} services
    ${rollcall} keys list

  Ctrl-C stops it.
`);
  return server;
}
