/** Answers the reads of Eureka's clients: all applications, recent changes, one application, or one instance. */

import { preferred } from "../../ports/accept.ts";
import type { Answer, AnswerHeaders } from "../../ports/answer.ts";
import { RollcallError } from "../../lib/errors.ts";
import type { MachineView } from "../../machine/view.ts";
import type { Instance } from "../../registry/model.ts";
import type { GatewayCall } from "../call.ts";
import { instancesIn, instancesNamed } from "../services.ts";
import { namespace } from "./call.ts";
import { applicationsJson, hashcodeOf, instanceJson, type InstanceJson } from "./instances.ts";
import { areChangesMissing, recentChanges } from "./recent-changes.ts";
import { writeXml } from "./xml.ts";

export function allApplications(call: GatewayCall): Answer {
  return answerEncodedOnce(call, "all", (registry, present) => applicationsWith(registry, present));
}

/** Only what has changed, but the hash code of everything. */
export function changedApplications(call: GatewayCall): Answer {
  const isMissingSome = areChangesMissing(call.member.registry);
  return answerEncodedOnce(call, `changes ${isMissingSome}`, (registry, present) => ({
    ...applicationsWith(registry, present, recentChanges(registry)),
    // Clients do not have this hash code, so they read everything again.
    ...(isMissingSome && { apps__hashcode: "MISSING_1_" }),
  }));
}

/** Every client asks every 30 s, so an answer is encoded once for each revision. */
function answerEncodedOnce(
  call: GatewayCall,
  what: string,
  list: (registry: MachineView, present: readonly Instance[]) => object,
): Answer {
  const { answers, exchange, member } = call;
  const { registry } = member;
  const isJson = wantsJson(call);
  const key = `eureka ${what} ${isJson}`;
  const { body, headers } = answers.answer(exchange.request, key, registry.revision, () =>
    encoded(isJson, "applications", list(registry, instancesIn(registry, namespace))),
  );
  return answerWith(isJson, body, headers);
}

export function oneApplication(call: GatewayCall): Answer {
  const [application] = applicationsJson(ofApplication(call).map((instance) => instanceJson(instance)));
  return answer(call, "application", application ?? notFound());
}

export function oneInstance(call: GatewayCall): Answer {
  const instance = ofApplication(call).find(({ id }) => id === call.names["id"]) ?? notFound();
  return answer(call, "instance", instanceJson(instance));
}

export function instanceById(call: GatewayCall): Answer {
  const instance =
    instancesIn(call.member.registry, namespace).find(({ id }) => id === call.names["id"]) ?? notFound();
  return answer(call, "instance", instanceJson(instance));
}

export function byVip(call: GatewayCall): Answer {
  return withAddress(call, ({ vipAddress }) => vipAddress);
}

export function bySecureVip(call: GatewayCall): Answer {
  return withAddress(call, ({ secureVipAddress }) => secureVipAddress);
}

/** An instance may have several virtual addresses, separated by commas. */
function withAddress(call: GatewayCall, addresses: (instance: InstanceJson) => string): Answer {
  const { vip = "" } = call.names;
  const found = instancesIn(call.member.registry, namespace).filter((instance) =>
    addresses(instanceJson(instance)).split(",").includes(vip),
  );
  if (found.length === 0) notFound();
  return answer(call, "applications", applicationsWith(call.member.registry, found));
}

/** The hash code describes all of `present`, also if others are listed. */
function applicationsWith(
  { revision }: MachineView,
  present: readonly Instance[],
  listed = present.map((instance) => instanceJson(instance)),
): object {
  return {
    versions__delta: String(revision),
    apps__hashcode: hashcodeOf(present),
    application: applicationsJson(listed),
  };
}

function ofApplication({ names, member, grant }: GatewayCall): Instance[] {
  const found = instancesNamed(member.registry, namespace, names["app"] ?? "");
  grant.mustReach(found);
  return found;
}

function notFound(): never {
  throw new RollcallError("not_registered", "There is no such application or instance.");
}

function answer(call: GatewayCall, name: string, value: object): Answer {
  const isJson = wantsJson(call);
  return answerWith(isJson, encoded(isJson, name, value));
}

/** Eureka's server writes XML unless it is told otherwise. */
function wantsJson({ exchange }: GatewayCall): boolean {
  return (
    preferred(exchange.request.headers.accept, ["application/xml", "application/json"]) === "application/json"
  );
}

function encoded(isJson: boolean, name: string, value: object): string {
  return isJson ? JSON.stringify({ [name]: value }) : writeXml(name, value);
}

function answerWith(isJson: boolean, body: string | Uint8Array, headers: AnswerHeaders = {}): Answer {
  const mediaType = isJson ? "application/json" : "application/xml";
  return { kind: "whole", status: 200, headers, content: { mediaType, body } };
}
