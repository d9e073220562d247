/** The paths of the HTTP port, below `/nacos/`. Versions 1, 2 and 3 of Nacos' Open API share their handlers. */

import type { Route } from "../../../serving/listeners/http/endpoint.ts";
import { policies } from "../../../serving/policy.ts";
import { consoleLink } from "../../common/console-link.ts";
import { listenToConfigurations } from "../grpc/configuration-requests.ts";
import { nacosRoute as route, type Handler } from "./call.ts";
import * as search from "./configuration-search.ts";
import * as configurations from "./configurations.ts";
import * as health from "./health.ts";
import * as history from "./history.ts";
import * as instances from "./instances.ts";
import * as listeners from "./listeners.ts";
import { waitForChange } from "./long-poll.ts";
import * as namespaces from "./namespaces.ts";
import * as nodes from "./nodes.ts";
import { listTargets } from "./prometheus.ts";
import { serverInfoRoutes } from "./server-info.ts";
import * as services from "./services.ts";

const {
  readService: read,
  listServices: list,
  writeInstance: write,
  keepInstance: keep,
  inspectMember,
} = policies;
const { readConfigurations: readConfiguration, writeConfigurations: writeConfiguration } = policies;
/** A namespace is listed for a token that may read some of its services or configurations. */
const readNamespaces = { ...list, scope: "nothing" } as const;
const listListeners = { ...readConfiguration, priority: "list" } as const;

/** Version 1 distinguishes the operations at one path by their parameters. */
const readVersion1: Handler = (call) => {
  const { parameters } = call;
  if (parameters.flag("export") === true || parameters.flag("exportV2") === true)
    return search.exportZip(call);
  if (parameters.text("search") !== "") return search.search(call);
  return parameters.text("show") === "all" ? search.details(call) : configurations.read(call);
};
const writeVersion1: Handler = (call) =>
  call.parameters.flag("import") === true ? search.importZip(call) : configurations.write(call);
const readHistory: Handler = (call) =>
  call.parameters.text("search") === "" ? history.read(call) : history.list(call);

const admin: typeof route = (method, path, ...rest) => route(method, `v3/admin/${path}`, ...rest);

const adminRoutes: readonly Route[] = [
  admin("GET", "core/cluster/node/list", inspectMember, nodes.list),
  admin("GET", "core/cluster/node/self", inspectMember, nodes.self),

  admin("GET", "ns/instance", read, instances.read),
  admin("POST", "ns/instance", write, instances.register),
  admin("PUT", "ns/instance", write, instances.replaceUpdate),
  admin("DELETE", "ns/instance", keep, instances.deregister),
  admin("GET", "ns/instance/list", read, services.catalogInstances),
  admin("PUT", "ns/instance/partial", write, instances.patchUpdate),
  admin("PUT", "ns/instance/metadata/batch", write, instances.addMetadata),
  admin("DELETE", "ns/instance/metadata/batch", write, instances.removeMetadata),
  admin("PUT", "ns/health/instance", write, health.setHealth),
  admin("PUT", "ns/cluster", write, health.updateCluster),
  admin("GET", "ns/service", read, services.read),
  admin("POST", "ns/service", write, services.create),
  admin("PUT", "ns/service", write, services.update),
  admin("DELETE", "ns/service", write, services.remove),
  admin("GET", "ns/service/list", list, services.adminServices),

  admin("GET", "cs/config", readConfiguration, search.details),
  admin("POST", "cs/config", writeConfiguration, configurations.write),
  admin("DELETE", "cs/config", writeConfiguration, configurations.erase),
  admin("GET", "cs/config/list", readConfiguration, search.search),
  admin("GET", "cs/config/export", readConfiguration, search.exportZip),
  admin("POST", "cs/config/import", writeConfiguration, search.importZip),
  admin("GET", "cs/history", readConfiguration, history.read),
  admin("GET", "cs/history/list", readConfiguration, history.list),
  admin("GET", "cs/history/previous", readConfiguration, history.readNewest),
  admin("GET", "cs/history/configs", readConfiguration, search.names),

  admin("GET", "core/namespace", readNamespaces, namespaces.read),
  admin("POST", "core/namespace", writeConfiguration, namespaces.create),
  admin("PUT", "core/namespace", writeConfiguration, namespaces.update),
  admin("DELETE", "core/namespace", writeConfiguration, namespaces.remove),
  admin("GET", "core/namespace/list", readNamespaces, namespaces.list),
  admin("GET", "core/namespace/check", readNamespaces, namespaces.check),
];

