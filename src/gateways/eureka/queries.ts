/** Answers the reads of Eureka's clients: all applications, recent changes, one application, or one instance. */

import { preferred } from "../../ports/accept.ts";
import type { Answer, AnswerHeaders } from "../../ports/answer.ts";
import { RollcallError } from "../../lib/errors.ts";
import type { MachineView } from "../../machine/view.ts";
import type { Instance } from "../../registry/model.ts";
import type { GatewayCall } from "../call.ts";
import { InstanceFeed } from "../instance-feed.ts";
import { instancesIn, instancesNamed } from "../services.ts";
import { Applications, hashcodeOf, type Lookup } from "./applications.ts";
import { namespace } from "./call.ts";
import { applicationsJson, instanceJson } from "./instances.ts";
import { areChangesMissing, recentChanges } from "./recent-changes.ts";
import { writeXml } from "./xml.ts";

const feeds = new WeakMap<MachineView, InstanceFeed<Applications>>();

function applicationsOf({ member: { registry } }: GatewayCall): Applications {
  const feed = feeds.get(registry) ?? new InstanceFeed(() => new Applications());
  feeds.set(registry, feed);
  return feed.indexOf(registry, namespace);
}

export function allApplications(call: GatewayCall): Answer {
  return answerEncodedOnce(call, "all", () => listOf(call, instancesIn(call.member.registry, namespace)));
}

/** Only what has changed, but the hash code of everything. */
export function changedApplications(call: GatewayCall): Answer {
  const { registry } = call.member;
  const isMissingSome = areChangesMissing(registry);
  return answerEncodedOnce(call, `changes ${isMissingSome}`, () => ({
    versions__delta: String(registry.revision),
    // No client has this hash code, so all of them fetch everything.
    apps__hashcode: isMissingSome ? "MISSING_1_" : applicationsOf(call).hashcode,
    application: applicationsJson(recentChanges(registry)),
  }));
}

/** Every client asks every 30 s, so a response is encoded once for each revision. */
function answerEncodedOnce(call: GatewayCall, what: string, list: () => object): Answer {
  const { answers, exchange, member } = call;
  const isJson = wantsJson(call);
  const key = `eureka ${what} ${isJson}`;
  const { body, headers } = answers.answer(exchange.request, key, member.registry.revision, () =>
    encoded(isJson, "applications", list()),
  );
  return answerWith(isJson, body, headers);
}

export function oneApplication(call: GatewayCall): Answer {
  const [application] = applicationsJson(ofApplication(call).map((instance) => instanceJson(instance)));
  return answer(call, "application", application ?? notFound());
}

export function oneInstance(call: GatewayCall): Answer {
  const {
    names,
    member: { registry },
    grant,
  } = call;
  const { app = "", id = "" } = names;
  const found = registry
    .spellings(namespace, app)
    .flatMap((service) => registry.instance({ namespace, service, id }) ?? []);
  grant.mustReach(found);
  return answer(call, "instance", instanceJson(found[0] ?? notFound()));
}

export function instanceById(call: GatewayCall): Answer {
  const [instance] = applicationsOf(call).find("id", call.names["id"] ?? "");
  return answer(call, "instance", instanceJson(instance ?? notFound()));
}

export function byVip(call: GatewayCall): Answer {
  return withAddress(call, "vipAddress");
}

export function bySecureVip(call: GatewayCall): Answer {
  return withAddress(call, "secureVipAddress");
}

/** An address without instances has an empty list. After a 404, Java's client would keep its old list. */
function withAddress(call: GatewayCall, lookup: Lookup): Answer {
  return answer(
    call,
    "applications",
    listOf(call, applicationsOf(call).find(lookup, call.names["vip"] ?? "")),
  );
}

function listOf({ member }: GatewayCall, instances: readonly Instance[]): object {
  return {
    versions__delta: String(member.registry.revision),
    apps__hashcode: hashcodeOf(instances),
    application: applicationsJson(instances.map((instance) => instanceJson(instance))),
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
