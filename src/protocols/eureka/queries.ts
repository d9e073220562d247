/** Serves the reads of Eureka clients: all applications, recent changes, one application, or one instance. */

import { preferred } from "../../serving/listeners/http/accept.ts";
import { encodedOnce, type Piece } from "../../serving/listeners/http/encoded-lists.ts";
import type { HttpCall } from "../../serving/listeners/http/endpoint.ts";
import { text, type HttpResponse } from "../../serving/listeners/http/response.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { compareText, joinNames } from "../../base/lib/names.ts";
import type { Instance } from "../../state/registry/model.ts";
import type { Caller, Core } from "../../serving/contract.ts";
import { serviceResource } from "../../serving/access/rights.ts";
import { InstanceFeed } from "../common/instance-feed.ts";
import { instancesIn, instancesNamed, listedServices, type ListedService } from "../common/services.ts";
import { servicesRevisionOf } from "../common/services-revision.ts";
import { type LongText } from "../../base/lib/long-text.ts";
import { filterInSteps, groupInSteps, sortInSteps, type Steps } from "../../base/lib/steps.ts";
import { inTurns } from "../../serving/overload/long-work.ts";
import { longText } from "../../serving/listeners/http/long-response.ts";
import { Applications, hashcodeOf, serviceInPath, type Lookup } from "./applications.ts";
import { jsonFormat, xmlFormat, type Format } from "./formats.ts";
import { instanceJson } from "./instances.ts";
import { ChangeWindow } from "./change-window.ts";
import { recentChanges } from "./recent-changes.ts";

class ApplicationsFeed extends InstanceFeed<Applications> {
  constructor(core: Core) {
    super(core, () => new Applications());
  }
}

/** As in Eureka's server. It cannot be a revision, because members cache the same list at different revisions. */
const versionOfAll = 1;

export async function allApplications(call: HttpCall): Promise<HttpResponse> {
  const { caller } = call;
  const { core, view, namespace } = caller;
  return respondEncodedOnce(
    call,
    "all",
    await servicesRevisionOf(core, namespace),
    function* (format, piece) {
      const services = listedServices(view, namespace);
      const hashcode = yield* hashcodeOf(services.values().flatMap(({ instances }) => instances));
      const textOf = (service: ListedService): LongText =>
        piece(joinNames("eureka", format.mediaType, namespace, service.name), service.revision, () =>
          instancesText(format, service.instances),
        );
      const byName = yield* groupInSteps(services, ({ name }) => name.toUpperCase());
      const applications = byName.entries().map(([name, all]) => format.application(name, all.map(textOf)));
      yield* format.applications(versionOfAll, hashcode, applications);
    },
  );
}

/** No client has this hash code, so those that compare it fetch everything. */
const unknownHashcode = "MISSING_1_";

/** Only what has changed, but the hash code of everything. */
export async function changedApplications(call: HttpCall): Promise<HttpResponse> {
  const { core, view, namespace, rights } = call.caller;
  const feed = rights.sees(serviceResource({ namespace, service: "" }))
    ? core.shared(ApplicationsFeed)
    : null;
  const lastChange = await servicesRevisionOf(core, namespace);
  await feed?.catchUp(namespace);
  const window = core.shared(ChangeWindow);
  const isMissingSome = window.isIncomplete(view);
  const since = window.start(view);
  // The delta is made once more when the last change has left it. No change of a service has that revision.
  const validFor = (): number => lastChange() + Number(lastChange() < since);
  return respondEncodedOnce(call, `changes ${isMissingSome}`, validFor, function* (format) {
    const { revision } = view;
    const known = isMissingSome ? unknownHashcode : feed?.indexOf(namespace).hashcode;
    if (known === "") call.caller.requireCaughtUp();
    const counted = known === undefined ? instancesIn(view, namespace) : [];
    const { entries, isComplete } = yield* recentChanges(view, namespace, since);
    const hashcode = isComplete ? (known ?? (yield* hashcodeOf(counted))) : unknownHashcode;
    const byName = yield* groupInSteps(entries, ([{ service }]) => service.toUpperCase());
    const applications = byName
      .entries()
      .map(([name, changed]) =>
        format.application(name, [
          format.instances(changed.values().map((change) => instanceJson(...change))),
        ]),
      );
    yield* format.applications(revision, hashcode, applications);
  });
}

