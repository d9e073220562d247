/** Translates Consul's check definitions to the checks of the registry. */

import { unescape } from "node:querystring";
import { hostOfUrl, withoutBrackets } from "../../../base/lib/host-and-port.ts";
import type {
  CheckDefinition,
  DeclaredCheck,
  HttpCheck,
  ProbeCheck,
  ProbeTls,
  TtlCheck,
} from "../../../state/registry/checks.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import { invalidArgument, preview } from "../../../serving/input/invalid.ts";
import type { CheckFields } from "./definition-schemas.ts";
import { durationMs, isZero } from "../go-formats/values.ts";
import { seenFrom } from "../machine.ts";

/** Consul's defaults, and the shortest time that it waits before it removes a critical service. */
const intervalMsDefault = 10_000;
const timeoutMsDefault = 10_000;
const deregisterAfterMsMin = 60_000;

/** The checks of a service registration. Throws `invalid_argument`. */
export function serviceChecks(
  given: readonly (CheckFields | null | undefined)[],
  service: { readonly id: string; readonly name: string },
  machine: string,
): DeclaredCheck[] {
  return namedChecks(given, service).map(([check, names]) => checkOf(check, names, machine));
}

/** Each check of a service, with the id and the name that Consul gives it. */
export function namedChecks<Given extends CheckFields>(
  given: readonly (Given | null | undefined)[],
  service: { readonly id: string; readonly name: string },
): [Given, Pick<CheckDefinition, "id" | "name">][] {
  // Go clients may send a check without any content, which stands for none.
  const meant = given.filter((check): check is Given => !isZero(check));
  return meant.map((check, i) => {
    const id = check.CheckID || check.ID || `service:${service.id}${meant.length > 1 ? `:${i + 1}` : ""}`;
    return [check, { id, name: check.Name || `Service '${service.name}' check` }];
  });
}

/** `machine` registers the check. Throws `invalid_argument`. */
export function checkOf(
  given: CheckFields,
  names: Pick<CheckDefinition, "id" | "name">,
  machine: string,
): DeclaredCheck {
  const definition = definitionOf(given, names, machine);
  return given.Status ? { definition, initial: { status: given.Status, output: "" } } : { definition };
}

function timeOf(
  given: CheckFields,
  field: "TTL" | "Interval" | "Timeout" | "DeregisterCriticalServiceAfter",
): number {
  return Math.min(
    Math.max(durationMs(given[field], `/Check/${field}`) ?? 0, 0),
    registryLimits.checkTimeMsMax,
  );
}

/** What checks of all kinds have. */
export function commonOf(given: CheckFields, names: Pick<CheckDefinition, "id" | "name">) {
  const criticalMs = timeOf(given, "DeregisterCriticalServiceAfter");
  const deregisterAfterMs = criticalMs === 0 ? null : Math.max(criticalMs, deregisterAfterMsMin);
  return { ...names, notes: given.Notes, deregisterAfterMs };
}

/** When a probe or a script runs, and how many results change its status. */
export function scheduleOf(given: CheckFields) {
  const failuresBeforeCritical = Math.max(given.FailuresBeforeCritical, 1);
  if (given.FailuresBeforeWarning > failuresBeforeCritical)
    throw wrong("FailuresBeforeWarning", "may not be higher than FailuresBeforeCritical");
  return {
    intervalMs: Math.max(timeOf(given, "Interval") || intervalMsDefault, registryLimits.checkIntervalMsMin),
    timeoutMs: Math.min(timeOf(given, "Timeout") || timeoutMsDefault, registryLimits.checkTimeoutMsMax),
    successesBeforePassing: Math.max(given.SuccessBeforePassing, 1),
    failuresBeforeWarning: given.FailuresBeforeWarning || failuresBeforeCritical,
    failuresBeforeCritical,
  };
}

export function definitionOf(
  given: CheckFields,
  names: Pick<CheckDefinition, "id" | "name">,
  machine: string,
): ProbeCheck | TtlCheck {
  const common = commonOf(given, names);
  const ttlMs = timeOf(given, "TTL");
  if (ttlMs > 0) return { kind: "ttl", ...common, ttlMs };

  const probe = { ...common, ...scheduleOf(given) };
  const tls = { verify: !given.TLSSkipVerify, serverName: given.TLSServerName || null };
  if (given.HTTP !== "") return { kind: "http", ...probe, ...requestOf(given, tls, machine) };
  if (given.TCP !== "")
    return {
      kind: "tcp",
      ...probe,
      ...endpointOf("TCP", given.TCP, machine),
      tls: given.TCPUseTLS ? tls : null,
    };
  if (given.GRPC === "")
    throw invalidArgument([{ pointer: "/Check", detail: "must have one of TTL, HTTP, TCP and GRPC" }]);
  const [address = "", service = ""] = given.GRPC.split(/\/(.*)/s);
  const endpoint = endpointOf("GRPC", address, machine);
  return { kind: "grpc", ...probe, ...endpoint, tls: given.GRPCUseTLS ? tls : null, service };
}

type Request = Pick<
  HttpCheck,
  "host" | "port" | "tls" | "path" | "method" | "headers" | "body" | "followsRedirects" | "redirectTls"
>;

function requestOf(given: CheckFields, tls: ProbeTls, machine: string): Request {
  // Go accepts a URL without a host, and an IPv4 address in brackets, which Fabio writes.
  const url = URL.parse(
    given.HTTP.replace(/^(\w+:\/\/)\[([\d.]+)\]/, "$1$2").replace(
      /^\w+:\/\/(?=:)/,
      (scheme) => `${scheme}0.0.0.0`,
    ),
  );
  if (url === null || !/^https?:$/.test(url.protocol))
    throw wrong("HTTP", `must be a URL that begins with http:// or https://, not ${preview(given.HTTP)}`);
  const isTls = url.protocol === "https:";
  const headers = Object.entries(given.Header ?? {}).flatMap(([name, values]) =>
    values.map((value) => [name, value] as const),
  );
  if (url.username !== "" && !headers.some(([name]) => name.toLowerCase() === "authorization")) {
    const login = Buffer.from(unescape(`${url.username}:${url.password}`));
    headers.push(["Authorization", `Basic ${login.toString("base64")}`]);
  }
  return {
    host: seenFrom(hostOfUrl(url), machine),
    port: Number(url.port || (isTls ? 443 : 80)),
    tls: isTls ? tls : null,
    path: url.pathname + url.search,
    method: given.Method || "GET",
    headers,
    body: given.Body,
    followsRedirects: !given.DisableRedirects,
    ...(!isTls && (!tls.verify || tls.serverName !== null) && { redirectTls: tls }),
  };
}

function endpointOf(field: string, address: string, machine: string): { host: string; port: number } {
  const [, host, port] = /^(\[[\da-f:.]+\]|[^\s:/[\]]*):(\d+)$/i.exec(address) ?? [];
  if (host === undefined || Number(port) > 65_535)
    throw wrong(field, `must be HOST:PORT with a port up to 65535, not ${preview(address)}`);
  return { host: seenFrom(withoutBrackets(host), machine), port: Number(port) };
}

function wrong(field: string, detail: string): Error {
  return invalidArgument([{ pointer: `/Check/${field}`, detail }]);
}
