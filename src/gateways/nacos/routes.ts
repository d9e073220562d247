/** The paths of the HTTP port, below `/nacos/`. Versions 1, 2 and 3 of Nacos' Open API share their handlers. */

import type { Route } from "../../ports/endpoint.ts";
import { policies } from "../../serving/policy.ts";
import { nacosRoute as route, type Handler } from "./http-call.ts";
import * as search from "./http-configuration-search.ts";
import * as configurations from "./http-configurations.ts";
import * as history from "./http-history.ts";
import * as instances from "./http-instances.ts";
import * as namespaces from "./http-namespaces.ts";
import { serverInfoRoutes } from "./http-server-info.ts";
import * as services from "./http-services.ts";

const {
  readKeys,
  writeKeys,
  readCluster: listEverything,
  writeInstances: write,
  keepInstances: keep,
} = policies;
const read = { ...policies.readService, scope: "services in body" } as const;
const list = { ...policies.listServices, scope: "services in body" } as const;

/** Version 1 tells the operations at one path apart by their parameters. */
const readConfigurations: Handler = (call) => {
  const { parameters } = call;
  if (parameters.flag("export") === true || parameters.flag("exportV2") === true)
    return search.exportZip(call);
  if (parameters.text("search") !== "") return search.search(call);
  return parameters.text("show") === "all" ? search.details(call) : configurations.read(call);
};
const writeConfigurations: Handler = (call) =>
  call.parameters.flag("import") === true ? search.importZip(call) : configurations.write(call);
const readHistory: Handler = (call) =>
  call.parameters.text("search") === "" ? history.read(call) : history.list(call);

export const nacosRoutes: readonly Route[] = [
  ...serverInfoRoutes,

  ...["v1/ns/instance", "v2/ns/instance", "v3/client/ns/instance"].flatMap((path) => [
    // In version 3 this is also the heartbeat.
    route("POST", path, path.startsWith("v3") ? keep : write, instances.register),
    route("DELETE", path, keep, instances.deregister),
    route("GET", `${path}/list`, read, instances.list),
  ]),
  ...["v1", "v2"].flatMap((version) => [
    route("GET", `${version}/ns/instance`, read, instances.read),
    route("PUT", `${version}/ns/instance`, write, instances.replaceUpdate),
    route("PATCH", `${version}/ns/instance`, write, instances.patchUpdate),
    route("PUT", `${version}/ns/instance/beat`, keep, instances.beat),
    route("PUT", `${version}/ns/instance/metadata/batch`, write, instances.addMetadata),
    route("DELETE", `${version}/ns/instance/metadata/batch`, write, instances.removeMetadata),
    route("GET", `${version}/ns/service`, read, services.read),
    route("POST", `${version}/ns/service`, write, services.create),
    route("PUT", `${version}/ns/service`, write, services.update),
    route("DELETE", `${version}/ns/service`, write, services.remove),
    route("GET", `${version}/ns/service/list`, list, services.list),
    route("GET", `${version}/cs/history/previous`, readKeys, history.readNewest),
    route("GET", `${version}/cs/history/configs`, readKeys, search.names),
  ]),
  route("GET", "v1/ns/catalog/services", list, services.catalogServices),
  route("GET", "v1/ns/catalog/service", read, services.catalogService),
  route("GET", "v1/ns/catalog/instances", read, services.catalogInstances),

  route("GET", "v1/cs/configs", readKeys, readConfigurations),
  route("POST", "v1/cs/configs", writeKeys, writeConfigurations),
  route("DELETE", "v1/cs/configs", writeKeys, configurations.erase),
  route("POST", "v1/cs/configs/listener", readKeys, configurations.waitForChange),
  route("GET", "v1/cs/history", readKeys, readHistory),
  route("GET", "v2/cs/config", readKeys, configurations.read),
  route("POST", "v2/cs/config", writeKeys, configurations.write),
  route("DELETE", "v2/cs/config", writeKeys, configurations.erase),
  route("GET", "v2/cs/config/searchDetail", readKeys, search.search),
  route("GET", "v2/cs/history", readKeys, history.read),
  route("GET", "v2/cs/history/list", readKeys, history.list),
  route("GET", "v3/client/cs/config", readKeys, configurations.read),

  route("GET", "v1/console/namespaces", listEverything, namespaces.readAny),
  route("GET", "v2/console/namespace", listEverything, namespaces.read),
  route("GET", "v2/console/namespace/list", listEverything, namespaces.list),
  ...["v1/console/namespaces", "v2/console/namespace"].flatMap((path) => [
    route("POST", path, writeKeys, namespaces.create),
    route("PUT", path, writeKeys, namespaces.update),
    route("DELETE", path, writeKeys, namespaces.remove),
  ]),
];
