/** Naming for clients of Nacos 1: they keep their instances by heartbeats, and ask for lists again and again. */

import { z } from "zod";
import { json, text, type Answer } from "../../ports/answer.ts";
import { parseJson, parseWith } from "../../serving/input/json.ts";
import { registerInstance, renew } from "../../serving/submit.ts";
import { RollcallError } from "../../lib/errors.ts";
import { hostAndPort } from "../../lib/host-and-port.ts";
import { registryLimits } from "../../registry/limits.ts";
import type { HealthRules, InstanceKey } from "../../registry/model.ts";
import type { ChecksToRun } from "../consul/checks/definitions.ts";
import { mayRunChecks } from "../consul/checks/runner.ts";
import type { HttpCall } from "./http-call.ts";
import {
  declarationOf,
  givenInstance,
  hostsOf,
  infoForHttp,
  serviceInfo,
  type GivenInstance,
} from "./instances.ts";
import { serviceOf, servicesOf } from "./names.ts";
import { pushByUdp } from "./udp-pushes.ts";

export async function register(call: HttpCall): Promise<Answer> {
  const { parameters, member } = call;
  const metadata = parameters.text("metadata");
  const given = parseWith(givenInstance, {
    ip: parameters.text("ip"),
    port: parameters.number("port"),
    weight: parameters.number("weight"),
    enabled: parameters.flag("enabled") ?? parameters.flag("enable"),
    healthy: parameters.flag("healthy"),
    clusterName: parameters.text("clusterName"),
    metadata: metadata === "" ? {} : parseJson(metadata),
  });
  const isPersistent = parameters.flag("ephemeral") === false;
  if (isPersistent) mayRunChecks(call, member.registry.instance(keyOf(call, idIn(call))));
  await registerWith(call, given, isPersistent ? checked(given) : kept(given));
  return text(200, "ok");
}

interface Lease {
  readonly ttlMs: number;
  readonly health: HealthRules;
}

/** Without heartbeats an instance is unhealthy first, and gone later. */
function kept({ metadata }: GivenInstance): Lease {
  const { ttlMsMin, ttlMsMax } = registryLimits;
  const unhealthyMs = Number(metadata?.["preserved.heart.beat.timeout"] ?? 15_000);
  const goneMs = Number(metadata?.["preserved.ip.delete.timeout"] ?? 30_000);
  const ttlMs = Math.min(Math.max(unhealthyMs || 15_000, ttlMsMin), ttlMsMax);
  const keepDownMs = Math.min(Math.max((goneMs || 30_000) - ttlMs, 0), ttlMsMax);
  return { ttlMs, health: { keepDownMs, checks: "" } };
}

/** A persistent instance has no heartbeats. Its lease is renewed each time that its port answers. */
function checked({ ip: host, port }: GivenInstance): Lease {
  const targets = [{ kind: "tcp", host, port }] as const;
  const checks = JSON.stringify({ intervalMs: 2_000, timeoutMs: 1_000, targets } satisfies ChecksToRun);
  // One check may fail, and a new leader needs time to begin.
  return { ttlMs: 10_000, health: { keepDownMs: registryLimits.ttlMsMax, checks } };
}

async function registerWith(call: HttpCall, given: GivenInstance, { ttlMs, health }: Lease): Promise<void> {
  const declared = declarationOf(given, ttlMs);
  await registerInstance(call, { ...keyOf(call, hostAndPort(declared)), declared, health });
}

function keyOf({ namespace, service }: HttpCall, id: string): InstanceKey {
  return { namespace, service: serviceOf(service), id };
}

export async function deregister(call: HttpCall): Promise<Answer> {
  const key = keyOf(call, idIn(call));
  const result = await call.member.submit({ kind: "deregister", ...key, incarnation: null }, call.options);
  if (!result.ok && result.code !== "not_registered") throw new RollcallError(result.code, result.detail);
  return text(200, "ok");
}

function idIn({ parameters }: HttpCall): string {
  return hostAndPort({ host: parameters.text("ip"), port: parameters.number("port") ?? 0 });
}

const beatInfo = z.object({ ...givenInstance.shape, cluster: givenInstance.shape.clusterName });

/** Nacos' codes: the instance is there, or it is not, and the client registers it again. */
const beatCodes = { ok: 10_200, notFound: 20_404 } as const;

export async function beat(call: HttpCall): Promise<Answer> {
  const info = call.parameters.text("beat");
  const given = info === "" ? null : parseWith(beatInfo, parseJson(info));
  const key = keyOf(call, given === null ? idIn(call) : hostAndPort({ host: given.ip, port: given.port }));
  const instance = call.member.registry.instance(key);
  let code: number = beatCodes.ok;
  // The first heartbeat after a pause also makes the instance healthy again.
  const status = instance?.suspect === true && instance.declared.status === "down" ? "up" : null;
  try {
    await renew(call, { key, incarnation: null, status });
  } catch (error) {
    if (!(error instanceof RollcallError) || error.code !== "not_registered") throw error;
    // A whole heartbeat is a registration, too.
    if (given === null) code = beatCodes.notFound;
    else await registerWith(call, { ...given, clusterName: given.cluster }, kept(given));
  }
  return json(200, { clientBeatInterval: 5_000, code, lightBeatEnabled: true });
}

export function list(call: HttpCall): Answer {
  const { namespace, service, parameters, member } = call;
  const clusters = parameters.text("clusters");
  const healthyOnly = parameters.flag("healthyOnly") === true;
  const wanted = { namespace, service, clusters, healthyOnly };
  const udpPort = parameters.number("udpPort") ?? 0;
  if (udpPort !== 0 && !healthyOnly) pushByUdp(call, wanted, udpPort);
  return json(200, infoForHttp(serviceInfo(wanted, hostsOf(member.registry, wanted), Date.now())));
}

export function read(call: HttpCall): Answer {
  const { namespace, service, member } = call;
  const hosts = hostsOf(member.registry, { namespace, service, clusters: "", healthyOnly: false });
  const found = hosts.find(({ ip, port }) => hostAndPort({ host: ip, port }) === idIn(call));
  if (found === undefined) return text(404, "no matched ip found!");
  return json(200, { ...found, service: found.serviceName });
}

export function listServices({ namespace, parameters, member, grant }: HttpCall): Answer {
  // The answer has all of them, whichever service the request names.
  grant.mustReach([{ namespace, service: "", isPrefix: true }]);
  const names = servicesOf(member.registry, namespace, parameters.text("groupName"));
  const pageSize = parameters.number("pageSize") ?? 20;
  const first = ((parameters.number("pageNo") ?? 1) - 1) * pageSize;
  return json(200, { count: names.length, doms: names.slice(first, first + pageSize) });
}

export function tellHealth(): Answer {
  return json(200, { status: "UP" });
}
