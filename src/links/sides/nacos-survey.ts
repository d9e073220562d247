/** What a survey asks Nacos besides its instances and configurations. */

import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { bodyOf } from "../remote.ts";
import { inParallel } from "../../client/in-parallel.ts";
import type { NacosApi } from "./nacos-api.ts";

const wrapped = <Item extends z.ZodType>(item: Item) => z.object({ data: z.array(item) });
const inNamespace = wrapped(z.object({ namespace: z.string() }));
const configurationsPage = z.object({ pageItems: z.array(z.object({ tenant: z.string().nullish() })) });
const configurationsPerPage = 100;

/** Providers and configurations may use a namespace that nobody has created, and that Nacos does not list. */
export async function namespacesOf(api: NacosApi, signal: AbortSignal): Promise<Set<string>> {
  const get = async (below: string, query = {}) => {
    const asked = await api.ask("GET", below, query, { signal });
    if (asked[1].status === 403)
      throw new Error(`the link's user lacks the permission "r" on the resource *`);
    return asked;
  };
  const names = new Set<string>();
  const add = ({ data }: z.output<typeof inNamespace>): void => {
    for (const { namespace } of data) names.add(namespace || "public");
  };
  add(bodyOf(...(await get("console/namespaces")), inNamespace));
  const clients = await get("/nacos/v2/ns/client/list");
  await inParallel(
    clients[1].status === 404 ? [] : bodyOf(...clients, wrapped(z.string())).data,
    async (clientId) => {
      const published = await get("/nacos/v2/ns/client/publish/list", { clientId });
      if (published[1].status !== 404) add(bodyOf(...published, inNamespace));
    },
  );
  const search = {
    search: "blur",
    tenant: "*",
    group: "",
    dataId: "",
    pageSize: String(configurationsPerPage),
  };
  for (let pageNo = 1; ; pageNo += 1) {
    const { pageItems } = bodyOf(
      ...(await get("cs/configs", { ...search, pageNo: String(pageNo) })),
      configurationsPage,
    );
    for (const { tenant } of pageItems) names.add(tenant || "public");
    if (pageItems.length < configurationsPerPage) return names;
  }
}

const serviceList = z.object({ serviceList: z.array(z.object({ name: z.string(), groupName: z.string() })) });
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

/** The services whose metadata, protection threshold, selector or health checker is set in `old`, and differs in `home`. */
export async function servicesWithOwnSettings(
  old: NacosApi,
  home: NacosApi | null,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const all = { namespaceId: old.namespace || "public", pageNo: "1", pageSize: "1000000" };
  const listed = bodyOf(...(await old.ask("GET", "ns/catalog/services", all, { signal })), serviceList);
  const found = await inParallel(listed.serviceList, async ({ name, groupName }) => {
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
  const asked = await api.ask("GET", "ns/catalog/service", name, { signal });
  if (asked[1].status === 404) return [];
  const { service, clusters } = bodyOf(...asked, serviceDetails);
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
