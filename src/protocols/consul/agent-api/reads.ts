/** The reads of Consul's agent API. An agent knows only its own services: here those of the caller's machine. */

import { createHash } from "node:crypto";
import { aliveCheckId } from "../../../base/lib/reserved.ts";
import { json, text, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { effective, isNode, type Instance } from "../../../state/registry/model.ts";
import { serviceResource } from "../../../serving/access/rights.ts";
import { instancesNamed } from "../../common/services.ts";
import { JsonPairs, jsonText, type LongText } from "../../../base/lib/long-text.ts";
import {
  filterInSteps,
  forEachInSteps,
  groupInSteps,
  mapInSteps,
  sortInSteps,
  type Steps,
} from "../../../base/lib/steps.ts";
import { inTurns } from "../../../serving/overload/long-work.ts";
import { longJson } from "../../../serving/listeners/http/long-response.ts";
import { respondForAll, waitUntil, type MakeList } from "../blocking.ts";
import { filterOf, type ConsulCall } from "../call.ts";
import { factsOf } from "../translation/facts.ts";
import { shapes } from "../filter/selectors.ts";
import { checksJson, nodeChecksJson, serviceJson, type CheckJson } from "../translation/instances.ts";
import { bestOf, findAtAgent, mustFindAtAgent, withNodeSnapshot } from "../services/lookup.ts";
import { httpStatuses, worstOf } from "./worst-status.ts";

export function agentServices(call: ConsulCall): Promise<HttpResponse> {
  const isKept = filterOf(call, shapes.service);
  function* list(snapshotCall: ConsulCall): LongText {
    const services = (yield* ownServices(snapshotCall))
      .values()
      .map((instance) => agentServiceJson(snapshotCall, instance));
    yield* jsonText(
      new JsonPairs(services.map((one) => (isKept(one) ? ([one.ID, one] as const) : undefined))),
    );
  }
  return respondForMachine(call, list);
}

export function agentChecks(call: ConsulCall): Promise<HttpResponse> {
  const isKept = filterOf(call, shapes.check);
  function* list(snapshotCall: ConsulCall): LongText {
    // Two services may have a check with the same id.
    const byId = new Map<string, CheckJson>();
    const add = (checks: readonly CheckJson[]): void => {
      for (const check of checks) if (isKept(check)) byId.set(check.CheckID, check);
    };
    add(checksOfNode(snapshotCall, snapshotCall.machine));
    yield* forEachInSteps(yield* ownServices(snapshotCall), (instance) => add(checksJson(instance)));
    yield* jsonText(new JsonPairs(byId));
  }
  return respondForMachine(call, list);
}

function respondForMachine(call: ConsulCall, list: MakeList): Promise<HttpResponse> {
  return respondForAll(call, list, call.machine, (overview) => [overview.lastOn(call.machine)]);
}

/** Tools such as Nomad deregister what they find here and do not run, so copies and other machines stay out. */
function* ownServices(call: ConsulCall): Steps<readonly Instance[]> {
  const { directory, machine, namespace, caller } = call;
  const all = yield* filterInSteps(
    [...directory.on(machine)],
    (one) => one.namespace === namespace && !isNode(one),
  );
  const byId = yield* groupInSteps(all, (instance) => factsOf(instance).id);
  const own = yield* mapInSteps(byId, ([id, found]) => {
    const best = bestOf(call, id, found)!;
    return !factsOf(best).isExternal && caller.rights.sees(serviceResource(best)) ? best : undefined;
  });
  return yield* sortInSteps(own, (left, right) => left.incarnation - right.incarnation);
}

function checksOfNode(call: ConsulCall, node: string, service?: Instance): CheckJson[] {
  return nodeChecksJson(call, node, service).filter(({ CheckID }) => CheckID !== aliveCheckId);
}

/** A client that sends the hash of the present definition waits until the definition changes. */
export async function agentService(call: ConsulCall): Promise<HttpResponse> {
  const find = async (): Promise<Instance> =>
    (await mustFindAtAgent(call, "service", call.names["id"] ?? "")).instance;
  const first = await find();
  const hash = (): string => {
    const instance = call.caller.view.instance(first);
    const definition = JSON.stringify(instance && singleServiceJson(call, instance));
    return createHash("sha256").update(definition).digest("hex").slice(0, 16);
  };
  const seen = call.query.get("hash") ?? "";
  if (seen !== "") await waitUntil(call, [first], () => hash() !== seen);
  const service = singleServiceJson(call, await find());
  return json(200, { ...service, ContentHash: hash() }, { "X-Consul-ContentHash": hash() });
}

/** Programs write this back. So it must not have the 1 that lists show for the weight 0. */
function singleServiceJson(call: ConsulCall, instance: Instance) {
  const service = agentServiceJson(call, instance);
  const Passing = effective(instance).weight || instance.declared.weight;
  return { ...service, Weights: { ...service.Weights, Passing } };
}

/** An agent knows no revisions, and leaves out `TaggedAddresses` if there are none. */
function agentServiceJson({ datacenter }: ConsulCall, instance: Instance) {
  const { CreateIndex: _, ModifyIndex: __, TaggedAddresses, ...service } = serviceJson(instance);
  const isTagged = Object.keys(TaggedAddresses).length > 0;
  return { ...service, ...(isTagged && { TaggedAddresses }), Datacenter: datacenter };
}

function healthJson(call: ConsulCall, instance: Instance) {
  const Checks = [...checksOfNode(call, factsOf(instance).node, instance), ...checksJson(instance)];
  const AggregatedStatus = worstOf(
    Checks.map(({ Status, Type }) => (Type === "maintenance" ? Type : Status)),
  );
  return { AggregatedStatus, Service: agentServiceJson(call, instance), Checks };
}

export async function agentHealthById(call: ConsulCall): Promise<HttpResponse> {
  const { id = "" } = call.names;
  const found = await findAtAgent(call, "service", id);
  if (found === null) {
    const nothing = { AggregatedStatus: "critical", Service: null, Checks: null };
    return wantsText(call) ? text(404, `ServiceId ${id} not found`) : json(404, nothing);
  }
  const health = healthJson(call, found.instance);
  const status = httpStatuses[health.AggregatedStatus];
  return wantsText(call) ? text(status, health.AggregatedStatus) : json(status, health);
}

export async function agentHealthByName(call: ConsulCall): Promise<HttpResponse> {
  const { service = "" } = call.names;
  const all = await inTurns(healthOfOwn(withNodeSnapshot(call), service), call.caller);
  if (all.length === 0) {
    call.caller.requireCaughtUp();
    return wantsText(call) ? text(404, `ServiceName ${service} Not Found`) : json(404, []);
  }
  const worst = worstOf(all.map(({ AggregatedStatus }) => AggregatedStatus));
  return wantsText(call)
    ? text(httpStatuses[worst], worst)
    : longJson(call, httpStatuses[worst], all.values());
}

function* healthOfOwn(call: ConsulCall, service: string): Steps<ReturnType<typeof healthJson>[]> {
  const named = instancesNamed(call.caller.view, call.namespace, service);
  const own = new Set(yield* ownServices(call));
  return yield* mapInSteps(named, (instance) => (own.has(instance) ? healthJson(call, instance) : undefined));
}

function wantsText({ query, exchange }: ConsulCall): boolean {
  return query.get("format") === "text" || exchange.request.headers.accept?.startsWith("text/plain") === true;
}
