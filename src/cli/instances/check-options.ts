/** The options of `register`, `run` and `settings` that describe health checks. */

import { InvalidArgumentError, type Command } from "commander";
import type { CheckDeclaration } from "../../client/types.ts";
import { collectPair, duration, wholeNumber } from "../arguments.ts";

export interface CheckOptions {
  readonly check?: readonly CheckDeclaration[];
  readonly checkInterval?: number;
  readonly checkTimeout?: number;
  readonly checkFailures?: number;
  readonly checkSuccesses?: number;
  readonly checkHeader?: Readonly<Record<string, string>>;
  readonly checkSkipVerify?: true;
  readonly deregisterAfter?: number;
}

/** `what`: the beginning of the help for `--check`. */
export function addCheckOptions(command: Command, what: string): Command {
  return command
    .option(
      "--check <kind[:port][/path]>",
      `${what}; the kinds are ${Object.keys(kinds).join(", ")}`,
      collectCheck,
    )
    .option("--check-interval <time>", "the time between two probes (default: 10s)", duration)
    .option("--check-timeout <time>", "how long a probe may take (default: 2s)", duration)
    .option(
      "--check-failures <n>",
      "consecutive failures before the instance is down (default: 1)",
      wholeNumber,
    )
    .option("--check-successes <n>", "consecutive successes before it is up again (default: 1)", wholeNumber)
    .option("--check-header <name=value>", "a header for HTTP checks; may be repeated", collectPair)
    .option("--check-skip-verify", "checks with TLS accept any certificate")
    .option("--deregister-after <time>", "removes an instance whose check has failed for so long", duration)
    .hook("preAction", () => {
      const given = command.opts();
      const idle = command.options.find(
        (option) => /^--(check-|deregister-after)/.test(option.flags) && option.attributeName() in given,
      );
      if (idle !== undefined && !("check" in given)) command.error(`error: ${idle.long} needs --check`);
      const { check = [], checkHeader, checkSkipVerify } = command.opts<CheckOptions>();
      if (checkHeader !== undefined && !check.some(({ kind }) => kind === "http"))
        command.error("error: --check-header needs a --check of the kind http or https");
      if (checkSkipVerify === true && !check.some(({ tls }) => tls))
        command.error("error: --check-skip-verify needs a --check of the kind https, tls or grpcs");
    });
}

const kinds: Readonly<Record<string, CheckDeclaration>> = {
  http: { kind: "http" },
  https: { kind: "http", tls: true },
  tcp: { kind: "tcp" },
  tls: { kind: "tcp", tls: true },
  grpc: { kind: "grpc" },
  grpcs: { kind: "grpc", tls: true },
};

function collectCheck(text: string, previous: readonly CheckDeclaration[] = []): readonly CheckDeclaration[] {
  const [, name = "", port, path] = /^([a-z]+)(?::(\d{1,5}))?(\/.*)?$/.exec(text) ?? [];
  const kind = Object.hasOwn(kinds, name) ? kinds[name] : undefined;
  if (kind === undefined || (kind.kind === "tcp" && path !== undefined))
    throw new InvalidArgumentError("It must be like tcp, http/healthz, https:8443/ready or grpc/my.Service.");
  const rest = path === undefined ? {} : kind.kind === "http" ? { path } : { grpcService: path.slice(1) };
  return [...previous, { ...kind, ...(port !== undefined && { port: Number(port) }), ...rest }];
}

export function checksOf(options: CheckOptions): readonly CheckDeclaration[] {
  return (options.check ?? []).map((check) => ({
    ...check,
    intervalMs: options.checkInterval,
    timeoutMs: options.checkTimeout,
    failuresBeforeCritical: options.checkFailures,
    successesBeforePassing: options.checkSuccesses,
    headers: check.kind === "http" ? options.checkHeader : undefined,
    skipVerify: check.tls === true ? options.checkSkipVerify : undefined,
    deregisterAfterMs: options.deregisterAfter,
  }));
}

/** As `--check` takes it. */
export function writeCheck({ kind, tls = false, port, path = "", grpcService }: CheckDeclaration): string {
  const name = Object.keys(kinds).find(
    (one) => kinds[one]!.kind === kind && (kinds[one]!.tls ?? false) === tls,
  );
  return `${name}${port === undefined ? "" : `:${port}`}${grpcService === undefined ? path : `/${grpcService}`}`;
}
