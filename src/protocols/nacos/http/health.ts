/** The health checker of a cluster of instances, and health that is set by hand where the checker is `NONE`. */

import { z } from "zod";
import { filterInSteps } from "../../../base/lib/steps.ts";
import { parseStored } from "../../../base/lib/parse-stored.ts";
import type { HttpResponse } from "../../../serving/listeners/http/response.ts";
import { inTurns } from "../../../serving/overload/long-work.ts";
import { serviceResource } from "../../../serving/access/rights.ts";
import { failure, placeIn, success, type NacosCall } from "./call.ts";
import { addressIn, keyAt, metadataIn } from "./instances.ts";
import { changeRecord, metadataCharsMax } from "./services.ts";
import { defaultCluster } from "../naming/instances.ts";
import { groupedName, registryPlace } from "../names.ts";
import { invalidParameter, type Parameters } from "./parameters.ts";
import { renewCheck } from "../naming/registrations.ts";
import { clusterRecord, clusterSettingsOf, type ClusterSettings } from "../naming/services.ts";

function settingsIn(parameters: Parameters): ClusterSettings {
  for (const name of ["checkPort", "useInstancePort4Check"]) parameters.required(name);
  const given = parseStored(
    parameters.required("healthChecker"),
    z.object({ type: clusterRecord.shape.checker }),
  );
  if (given === undefined) throw invalidParameter("healthChecker", 'must have the type "TCP" or "NONE"');
  const checkPort = parameters.number("checkPort") ?? 0;
  const usesInstancePort = parameters.flag("useInstancePort4Check") === true;
  const portMin = usesInstancePort || given.type === "NONE" ? 0 : 1;
  if (!Number.isInteger(checkPort) || checkPort < portMin || checkPort > 65_535)
    throw invalidParameter("checkPort", `must be a whole number from ${portMin} to 65535`);
  return { checker: given.type, checkPort, usesInstancePort, metadata: metadataIn(parameters) ?? {} };
}

/** Stores the settings, and then gives each persistent instance of the cluster its new check. */
export async function updateCluster(call: NacosCall): Promise<HttpResponse> {
  const { parameters, caller } = call;
  const { namespace, service } = registryPlace(placeIn(call));
  caller.must("check", serviceResource({ namespace, service }));
  const [name, settings] = [parameters.required("clusterName"), settingsIn(parameters)];
  const response = await changeRecord(call, (record) => {
    const clusters = [
      ...(record.clusters ?? []).filter(([other]) => other !== name),
      [name, settings] as const,
    ];
    if (JSON.stringify(clusters).length > metadataCharsMax)
      throw invalidParameter(
        "metadata",
        `must have at most ${metadataCharsMax} characters in all clusters together`,
      );
    return { ...record, clusters };
  });
  const all = caller.view.instances(namespace, service);
  const inCluster = filterInSteps(all, ({ declared }) => (declared.zone ?? defaultCluster) === name);
  for (const { id } of await inTurns(inCluster, caller)) await renewCheck(caller, { namespace, service, id });
  return response;
}

/** As in Nacos, it succeeds if there is no such persistent instance. */
export async function setHealth(call: NacosCall): Promise<HttpResponse> {
  const { parameters, caller } = call;
  const place = placeIn(call);
  const key = keyAt(place, addressIn(parameters));
  const isHealthy = parameters.flag("healthy", "valid");
  if (isHealthy === undefined) throw invalidParameter("healthy", "is required");
  await caller.read({ consistency: "linearizable" });
  // An instance is known by its address, whatever its cluster.
  const instance = caller.view.instance(key);
  const cluster =
    (instance === null ? parameters.text("clusterName") : instance.declared.zone) || defaultCluster;
  if (clusterSettingsOf(caller.view, key, cluster).checker !== "NONE") {
    const nacos = `health check is still working, service: ${groupedName(place.service)}, cluster: ${cluster}`;
    return failure(call, "invalid", `${nacos}. Set its healthChecker to NONE first.`);
  }
  await renewCheck(caller, key, isHealthy);
  return success(call, "ok");
}