export const nacosRoutes: readonly Route[] = [
  ...serverInfoRoutes,
  consoleLink("/nacos"),
  consoleLink("/nacos/index.html"),
  ...adminRoutes,

  ...["v1/core/cluster/nodes", "v2/core/cluster/node/list"].map((path) =>
    route("GET", path, inspectMember, nodes.list),
  ),
  ...["v1/core/cluster/self", "v2/core/cluster/node/self"].map((path) =>
    route("GET", path, inspectMember, nodes.self),
  ),
  ...["v1/core/cluster/health", "v2/core/cluster/node/self/health"].map((path) =>
    route("GET", path, inspectMember, nodes.ownState),
  ),
  route("GET", "v1/core/cluster/simple/nodes", inspectMember, nodes.healthyAddresses),
  route("GET", "v1/ns/operator/servers", inspectMember, nodes.servers),

  ...["v1/ns/instance", "v2/ns/instance", "v3/client/ns/instance"].flatMap((path) => [
    // In version 3 this is also the heartbeat.
    route("POST", path, path.startsWith("v3") ? keep : write, instances.register),
    route("DELETE", path, keep, instances.deregister),
    route("GET", `${path}/list`, policies.discover, instances.list),
  ]),
  ...["v1", "v2"].flatMap((version) => [
    route("GET", `${version}/ns/instance`, read, instances.read),
    route("PUT", `${version}/ns/instance`, write, instances.replaceUpdate),
    route("PATCH", `${version}/ns/instance`, write, instances.patchUpdate),
    route("PUT", `${version}/ns/instance/beat`, keep, instances.beat),
    route("PUT", `${version}/ns/instance/metadata/batch`, write, instances.addMetadata),
    route("DELETE", `${version}/ns/instance/metadata/batch`, write, instances.removeMetadata),
    route("PUT", `${version}/ns/health`, write, health.setHealth),
    route("PUT", `${version}/ns/health/instance`, write, health.setHealth),
    route("GET", `${version}/ns/service`, read, services.read),
    route("POST", `${version}/ns/service`, write, services.create),
    route("PUT", `${version}/ns/service`, write, services.update),
    route("DELETE", `${version}/ns/service`, write, services.remove),
    route("GET", `${version}/ns/service/list`, list, services.list),
    route("GET", `${version}/cs/history/previous`, readConfiguration, history.readNewest),
    route("GET", `${version}/cs/history/configs`, readConfiguration, search.names),
  ]),
  route("PUT", "v1/ns/cluster", write, health.updateCluster),
  route("GET", "v1/ns/catalog/services", list, services.catalogServices),
  route("GET", "v1/ns/catalog/service", read, services.catalogService),
  route("GET", "v1/ns/catalog/instances", read, services.catalogInstances),
  route("GET", "prometheus", list, listTargets),
  route("GET", "prometheus/namespaceId/{namespaceId}", list, listTargets),
  route("GET", "prometheus/namespaceId/{namespaceId}/service/{service}", list, listTargets),

  route("GET", "v1/cs/configs", readConfiguration, readVersion1),
  route("POST", "v1/cs/configs", writeConfiguration, writeVersion1),
  route("DELETE", "v1/cs/configs", writeConfiguration, configurations.erase),
  route("POST", "v1/cs/configs/listener", listenToConfigurations, waitForChange),
  route("GET", "v1/cs/configs/listener", listListeners, listeners.ofConfiguration),
  route("GET", "v3/admin/cs/config/listener", listListeners, listeners.ofConfiguration),
  route("GET", "v1/cs/listener", listListeners, listeners.ofAddress),
  route("GET", "v3/admin/cs/listener", listListeners, listeners.ofAddress),
  route("GET", "v1/cs/history", readConfiguration, readHistory),
  route("GET", "v2/cs/config", readConfiguration, configurations.read),
  route("POST", "v2/cs/config", writeConfiguration, configurations.write),
  route("DELETE", "v2/cs/config", writeConfiguration, configurations.erase),
  route("GET", "v2/cs/config/searchDetail", readConfiguration, search.search),
  route("GET", "v2/cs/history", readConfiguration, history.read),
  route("GET", "v2/cs/history/list", readConfiguration, history.list),
  route("GET", "v3/client/cs/config", readConfiguration, configurations.read),

  route("GET", "v1/console/namespaces", readNamespaces, namespaces.readAny),
  route("GET", "v2/console/namespace", readNamespaces, namespaces.read),
  route("GET", "v2/console/namespace/list", readNamespaces, namespaces.list),
  ...["v1/console/namespaces", "v2/console/namespace"].flatMap((path) => [
    route("POST", path, writeConfiguration, namespaces.create),
    route("PUT", path, writeConfiguration, namespaces.update),
    route("DELETE", path, writeConfiguration, namespaces.remove),
  ]),
];
