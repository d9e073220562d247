/** The gRPC requests about services, by their types. */

import { z } from "zod";
import { policies } from "../../../serving/policy.ts";
import { serviceResource } from "../../../serving/access/rights.ts";
import { leaseMs } from "./client.ts";
import { declarationOf, givenInstance, idOf } from "../naming/instances.ts";
import { defaultGroup, namespaceOf, placeOf, registryPlace, type Place } from "../names.ts";
import { pageOf } from "../http/parameters.ts";
import { successOf, longSuccessOf, optionalFlag as flag, optionalText as text } from "./payload.ts";
import { asRegistered, deregisterUnlessConnected, registerPersistent } from "../naming/registrations.ts";
import { requestType, type RequestContext, type RequestType } from "./request-type.ts";
import { currentList, withLongHosts } from "../naming/service-info.ts";
import { servicesOf } from "../naming/services.ts";

const service = {
  namespace: text,
  serviceName: z.string({ error: "must be a name" }).min(1, { error: "must be a name" }),
  groupName: text,
};

/** Throws `forbidden` unless the token has the right on the service. */
function placeIn(
  { caller }: RequestContext,
  right: "read" | "write",
  given: { readonly namespace: string; readonly serviceName: string; readonly groupName: string },
): Place {
  const place = placeOf(caller, given.namespace, given.serviceName, given.groupName);
  caller.must(right, serviceResource(registryPlace(place)));
  return place;
}

/** Clients also register to keep their instances after a reconnect. So registrations have the priority of renewals. */
const { keepInstance } = policies;

const instanceRequest = z.object({
  ...service,
  type: z.enum(["registerInstance", "deregisterInstance"]),
  instance: givenInstance,
});

export const namingRequests: readonly (readonly [name: string, type: RequestType])[] = [
  [
    "InstanceRequest",
    requestType(keepInstance, instanceRequest, async (context, { type, instance, ...given }) => {
      const { caller, client } = context;
      const place = placeIn(context, "write", given);
      const present = caller.view.instance({ ...registryPlace(place), id: idOf(instance) });
      // Whatever the client had in this service, it now has this instance, or none.
      const declared =
        type === "registerInstance"
          ? [declarationOf(asRegistered(caller.view, present, instance), leaseMs)]
          : [];
      await client.provide(caller, place, declared);
      return successOf("InstanceResponse", { type });
    }),
  ],
  [
    "BatchInstanceRequest",
    requestType(
      keepInstance,
      z.object({
        ...service,
        type: z.enum(["batchRegisterInstance"]),
        instances: z.array(givenInstance).max(10_000),
      }),
      async (context, { type, instances, ...given }) => {
        const declared = instances.map((one) => declarationOf(one, leaseMs));
        await context.client.provide(context.caller, placeIn(context, "write", given), declared);
        return successOf("BatchInstanceResponse", { type });
      },
    ),
  ],
  [
    "PersistentInstanceRequest",
    requestType(keepInstance, instanceRequest, async (context, { type, instance, ...given }) => {
      const key = { ...registryPlace(placeIn(context, "write", given)), id: idOf(instance) };
      if (type === "registerInstance") await registerPersistent(context.caller, key, instance);
      else await deregisterUnlessConnected(context.caller, key);
      return successOf("InstanceResponse", { type });
    }),
  ],
  [
    "SubscribeServiceRequest",
    requestType(
      // Clients subscribe again after a reconnect, when the member is busiest. Go's gives up after three refusals.
      policies.keepSubscription,
      z.object({ ...service, subscribe: flag, clusters: text }),
      async (context, { subscribe, clusters, ...given }) => {
        const wanted = { ...placeIn(context, "read", given), clusters, healthyOnly: false };
        const { client, caller } = context;
        if (subscribe) {
          // The list is shared, so this query makes a starting member refuse an empty one.
          caller.view.service(wanted.namespace, registryPlace(wanted).service);
          const list = await client.subscribe(caller, wanted);
          return successOf("SubscribeServiceResponse", {}, list.encodeWith);
        }
        client.unsubscribe(wanted);
        const serviceInfo = withLongHosts(await currentList(caller, wanted));
        return longSuccessOf(caller, "SubscribeServiceResponse", { serviceInfo });
      },
    ),
  ],
  [
    "ServiceQueryRequest",
    requestType(
      policies.discover,
      z.object({ ...service, cluster: text, healthyOnly: flag }),
      async (context, { cluster, healthyOnly, ...given }) => {
        const wanted = { ...placeIn(context, "read", given), clusters: cluster, healthyOnly };
        const serviceInfo = withLongHosts(await currentList(context.caller, wanted));
        return longSuccessOf(context.caller, "QueryServiceResponse", { serviceInfo });
      },
    ),
  ],
  [
    "ServiceListRequest",
    requestType(
      policies.listServices,
      z.object({
        namespace: text,
        groupName: text,
        pageNo: z.int().default(0),
        pageSize: z.int().default(0),
      }),
      ({ caller }, { pageNo, pageSize, ...given }) => {
        const namespace = namespaceOf(caller, given.namespace);
        const services = servicesOf(caller.view, namespace, given.groupName || defaultGroup);
        if (services.length === 0) caller.requireCaughtUp();
        const serviceNames = pageOf(services, pageNo, pageSize).map(({ name }) => name);
        return successOf("ServiceListResponse", { count: services.length, serviceNames });
      },
    ),
  ],
];
