/**
 * Logging, as JSON for machines or as readable lines for people. Values are separate fields, so that the
 * message of an event is always the same and can be searched for. Secrets are masked here.
 */

import { pino, type DestinationStream } from "pino";
import { LogOutput } from "./log-output.ts";
import { prettyLine } from "./pretty-line.ts";

export type LogLevel = "debug" | "info" | "warn" | "error";
export type LogFields = Readonly<Record<string, unknown>>;

/** What the rest of the program logs with. */
export interface Logger {
  debug(fields: LogFields, message: string): void;
  info(fields: LogFields, message: string): void;
  warn(fields: LogFields, message: string): void;
  error(fields: LogFields, message: string): void;
  /** A logger whose lines all carry these fields too. */
  child(fields: LogFields): Logger;
  isDebug(): boolean;
}

/** A logger with an end: what was logged last must not be lost when the process ends. */
export interface RootLogger extends Logger {
  /** Resolves when everything is written, and after a second even if it is not. */
  written(): Promise<void>;
  /** The same for a process that must end at once: no other code runs meanwhile. */
  writeNow(): void;
}

/** Fields whose values are never shown, down to `request.headers.authorization`. */
const secretFields = new Set(["secret", "token", "authorization", "password", "peerSecret"]);
const secretDepth = 3;

/** When the log cannot be written, this much of it is kept until it can. */
const waitingBytesMax = 4 * 1024 * 1024;

export interface LoggerOptions {
  readonly level: LogLevel;
  readonly format: "auto" | "json" | "pretty";
  /** Carried by every line. */
  readonly fields: LogFields;
}

/** Logs to standard output. */
export function createLogger(options: LoggerOptions): RootLogger {
  const isPretty = options.format === "pretty" || (options.format === "auto" && process.stdout.isTTY);
  const colour = isPretty && process.stdout.hasColors?.() === true;
  const output = new LogOutput(1, {
    waitingBytesMax,
    onRecovered: (lines) => root.warn({ lines }, "log lines were dropped: the log could not be written"),
  });
  const stream = isPretty ? { write: (line: string) => output.write(prettyLine(line, { colour })) } : output;
  const root = loggerTo(stream, options);
  return { ...root, written: () => output.written(), writeNow: () => output.writeNow() };
}

/** Logs to a stream of JSON lines: for tests, and for the two formats above. */
export function loggerTo(stream: DestinationStream, options: Omit<LoggerOptions, "format">): Logger {
  const formatters = {
    level: (label: string) => ({ level: label }),
    log: (fields: LogFields) => masked(fields),
  };
  const timestamp = pino.stdTimeFunctions.isoTime;
  const logger = pino({ level: options.level, base: null, formatters, timestamp }, stream);
  return wrap(logger).child(options.fields);
}

/** Copies only what has a secret. pino's own `redact` takes four times as long as the rest of a line. */
function masked<Value>(value: Value, depth = secretDepth): Value {
  if (depth === 0 || typeof value !== "object" || value === null) return value;
  let shown = value;
  for (const [name, field] of Object.entries(value)) {
    const hidden: unknown = secretFields.has(name) ? "[masked]" : masked(field, depth - 1);
    if (!Object.is(hidden, field)) shown = Object.assign(emptyLike(value), shown, { [name]: hidden });
  }
  return shown;
}

/** The copy of an error inherits its message and stack. */
function emptyLike(value: object): object {
  if (value instanceof Error) return Object.create(value) as object;
  return Array.isArray(value) ? [] : {};
}

function wrap(logger: pino.Logger): Logger {
  return {
    debug: (fields, message) => logger.debug(fields, message),
    info: (fields, message) => logger.info(fields, message),
    warn: (fields, message) => logger.warn(fields, message),
    error: (fields, message) => logger.error(fields, message),
    child: (fields) => wrap(logger.child(masked(fields))),
    isDebug: () => logger.isLevelEnabled("debug"),
  };
}

/** Hears nothing; for tests. */
export const silentLogger: Logger = {
  debug: () => {},
  info: () => {},
  warn: () => {},
  error: () => {},
  child: () => silentLogger,
  isDebug: () => false,
};
