/** The queries about services and instances that several commands share. */

import { departureInWords } from "../../api/diagnosis/service.ts";
import { parallelMax } from "../instances/many.ts";
import { inParallel } from "../../client/lib/in-parallel.ts";
import type { InstanceJson, Json, QuotaJson, ServiceJson } from "../../api/types.ts";
import type { Api } from "./api.ts";
import { instancePath, queryString, servicesPath, servicePath } from "../../client/cluster/paths.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { nearestName } from "../../base/text/nearest-name.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { writeInstance, writeName } from "../../base/lib/written-names.ts";

/** All services that the token covers. */
export async function allServices(api: Api, namespace: string): Promise<readonly ServiceJson[]> {
  const pages = await withinToken(api, ({ servicePrefix: prefix }) =>
    allPages<Json<"services">>(api, servicesPath(namespace), { prefix }),
  );
  return pages.flatMap(({ services }) => services);
}

export async function servicesIn(api: Api, namespaces: readonly string[]): Promise<readonly ServiceJson[]> {
  return (await inParallel(namespaces, (name) => allServices(api, name), parallelMax)).flat();
}

/** What a token is limited to. */
interface Limits {
  readonly namespace?: string;
  readonly servicePrefix?: string;
}

/** Asks for everything first, and for what the token covers if it is limited. */
export async function withinToken<Result>(
  api: Api,
  ask: (limits: Limits) => Promise<Result>,
): Promise<Result> {
  try {
    return await ask({});
  } catch (error) {
    if (!(error instanceof CommandFailure) || error.exitCode !== exitCodes.unauthorized) throw error;
    const access = await api.get<Json<"caller">>("/v1/whoami").catch(() => null);
    const limits = {
      ...(access?.namespace != null && { namespace: access.namespace }),
      ...(access?.servicePrefix != null && { servicePrefix: access.servicePrefix }),
    };
    if (Object.keys(limits).length === 0) throw error;
    return ask(limits);
  }
}

/** Which instance left an empty service last; empty for one that has instances. */
export function lastInstanceInWords({ lastInstance }: ServiceJson): string {
  if (lastInstance === undefined) return "";
  const { id, at } = lastInstance;
  const agoMs = Math.max(0, Date.now() - new Date(at).getTime());
  return `no instance left: ${writeName(id)} ${departureInWords(lastInstance)} ${timeInWords(agoMs)} ago`;
}

/** The quotas that the token may see. */
export async function allQuotas(api: Api): Promise<readonly QuotaJson[]> {
  return (await api.get<Json<"quotas">>("/v1/quotas")).quotas;
}

export async function allNamespaces(api: Api): Promise<Json<"namespaces">["namespaces"]> {
  return (await allPages<Json<"namespaces">>(api, "/v1/namespaces")).flatMap(({ namespaces }) => namespaces);
}

/** The namespaces that the token covers. `own`: the one that the command was given. */
export async function namespaceNames(api: Api, own: string): Promise<readonly string[]> {
  return withinToken(api, async ({ namespace, servicePrefix }) =>
    namespace === undefined && servicePrefix === undefined
      ? (await allNamespaces(api)).map(({ name }) => name)
      : [namespace ?? own],
  );
}

export async function allPages<Page extends { readonly next?: string | undefined }>(
  api: Api,
  path: string,
  query: Readonly<Record<string, string | undefined>> = {},
): Promise<readonly Page[]> {
  const pages: Page[] = [];
  do pages.push(await api.get<Page>(path + queryString({ ...query, cursor: pages.at(-1)?.next })));
  while (pages.at(-1)?.next !== undefined);
  return pages;
}

export async function knowsService(api: Api, namespace: string, service: string): Promise<boolean> {
  // The list is sorted. A token that is limited to some services may ask for this part of it.
  const path = `${servicesPath(namespace)}${queryString({ prefix: service, limit: 1 })}`;
  const [first] = (await api.get<Json<"services">>(path)).services;
  return first?.name === service;
}

/**
 * Throws a CommandFailure if the service is unknown. Discovery itself responds with an empty list then. `advice`: a
 * sentence for the end of the message.
 */
export async function mustKnowService(
  api: Api,
  namespace: string,
  service: string,
  advice = "",
): Promise<void> {
  if (await knowsService(api, namespace, service)) return;
  const meant = nearestName(
    service,
    (await allServices(api, namespace)).map(({ name }) => name),
  );
  const hint =
    meant === null
      ? `${rollcall} services lists the existing services.`
      : `Did you mean ${writeName(meant)}?`;
  throw new CommandFailure(
    exitCodes.notFound,
    `There is no service ${writeName(service)} in namespace ${namespace}. ${hint} ${advice}`.trimEnd(),
  );
}

/** The instances of a service; of every status, if no filter is given. */
export function instancesOf(
  api: Api,
  namespace: string,
  service: string,
  filter: {
    readonly status: string;
    readonly tag?: readonly string[] | undefined;
    readonly version?: string | undefined;
    readonly consistency?: "linearizable";
  } = { status: "any" },
): Promise<Json<"discovered">> {
  return api.get<Json<"discovered">>(`${servicePath(namespace, service)}/instances${queryString(filter)}`);
}

/** For a change of status that has no effect, because an operator's override decides. */
export function overrideWins(
  service: string,
  { id, status, override }: Pick<InstanceJson, "id" | "status" | "override">,
): CommandFailure {
  const written = writeInstance({ service, id });
  return new CommandFailure(
    exitCodes.conflict,
    `${written} stays ${status}, because of an operator's override (${override?.reason}). To remove the override: ${rollcall} override ${written} --clear`,
  );
}

/** Throws a CommandFailure if the instance is not registered. The message says what is registered instead. */
export async function existingInstance(
  api: Api,
  { namespace, service, id }: { readonly namespace: string; readonly service: string; readonly id: string },
): Promise<InstanceJson> {
  try {
    const path = instancePath({ namespace, service, id });
    return (await api.get<Json<"singleInstance">>(path)).instance;
  } catch (error) {
    if (!(error instanceof CommandFailure) || error.exitCode !== exitCodes.notFound) throw error;
    await mustKnowService(api, namespace, service);
    throw new CommandFailure(
      exitCodes.notFound,
      `${writeName(service)} has no instance ${writeName(id)} now. Why: ${rollcall} explain ${writeInstance({ service, id })}`,
    );
  }
}
