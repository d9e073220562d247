/** The signals that end a long-running command. */

import { isatty } from "node:tty";

type StopSignal = "SIGTERM" | "SIGINT" | "SIGHUP";

/**
 * Calls `stop` after SIGTERM, after Ctrl-C, and when the terminal of this process closes. SIGHUP alone only calls
 * `onHangup`: it comes from `kill -HUP`, or `nohup` told the process to ignore it, which Node undoes. Returns how to
 * stop listening: the next signal then ends the process.
 */
export function onStopSignals(
  stop: (signal: StopSignal) => void,
  onHangup: () => void = () => {},
): () => void {
  const terminals = [0, 1, 2].filter((fd) => isatty(fd));
  const hangUp = (): void => {
    const hasTerminalClosed = terminals.some((fd) => !isatty(fd));
    if (hasTerminalClosed) stop("SIGHUP");
    else onHangup();
  };
  process.on("SIGTERM", stop).on("SIGINT", stop).on("SIGHUP", hangUp);
  return () => void process.off("SIGTERM", stop).off("SIGINT", stop).off("SIGHUP", hangUp);
}
