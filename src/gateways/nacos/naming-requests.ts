/** The gRPC requests about services, by their types. */

import { z } from "zod";
import { policies } from "../../serving/policy.ts";
import { mayRunChecks } from "../consul/checks/runner.ts";
import { leaseMs } from "./client.ts";
import { declarationOf, givenInstance, idOf } from "./instances.ts";
import { listTime } from "./list-clock.ts";
import { defaultGroup, namespaceOf, placeOf, registryPlace, type Place } from "./names.ts";
import { pageOf } from "./parameters.ts";
import { answerOf, optionalFlag as flag, optionalText as text } from "./payload.ts";
import { deregisterUnlessConnected, registerPersistent } from "./registrations.ts";
import { requestType, type Asked, type RequestType } from "./request-type.ts";
import { selectHosts, serviceInfo, type Wanted } from "./service-info.ts";
import { servicesOf } from "./services.ts";

const service = { namespace: text, serviceName: text, groupName: text };

/** Throws `forbidden` if the token does not cover the service. */
function placeIn(
  { grant }: Asked,
  given: { readonly namespace: string; readonly serviceName: string; readonly groupName: string },
): Place {
  const place = placeOf(given.namespace, given.serviceName, given.groupName);
  grant.mustReach([registryPlace(place)]);
  return place;
}

function listOf({ member }: Asked, wanted: Wanted): object {
  return { serviceInfo: serviceInfo(wanted, selectHosts(member.registry, wanted), listTime(member)) };
}

/** Clients also register to keep their instances after a reconnect. So registrations have the priority of renewals. */
const { keepInstances } = policies;

const instanceRequest = z.object({
  ...service,
  type: z.enum(["registerInstance", "deregisterInstance"]),
  instance: givenInstance,
});

export const namingRequests: readonly (readonly [name: string, type: RequestType])[] = [
  ["HealthCheckRequest", requestType(policies.probe, z.unknown(), () => answerOf("HealthCheckResponse"))],
  [
    "InstanceRequest",
    requestType(keepInstances, instanceRequest, async (asked, { type, instance, ...given }) => {
      // Whatever the client had in this service, it now has this instance, or none.
      const declared = type === "registerInstance" ? [declarationOf(instance, leaseMs)] : [];
      await asked.client.provide(asked, placeIn(asked, given), declared);
      return answerOf("InstanceResponse", { type });
    }),
  ],
  [
    "BatchInstanceRequest",
    requestType(
      keepInstances,
      z.object({
        ...service,
        type: z.enum(["batchRegisterInstance"]),
        instances: z.array(givenInstance).max(10_000),
      }),
      async (asked, { type, instances, ...given }) => {
        const declared = instances.map((one) => declarationOf(one, leaseMs));
        await asked.client.provide(asked, placeIn(asked, given), declared);
        return answerOf("BatchInstanceResponse", { type });
      },
    ),
  ],
  [
    "PersistentInstanceRequest",
    requestType(keepInstances, instanceRequest, async (asked, { type, instance, ...given }) => {
      const key = { ...registryPlace(placeIn(asked, given)), id: idOf(instance) };
      if (type === "registerInstance") {
        mayRunChecks(asked, asked.member.registry.instance(key));
        await registerPersistent(asked, key, instance);
      } else await deregisterUnlessConnected(asked, key);
      return answerOf("InstanceResponse", { type });
    }),
  ],
  [
    "SubscribeServiceRequest",
    requestType(
      policies.readService,
      z.object({ ...service, subscribe: flag, clusters: text }),
      (asked, { subscribe, clusters, ...given }) => {
        const wanted = { ...placeIn(asked, given), clusters, healthyOnly: false };
        if (subscribe) return asked.client.subscribe(wanted).messages.answer;
        asked.client.unsubscribe(wanted);
        return answerOf("SubscribeServiceResponse", listOf(asked, wanted));
      },
    ),
  ],
  [
    "ServiceQueryRequest",
    requestType(
      policies.readService,
      z.object({ ...service, cluster: text, healthyOnly: flag }),
      (asked, { cluster, healthyOnly, ...given }) =>
        answerOf(
          "QueryServiceResponse",
          listOf(asked, { ...placeIn(asked, given), clusters: cluster, healthyOnly }),
        ),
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
      ({ member, grant }, { pageNo, pageSize, ...given }) => {
        const namespace = namespaceOf(given.namespace);
        grant.mustReach([{ namespace, service: "", isPrefix: true }]);
        const services = servicesOf(member.registry, namespace, given.groupName || defaultGroup);
        const serviceNames = pageOf(services, pageNo, pageSize).map(({ name }) => name);
        return answerOf("ServiceListResponse", { count: services.length, serviceNames });
      },
    ),
  ],
];
