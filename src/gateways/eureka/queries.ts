/** Answers the reads of Eureka's clients: all applications, recent changes, one application, or one instance. */

import { preferred } from "../../ports/accept.ts";
import { encodedOnce } from "../../ports/answer-cache.ts";
import type { Answer, AnswerHeaders } from "../../ports/answer.ts";
import { RollcallError } from "../../lib/errors.ts";
import type { Instance } from "../../registry/model.ts";
import type { Caller, Core } from "../../serving/contract.ts";
import { serviceResource } from "../../serving/rights.ts";
import type { GatewayCall } from "../call.ts";
import { InstanceFeed } from "../instance-feed.ts";
import { instancesIn, instancesNamed } from "../services.ts";
import { Applications, hashcodeOf, type Lookup } from "./applications.ts";
import { serviceOf } from "./call.ts";
import { applicationsJson, instanceJson } from "./instances.ts";
import { ChangeWindow, recentChanges } from "./recent-changes.ts";
import { writeXml } from "./xml.ts";

class ApplicationsFeed extends InstanceFeed<Applications> {
  constructor(core: Core) {
    super(core, () => new Applications());
  }
}

export function allApplications(call: GatewayCall): Answer {
  const { caller } = call;
  return answerEncodedOnce(call, "all", () => listOf(caller, instancesIn(caller.registry, caller.namespace)));
}

/** Only what has changed, but the hash code of everything. */
export function changedApplications(call: GatewayCall): Answer {
  const { caller } = call;
  const { registry, namespace } = caller;
  const isMissingSome = caller.core.shared(ChangeWindow).isIncomplete(registry);
  return answerEncodedOnce(call, `changes ${isMissingSome}`, () => ({
    versions__delta: String(registry.revision),
    // No client has this hash code, so all of them fetch everything.
    apps__hashcode: isMissingSome ? "MISSING_1_" : hashcodeFor(caller),
    application: applicationsJson(recentChanges(registry, namespace)),
  }));
}

function hashcodeFor({ core, registry, namespace, rights }: Caller): string {
  if (!rights.sees(serviceResource({ namespace, service: "" })))
    return hashcodeOf(instancesIn(registry, namespace));
  return core.shared(ApplicationsFeed).indexOf(namespace).hashcode;
}

/** Every client asks every 30 s, so a response is encoded once for each revision. */
function answerEncodedOnce(call: GatewayCall, what: string, list: () => object): Answer {
  const { core, namespace, registry } = call.caller;
  core.clients.reads(call.caller, { namespace, prefix: "" });
  const isJson = wantsJson(call);
  const { body, headers } = encodedOnce(
    call,
    `eureka ${namespace} ${what} ${isJson}`,
    registry.revision,
    () => encoded(isJson, "applications", list()),
  );
  return answerWith(isJson, body, headers);
}

export function oneApplication(call: GatewayCall): Answer {
  const { registry, namespace } = call.caller;
  const instances = instancesNamed(registry, namespace, serviceOf(call.names));
  call.caller.core.clients.found(call.caller, instances);
  const [application] = applicationsJson(instances.map((instance) => instanceJson(instance)));
  return answer(call, "application", application ?? notFound(call));
}

export function oneInstance(call: GatewayCall): Answer {
  const { registry, namespace } = call.caller;
  const { id = "" } = call.names;
  const [instance] = registry
    .spellings(namespace, serviceOf(call.names))
    .flatMap((service) => registry.instance({ namespace, service, id }) ?? []);
  return answer(call, "instance", instanceJson(instance ?? notFound(call)));
}

export function instanceById(call: GatewayCall): Answer {
  const [instance] = find(call.caller, "id", call.names["id"]);
  return answer(call, "instance", instanceJson(instance ?? notFound(call)));
}

export function byVip(call: GatewayCall): Answer {
  return withAddress(call, "vipAddress");
}

export function bySecureVip(call: GatewayCall): Answer {
  return withAddress(call, "secureVipAddress");
}

/** An address without instances has an empty list. After a 404, Java's client would keep its old list. */
function withAddress(call: GatewayCall, lookup: Lookup): Answer {
  const instances = find(call.caller, lookup, call.names["vip"]);
  call.caller.core.clients.found(call.caller, instances);
  return answer(call, "applications", listOf(call.caller, instances));
}

function find({ core, namespace, rights }: Caller, lookup: Lookup, value = ""): readonly Instance[] {
  const found = core.shared(ApplicationsFeed).indexOf(namespace).find(lookup, value);
  return found.filter((instance) => rights.sees(serviceResource(instance)));
}

function listOf(caller: Caller, instances: readonly Instance[]): object {
  if (instances.length === 0) caller.confirmAbsence();
  return {
    versions__delta: String(caller.registry.revision),
    apps__hashcode: hashcodeOf(instances),
    application: applicationsJson(instances.map((instance) => instanceJson(instance))),
  };
}

function notFound({ caller }: GatewayCall): never {
  caller.confirmAbsence();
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
