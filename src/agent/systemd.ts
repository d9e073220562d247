/** Tells systemd that the agent is ready: https://www.freedesktop.org/software/systemd/man/latest/sd_notify.html */

import type { Logger } from "../base/observability/logger.ts";

/** Node has no Unix datagram sockets, so systemd's own program sends the message. */
export function notifyReady(log: Logger): void {
  if (!process.env["NOTIFY_SOCKET"]) return;
  process.getBuiltinModule("node:child_process").execFile("systemd-notify", ["--ready"], (error) => {
    if (error !== null) log.warn({ error: error.message }, "cannot tell systemd that the agent is ready");
  });
}
