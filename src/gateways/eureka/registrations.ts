/**
 * Handles the writes of Eureka's clients: registrations, heartbeats, metadata, and a status that overrides their own.
 */

import { z } from "zod";
import type { Answer } from "../../ports/answer.ts";
import { bodyLimits, readText } from "../../ports/body.ts";
import { parseJson, parseWith } from "../../serving/input/json.ts";
import { invalidArgument } from "../../serving/input/invalid.ts";
import { registration, toDeclaration } from "../../serving/input/registration.ts";
import { registerInstance, renew, submit } from "../../serving/submit.ts";
import { registryLimits } from "../../registry/limits.ts";
import type { Declaration, InstanceKey, InstanceStatus } from "../../registry/model.ts";
import { overrideStatusOf, type GatewayCall } from "../call.ts";
import { namespace, serviceOf } from "./call.ts";
import { eurekaPrefix, onlyOfEureka, statusFrom, usualFields } from "./instances.ts";
import { readXml } from "./xml.ts";

/** Clients write numbers and truth values in both ways. */
const plain = z.union([z.string(), z.number(), z.boolean()]).transform(String);
const optional = plain.nullish().transform((value) => value ?? "");

/** `8080`, or with whether it is used: `{"$": 8080, "@enabled": "true"}`. */
const port = z
  .union([
    plain.transform((number) => ({ number, isEnabled: true })),
    z
      .object({ $: plain, "@enabled": plain.default("true") })
      .transform(({ $, "@enabled": enabled }) => ({ number: $, isEnabled: enabled === "true" })),
  ])
  .nullish();

/** The fields of an instance that have a meaning here. Others are accepted, and not kept. */
const registrationBody = z.object({
  instance: z.object({
    instanceId: optional,
    hostName: optional,
    ipAddr: optional,
    status: plain.default("UP"),
    port,
    securePort: port,
    leaseInfo: z.object({ durationInSecs: plain.nullish() }).nullish(),
    metadata: z.record(z.string(), optional).nullish(),
    vipAddress: optional,
    secureVipAddress: optional,
    homePageUrl: optional,
    statusPageUrl: optional,
    healthCheckUrl: optional,
  }),
});

type RegistrationRequest = z.output<typeof registrationBody>["instance"];

/** The lease that Eureka's clients expect if they do not set one. */
const leaseSecondsDefault = 90;

const done = { kind: "whole", status: 200, headers: {}, content: null } as const satisfies Answer;

export async function register(call: GatewayCall): Promise<Answer> {
  const text = await readText(call.exchange, { bytesMax: bodyLimits.bytesMax, ...call.arrival });
  const body = text.trimStart().startsWith("<") ? readXml(text) : parseJson(text);
  const { instance } = parseWith(registrationBody, body);
  // Without an id, the host stands for the instance, also in the paths that the client uses.
  const id = instance.instanceId === "" ? hostOf(instance) : instance.instanceId;
  const declared = declarationOf(instance, serviceOf(call.names) ?? "");
  await registerInstance(call, { ...keyOf(call, id), declared });
  // Clients take no other status for a success.
  return { ...done, status: 204 };
}

/** It never changes the status, as with Eureka. After a 404, the client registers again. */
export async function beat(call: GatewayCall): Promise<Answer> {
  await renew(call, { key: keyOf(call), incarnation: null, status: null });
  return done;
}

export async function deregister(call: GatewayCall): Promise<Answer> {
  await submit(call, { kind: "deregister", ...keyOf(call), incarnation: null });
  return done;
}

/** Each query parameter is one pair. */
export async function setMetadata(call: GatewayCall): Promise<Answer> {
  const metadata = [...call.query];
  const change = { changes: { metadata }, incarnation: null, ifRevision: null };
  await submit(call, { kind: "patch", ...keyOf(call), ...change });
  return done;
}

export async function overrideStatus(call: GatewayCall): Promise<Answer> {
  const value = call.query.get("value") ?? "";
  if (value === "") throw invalidArgument([{ pointer: "value", detail: "is missing" }]);
  return override(call, statusFrom(value));
}

export function removeStatusOverride(call: GatewayCall): Promise<Answer> {
  return override(call, null);
}

/** Other overrides of an operator stay. */
async function override(call: GatewayCall, status: InstanceStatus | null): Promise<Answer> {
  await overrideStatusOf(call, keyOf(call), status, "status set through Eureka's API");
  return done;
}

function declarationOf(instance: RegistrationRequest, service: string): Declaration {
  const host = hostOf(instance);
  const isSecure = instance.port?.isEnabled !== true && instance.securePort?.isEnabled === true;
  const port = Number((isSecure ? instance.securePort : instance.port)?.number ?? Number.NaN);
  const { ttlMsMin, ttlMsMax } = registryLimits;
  const ttlMs = 1_000 * Number(instance.leaseInfo?.durationInSecs ?? leaseSecondsDefault);
  const { "@class": _, zone = "", version = "", ...metadata } = instance.metadata ?? {};
  const scheme = isSecure ? "https" : null;
  return toDeclaration(
    parseWith(registration, {
      host,
      port,
      ...(scheme !== null && { scheme }),
      ...(zone !== "" && { zone }),
      ...(version !== "" && { version }),
      metadata: { ...metadata, ...onlyForEureka(instance, usualFields(service, { host, port, scheme })) },
      status: statusFrom(instance.status),
      ttlMs: Math.min(Math.max(ttlMs, ttlMsMin), ttlMsMax),
    }),
  );
}

function hostOf({ hostName, ipAddr }: RegistrationRequest): string {
  return hostName === "" ? ipAddr : hostName;
}

/** Fields that only Eureka's clients read become metadata, unless `instanceJson` would write the same without it. */
function onlyForEureka(
  instance: RegistrationRequest,
  usual: Readonly<Record<(typeof onlyOfEureka)[number], string>>,
) {
  return Object.fromEntries(
    onlyOfEureka
      .filter((field) => !["", usual[field]].includes(instance[field]))
      .map((field) => [eurekaPrefix + field, instance[field]]),
  );
}

function keyOf({ names }: GatewayCall, id = names["id"] ?? ""): InstanceKey {
  return { namespace, service: serviceOf(names) ?? "", id };
}
