/** The requests of Nacos' clients about services, by their types. */

import { z } from "zod";
import { policies } from "../../serving/policy.ts";
import { leaseMs } from "./client.ts";
import { declarationOf, givenInstance, hostsOf, serviceInfo, type Wanted } from "./instances.ts";
import { namespaceOf, readService, serviceOf, servicesOf } from "./names.ts";
import { answerOf } from "./payload.ts";
import { flag, requestType, text, type Asked, type RequestType } from "./request-type.ts";

const service = { namespace: text, serviceName: text, groupName: text };

/** Throws `forbidden` if the token does not cover the service. */
function placeOf(
  { grant }: Asked,
  given: { readonly namespace: string; readonly serviceName: string; readonly groupName: string },
): Pick<Wanted, "namespace" | "service"> {
  const place = {
    namespace: namespaceOf(given.namespace),
    service: readService(given.serviceName, given.groupName),
  };
  grant.mustReach([{ namespace: place.namespace, service: serviceOf(place.service) }]);
  return place;
}

/**
 * Clients also register to keep their instances, when they have connected again. So registrations have the priority of
 * renewals.
 */
const { keepInstances } = policies;

export const namingRequests: readonly (readonly [name: string, type: RequestType])[] = [
  ["HealthCheckRequest", requestType(policies.probe, z.unknown(), () => answerOf("HealthCheckResponse"))],
  [
    "InstanceRequest",
    requestType(
      keepInstances,
      z.object({
        ...service,
        type: z.enum(["registerInstance", "deregisterInstance"]),
        instance: givenInstance,
      }),
      async (asked, { type, instance, ...given }) => {
        const { client, options } = asked;
        const place = placeOf(asked, given);
        // Whatever the client had in this service, it has this one now, or none.
        const declared = type === "registerInstance" ? [declarationOf(instance, leaseMs)] : [];
        await client.provide(place.namespace, place.service, declared, options);
        return answerOf("InstanceResponse", { type });
      },
    ),
  ],
  [
    "BatchInstanceRequest",
    requestType(
      keepInstances,
      z.object({ ...service, type: text, instances: z.array(givenInstance).max(10_000) }),
      async (asked, { type, instances, ...given }) => {
        const { client, options } = asked;
        const place = placeOf(asked, given);
        const declared = instances.map((one) => declarationOf(one, leaseMs));
        await client.provide(place.namespace, place.service, declared, options);
        return answerOf("BatchInstanceResponse", { type });
      },
    ),
  ],
  [
    "SubscribeServiceRequest",
    requestType(
      policies.readService,
      z.object({ ...service, subscribe: flag, clusters: text }),
      (asked, { subscribe, clusters, ...given }) => {
        const { client, member } = asked;
        const wanted = { ...placeOf(asked, given), clusters, healthyOnly: false };
        if (subscribe) return client.subscribe(wanted).messages.answer;
        client.unsubscribe(wanted);
        const info = serviceInfo(wanted, hostsOf(member.registry, wanted), Date.now());
        return answerOf("SubscribeServiceResponse", { serviceInfo: info });
      },
    ),
  ],
  [
    "ServiceQueryRequest",
    requestType(
      policies.readService,
      z.object({ ...service, cluster: text, healthyOnly: flag }),
      (asked, { cluster, healthyOnly, ...given }) => {
        const wanted = { ...placeOf(asked, given), clusters: cluster, healthyOnly };
        const info = serviceInfo(wanted, hostsOf(asked.member.registry, wanted), Date.now());
        return answerOf("QueryServiceResponse", { serviceInfo: info });
      },
    ),
  ],
  [
    "ServiceListRequest",
    requestType(
      policies.listServices,
      z.object({ namespace: text, groupName: text, pageNo: z.int().min(1), pageSize: z.int().min(1) }),
      ({ member, grant }, { pageNo, pageSize, ...given }) => {
        const namespace = namespaceOf(given.namespace);
        grant.mustReach([{ namespace, service: "", isPrefix: true }]);
        const names = servicesOf(member.registry, namespace, given.groupName);
        const first = (pageNo - 1) * pageSize;
        const serviceNames = names.slice(first, first + pageSize);
        return answerOf("ServiceListResponse", { count: names.length, serviceNames });
      },
    ),
  ],
];
