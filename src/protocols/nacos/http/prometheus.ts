/** Nacos' list of instances for Prometheus' `http_sd_configs`. As in Nacos, it has unhealthy and disabled ones too. */

import { hostAndPort } from "../../../base/lib/host-and-port.ts";
import { longJson } from "../../../serving/listeners/http/long-response.ts";
import type { HttpResponse } from "../../../serving/listeners/http/response.ts";
import { effective, nodesPlace, type Instance } from "../../../state/registry/model.ts";
import { labelName } from "../../common/prometheus-labels.ts";
import { servicesIn } from "../../common/services.ts";
import type { NacosCall } from "./call.ts";
import { defaultCluster, metadataOf } from "../naming/instances.ts";
import { namespaceOf, readService } from "../names.ts";

/** Of all namespaces, of one, or of the services with one name in all of its groups. */
export function listTargets(call: NacosCall): Promise<HttpResponse> {
  const { caller } = call;
  const { view } = caller;
  const { namespaceId, service } = call.names;
  // Consul's nodes are stored as instances, but have no port to scrape.
  const namespaces =
    namespaceId === undefined
      ? view.namespaces().flatMap(({ name }) => (name === nodesPlace.namespace ? [] : name))
      : [namespaceOf(caller, namespaceId)];
  const lists = namespaces.flatMap((namespace) => {
    const names = servicesIn(view, namespace).map(({ name }) => name);
    const wanted = names.filter((name) => service === undefined || readService(name, "").name === service);
    if (service === undefined) caller.discovers({ namespace, prefix: "" });
    else for (const name of wanted) caller.discovers({ namespace, service: name });
    return wanted.map((name) => view.instances(namespace, name));
  });
  if (lists.length === 0) caller.requireCaughtUp();
  const instances = lists.values().flatMap((list) => list);
  return longJson(call, 200, instances.map(targetOf));
}

/** Prometheus 2 drops the whole list for one invalid label name. */
function targetOf(instance: Instance): object {
  const shown = effective(instance);
  const metadata = Object.entries(metadataOf(shown)).map(([key, value]) => [
    labelName(key).replace(/^(?=\d|$)/, "_"),
    value,
  ]);
  return {
    targets: [hostAndPort(shown)],
    labels: { __meta_clusterName: shown.zone ?? defaultCluster, ...Object.fromEntries(metadata) },
  };
}
