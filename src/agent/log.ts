/** The agent's log, in the members' two formats. It does without pino, which would take memory on every machine. */

import { LogOutput } from "../base/observability/log-output.ts";
import type { LogFields, Logger, RootLogger } from "../base/observability/logger.ts";
import { prettyLine } from "../base/observability/pretty-line.ts";

export function createLog(): RootLogger {
  const output = new LogOutput(1, {
    waitingBytesMax: 1024 * 1024,
    onRecovered: (lines) => root.warn({ lines }, "log lines were dropped: the log could not be written"),
  });
  const withFields = (common: LogFields): Logger => {
    const at = (level: string) => (fields: LogFields, msg: string) => {
      const line = `${JSON.stringify({ level, time: new Date(), ...common, ...fields, msg }, shown)}\n`;
      output.write(process.stdout.isTTY ? prettyLine(line, { colour: process.stdout.hasColors() }) : line);
    };
    return {
      debug: () => {},
      info: at("info"),
      warn: at("warn"),
      error: at("error"),
      child: (fields) => withFields({ ...common, ...fields }),
      isDebug: () => false,
    };
  };
  const root = withFields({});
  return { ...root, written: () => output.written(), writeNow: () => output.writeNow() };
}

function shown(name: string, value: unknown): unknown {
  if (/token$/i.test(name)) return "[masked]";
  return value instanceof Error ? { message: value.message, stack: value.stack } : value;
}
