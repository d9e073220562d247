/** The status of a Eureka server. Its replicas are the other members. */

import type { HttpCall } from "../../serving/listeners/http/endpoint.ts";
import type { HttpResponse } from "../../serving/listeners/http/response.ts";
import { hostOfUrl } from "../../base/lib/host-and-port.ts";
import { membersWithHealth, type MemberWithHealth } from "../../serving/member-health.ts";
import { writeXml } from "./xml.ts";

/** Always XML: Eureka fails to write it as JSON. */
export async function serverStatus({ caller: { member } }: HttpCall): Promise<HttpResponse> {
  const all = await membersWithHealth(member);
  const replicas = all.filter(({ id }) => id !== member.id);
  // Eureka ends the lists of available and unavailable replicas with a comma.
  const listed = (isUp: boolean): string =>
    replicas.map((one) => ((one.health === "up") === isUp ? `${urlOf(one)},` : "")).join("");
  const body = writeXml("com.netflix.eureka.util.StatusInfo", {
    generalStats: {},
    applicationStats: {
      "registered-replicas": replicas.map(urlOf).join(", "),
      "available-replicas": listed(true),
      "unavailable-replicas": listed(false),
    },
    instanceInfo: {
      instanceId: member.id,
      hostName: hostOfUrl(member.clientUrl),
      status: all.some(({ id, health }) => id === member.id && health === "up") ? "UP" : "DOWN",
    },
  });
  return { kind: "whole", status: 200, headers: {}, content: { mediaType: "application/xml", body } };
}

function urlOf({ clientUrl, peerUrl }: MemberWithHealth): string {
  return `${clientUrl || peerUrl}/eureka/`;
}