/** Every client asks every 30 s, so a response is encoded once for each `revision`. */
async function respondEncodedOnce(
  call: HttpCall,
  what: string,
  revision: () => number,
  list: (format: Format, piece: Piece) => LongText,
): Promise<HttpResponse> {
  const { namespace } = call.caller;
  call.caller.discovers({ namespace, prefix: "" });
  const format = formatFor(call);
  const { mediaType } = format;
  const { body, headers } = await encodedOnce(call, {
    query: `eureka ${namespace} ${what} ${mediaType}`,
    revision,
    encode: (piece) => format.document("applications", list(format, piece)),
  });
  return { kind: "whole", status: 200, headers, content: { mediaType, body } };
}

export function oneApplication(call: HttpCall): Promise<HttpResponse> {
  const { view, namespace } = call.caller;
  const instances = instancesNamed(view, namespace, serviceInPath(call.names));
  const { service } = instances[0] ?? notFound(call);
  const format = formatFor(call);
  const application = format.application(service.toUpperCase(), [instancesText(format, instances)]);
  return longText(call, format.document("application", application), format.mediaType);
}

export function oneInstance(call: HttpCall): HttpResponse {
  const { view, namespace } = call.caller;
  const { id = "" } = call.names;
  const [instance] = view
    .spellings(namespace, serviceInPath(call.names))
    .flatMap((service) => view.instance({ namespace, service, id }) ?? []);
  return respondWithInstance(call, instance);
}

export async function instanceById(call: HttpCall): Promise<HttpResponse> {
  await call.caller.core.shared(ApplicationsFeed).catchUp(call.caller.namespace);
  const [instance] = await inTurns(find(call.caller, "id", call.names["id"]), call.caller);
  return respondWithInstance(call, instance);
}

export function byVip(call: HttpCall): Promise<HttpResponse> {
  return withAddress(call, "vipAddress");
}

export function bySecureVip(call: HttpCall): Promise<HttpResponse> {
  return withAddress(call, "secureVipAddress");
}

/** An address without instances has an empty list. After a 404, Java's client would keep its old list. */
async function withAddress(call: HttpCall, lookup: Lookup): Promise<HttpResponse> {
  const { caller, names } = call;
  const format = formatFor(call);
  const indexed = caller.view.revision;
  await caller.core.shared(ApplicationsFeed).catchUp(caller.namespace);
  function* list(): LongText {
    const { revision } = caller.view;
    const instances = yield* find(caller, lookup, names["vip"]);
    for (const service of new Set(instances.map((one) => one.service)))
      caller.discovers({ namespace: caller.namespace, service }, indexed);
    if (instances.length === 0) caller.requireCaughtUp();
    const byName = yield* groupInSteps(instances, ({ service }) => service.toUpperCase());
    const applications = byName
      .entries()
      .map(([name, all]) => format.application(name, [instancesText(format, all)]));
    yield* format.applications(revision, yield* hashcodeOf(instances), applications);
  }
  return longText(call, format.document("applications", list()), format.mediaType);
}

/** Sorted, because the order in the index depends on when a member has built it. */
function* find({ core, namespace, rights }: Caller, lookup: Lookup, value = ""): Steps<Instance[]> {
  const found = core.shared(ApplicationsFeed).indexOf(namespace).find(lookup, value);
  const seen = yield* filterInSteps(found, (instance) => rights.sees(serviceResource(instance)));
  return yield* sortInSteps(
    seen,
    (left, right) => compareText(left.service, right.service) || compareText(left.id, right.id),
  );
}

function instancesText(format: Format, instances: readonly Instance[]): LongText {
  return format.instances(instances.values().map((instance) => instanceJson(instance)));
}

function notFound({ caller }: HttpCall): never {
  caller.requireCaughtUp();
  throw new RollcallError("not_registered", "There is no such application or instance.");
}

function respondWithInstance(call: HttpCall, instance: Instance | undefined): HttpResponse {
  const format = formatFor(call);
  return text(200, format.instance(instanceJson(instance ?? notFound(call))), format.mediaType);
}

/** Eureka's server writes XML unless the client asks for another format. */
function formatFor({ exchange }: HttpCall): Format {
  const wanted = preferred(exchange.request.headers.accept, [xmlFormat.mediaType, jsonFormat.mediaType]);
  return wanted === jsonFormat.mediaType ? jsonFormat : xmlFormat;
}
