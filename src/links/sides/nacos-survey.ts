/** What a survey asks Nacos besides its instances and configurations. */

import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { inParallel } from "../../client/lib/in-parallel.ts";
import {
  dataOf,
  isAbsent,
  NoSuchOperation,
  onePage,
  wholePage,
  type NacosApi,
  type Operation,
} from "./nacos-api.ts";

/** These lists have a wrapper in all versions. */
const listOf = <Item>(item: z.ZodType<Item>) =>
  [z.object({ data: z.array(item) }).transform(({ data }) => data), z.array(item)] as const;
const text = z.string().nullish();
const itsNamespace = z
  .object({ namespace: text, namespaceId: text, tenant: text })
  .transform(({ namespace, namespaceId, tenant }) => namespace || namespaceId || tenant || "public");
const configurationsPage = z.object({ pageItems: z.array(itsNamespace) });
const configurationsPerPage = 100;

/** Providers and configurations may use a namespace that nobody has created, and that Nacos does not list. */
export async function namespacesOf(api: NacosApi, signal: AbortSignal): Promise<Set<string>> {
  const get = async (operation: Operation, query = {}) => {
    const asked = await api.ask(operation, query, { signal });
    if (asked[1].status === 403)
      throw new Error(`the link's user lacks the permission "r" on the resource *`);
    return asked;
  };
  const names = new Set(dataOf(await get("namespaces"), ...listOf(itsNamespace)));
  const clients = await get("clients").catch((error: unknown) => {
    // Early releases of Nacos 2 have no such list.
    if (error instanceof NoSuchOperation && api.version === 1) return null;
    throw error;
  });
  await inParallel(clients === null ? [] : dataOf(clients, ...listOf(z.string())), async (clientId) => {
    const published = await get("servicesOfClient", { clientId });
    if (!isAbsent(published[1]))
      for (const name of dataOf(published, ...listOf(itsNamespace))) names.add(name);
  });
  const search = {
    search: "blur",
    tenant: "*",
    group: "",
    dataId: "",
    pageSize: String(configurationsPerPage),
  };
  for (let pageNo = 1; ; pageNo += 1) {
    const { pageItems } = dataOf(
      await get("search", { ...search, pageNo: String(pageNo) }),
      configurationsPage,
    );
    for (const name of pageItems) names.add(name);
    if (pageItems.length < configurationsPerPage) return names;
  }
}

const listedService = z.object({ name: z.string(), groupName: z.string() });
const services = z
  .object({ serviceList: z.array(listedService) })
  .transform(({ serviceList }) => serviceList);
const metadata = z.record(z.string(), z.string()).nullish();
const typed = z.object({ type: z.string() });
const serviceDetails = z.object({
  service: z.object({ protectThreshold: z.number(), selector: typed.nullish(), metadata }),
  clusters: z.array(
    z.object({
      name: z.string(),
      healthChecker: typed,
      useIPPort4Check: z.boolean(),
      defaultCheckPort: z.number(),
      metadata,
    }),
  ),
});
const clusterInVersion3 = z
  .object({
    clusterName: z.string(),
    healthChecker: typed,
    useInstancePortForCheck: z.boolean(),
    healthyCheckPort: z.number(),
    metadata,
  })
  .transform((one) => ({
    ...one,
    name: one.clusterName,
    useIPPort4Check: one.useInstancePortForCheck,
    defaultCheckPort: one.healthyCheckPort,
  }));
const serviceInVersion3 = serviceDetails.shape.service
  .extend({ clusterMap: z.record(z.string(), clusterInVersion3) })
  .transform(({ clusterMap, ...service }) => ({ service, clusters: Object.values(clusterMap) }));

/** The services whose metadata, protection threshold, selector or health checker is set in `old`, and differs in `home`. */
export async function servicesWithOwnSettings(
  old: NacosApi,
  home: NacosApi | null,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const all = { namespaceId: old.namespace || "public", ...onePage };
  const listed = dataOf(await old.ask("services", all, { signal }), services, wholePage(listedService));
  const found = await inParallel(listed, async ({ name, groupName }) => {
    const serviceName = `${groupName}@@${name}`;
    const there = await settingsOf(old, serviceName, signal);
    const here = there.length === 0 || home === null ? [] : await settingsOf(home, serviceName, signal);
    return there.every((one) => here.some((other) => isDeepStrictEqual(one, other))) ? [] : [serviceName];
  });
  return found.flat();
}

/** Without those that have Nacos' default. */
async function settingsOf(
  api: NacosApi,
  serviceName: string,
  signal: AbortSignal,
): Promise<readonly unknown[]> {
  const name = { namespaceId: api.namespace || "public", serviceName };
  const asked = await api.ask("service", name, { signal });
  if (isAbsent(asked[1])) return [];
  const { service, clusters } = dataOf(asked, serviceDetails, serviceInVersion3);
  const { protectThreshold, selector } = service;
  return [
    protectThreshold > 0 && { protectThreshold },
    selector && selector.type !== "none" && { selector },
    ...Object.entries(service.metadata ?? {}),
    ...clusters.flatMap(({ name: cluster, healthChecker, useIPPort4Check, defaultCheckPort, ...others }) => [
      healthChecker.type !== "TCP" && { cluster, healthChecker },
      !useIPPort4Check && { cluster, defaultCheckPort },
      ...Object.entries(others.metadata ?? {}).map((entry) => ({ cluster, entry })),
    ]),
  ].filter(Boolean);
}
