/** Members refuse in the terms of the HTTP API. This says the same in the terms of the command line. */

import { exactTime } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { RegistryError } from "../../client/errors.ts";

/** The flag that gives each field of a body, or each parameter of a query, its value. */
const flags = new Map(
  Object.entries({
    ttlMs: "--ttl",
    tags: "--tag",
    metadata: "--meta",
    endsInMs: "--for",
    waitMs: "--wait",
    afterRevision: "--after",
    lifetimeMs: "--expires",
    overlapMs: "--overlap",
    peerUrl: "--peer-url",
    clientUrl: "--client-url",
    ifMd5: "--if-md5",
    ifRevision: "--if-revision",
    protectionMinInstances: "--min-instances",
    protectionMaxExpiredPercent: "--max-expired",
    protectionWindowMs: "--window",
    protectionHoldMs: "--hold",
    check: "--check",
    "check/intervalMs": "--check-interval",
    "check/timeoutMs": "--check-timeout",
    "check/failuresBeforeCritical": "--check-failures",
    "check/successesBeforePassing": "--check-successes",
    "check/headers": "--check-header",
    "check/deregisterAfterMs": "--deregister-after",
  }),
);

/** Fields that have the name of their flag. */
const sameNames = new Set(
  "by bytes group host instances limit namespace networks port prefix reason scheme status tag type version weight zone".split(
    " ",
  ),
);

export function refusalInWords({ errors, detail, subcode }: RegistryError): string {
  // The detail repeats the first error.
  if (errors.length > 0)
    return errors.map((error) => `${nameOf(error.pointer)} ${withTimes(error)}`).join("\n");
  return detailInFlags(detail, subcode);
}

/** For the `detail` of a problem document. */
export function detailInFlags(detail: string, subcode: RegistryError["subcode"]): string {
  if (subcode === "token_missing")
    return `This needs a token. Give it with --token, or in ROLLCALL_TOKEN. If the cluster has an issuer, run ${rollcall} login.`;
  if (subcode === "login_ended")
    return `This login has ended. Run ${rollcall} login, or ${rollcall} logout to go on without one.`;
  // The state machine stores its refusals for repeated writes, so members of all releases must word them alike.
  const worded = detail.replace(
    "has 1 instances; it can be removed when they are",
    "has 1 instance; it can be removed when that is",
  );
  return worded.replaceAll(/GET \/v1\/cluster(?![\w/])/g, `${rollcall} members`);
}

/** For a command that goes on trying. */
export function failureInWords(error: Error): string {
  if (!(error instanceof RegistryError)) return error.message;
  return `${error.server === null ? "" : `${error.server}: `}${refusalInWords(error)}`;
}

function nameOf(pointer: string): string {
  const [field = "", ...parts] = pointer
    .replace(/^\//, "")
    .replace(/^checks(\/\d+)?/, "check")
    .split("/");
  const flag =
    flags.get(`${field}/${parts[0]}`) ?? flags.get(field) ?? (sameNames.has(field) ? `--${field}` : null);
  if (flag === null)
    // An argument, or a place in the file of `register --file`.
    return field === "" || parts.length > 0 ? pointer : `The ${field}`;
  return flag === "--check" && parts.length > 0 ? `The ${parts[0]} of --check` : flag;
}

function withTimes({ pointer, detail }: RegistryError["errors"][number]): string {
  // Every value of a query is text. In a body, the quotes are the mistake.
  if (pointer.startsWith("/") && /integer.*; got "\d+"$/.test(detail))
    return `${detail}. Write the number without quotes`;
  return detail.replace(
    /an integer from (\d+) to (\d+), in milliseconds; got "?(\d+)"?$/,
    (_, min: string, max: string, got: string) =>
      `a time from ${exactTime(Number(min))} to ${exactTime(Number(max))}; got ${exactTime(Number(got))}`,
  );
}
