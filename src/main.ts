/**
 * `rollcall serve`: one member in the foreground. The only place that reads the environment and handles
 * signals.
 */

import { constants } from "node:os";
import type { Config, OptionName } from "./base/config/options.ts";
import { readConfig } from "./base/config/read-config.ts";
import { readConfigFile } from "./base/config/read-file.ts";
import { ConfigError } from "./base/config/start-error.ts";
import { readAccess } from "./member/credentials.ts";
import { Member } from "./member/member.ts";
import type { OptionsFile } from "./member/next-start.ts";
import { createLogger, silentLogger, type Logger, type RootLogger } from "./base/observability/logger.ts";
import { onStopSignals } from "./cluster/runtime/stop-signals.ts";

export interface GivenOptions {
  readonly flags: Readonly<Partial<Record<OptionName, string>>>;
  readonly configPath: string | null;
  /** The option of the command line, which a member needs only for `--join`. */
  readonly caFile: string | undefined;
}

/** Runs one member until it is told to stop. Rejects with a StartError, whose message is for the operator. */
export async function serveMember(given: GivenOptions): Promise<void> {
  // Files that this process creates are readable by its user only.
  process.umask(0o077);
  const path = given.configPath;
  const read = (): Config => configOf(given);
  const config = read();
  const logger = createLogger({
    level: config.logLevel,
    format: config.logFormat,
    fields: { member: config.id },
  });
  process.on("uncaughtExceptionMonitor", (error) => {
    logger.error({ err: error }, "crashed");
    logger.writeNow();
  });
  try {
    const starting = start(config, logger, path === null ? null : { path, read });
    stopOnSignals(starting, config.shutdownDelayMs + config.shutdownMs, logger);
    const member = await starting;
    await member.ended;
  } finally {
    await logger.written();
  }
}

/** Reads the options and the files that they name, as a start does. Each reason is for the operator. */
export function whyStartFails(given: GivenOptions): readonly string[] {
  try {
    readAccess(configOf(given), silentLogger);
    return [];
  } catch (error) {
    if (error instanceof ConfigError) return error.problems;
    throw error;
  }
}

function configOf({ flags, configPath: path, caFile }: GivenOptions): Config {
  const config = readConfig({ flags, env: process.env, file: path === null ? null : readConfigFile(path) });
  if (caFile !== undefined && config.joinTokenFile !== null && config.join?.startsWith("http:"))
    throw new ConfigError([
      `--ca-file names a CA, but the token of --join would go to ${config.join} without TLS. Write https://, or do without --ca-file and ROLLCALL_CA_FILE.`,
    ]);
  return config;
}

async function start(config: Config, logger: Logger, optionsFile: OptionsFile | null): Promise<Member> {
  const member = await Member.create(config, logger, optionsFile);
  await member.start();
  return member;
}

/**
 * The first signal stops the member gracefully, within `shutdownMs`; a second one ends the process at once. A
 * signal that comes during the start takes effect when the member has started. SIGHUP has it read its certificates and
 * tokens again.
 */
function stopOnSignals(starting: Promise<Member>, shutdownMs: number, logger: RootLogger): void {
  // A failed start is reported where it is awaited.
  const whenStarted = (act: (member: Member) => unknown) => void starting.then(act, () => {});
  let isStopping = false;
  onStopSignals(
    (signal) => {
      if (isStopping) {
        logger.warn({ signal }, "second signal: exiting without a graceful stop");
        logger.writeNow();
        process.exit(128 + constants.signals[signal]);
      }
      isStopping = true;
      logger.info({ signal }, "stopping");
      setTimeout(() => {
        logger.error({ shutdownMs }, "graceful stop timed out: exiting");
        logger.writeNow();
        process.exit(1);
      }, shutdownMs).unref();
      whenStarted((member) => member.stop());
    },
    () => whenStarted((member) => member.reloadCredentials()),
  );
}
