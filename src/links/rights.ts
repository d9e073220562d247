/**
 * Tests the rights of a link without changing anything. Consul and Rollcall leave out of their lists what a token may
 * not read, so a link with too few rights would copy a part, and call it all.
 */

import { z } from "zod";
import type { Json } from "../api/types.ts";
import { coversName, parseGrants, selectorOf, type Grant } from "../base/lib/access-token.ts";
import { linkSessionsPath, regionNamespace } from "../base/lib/link-marks.ts";
import { parseAddress } from "./address.ts";
import { reasonOf } from "./link-error.ts";
import type { LinkRecord } from "./record.ts";
import { bodyOf } from "./remote.ts";
import type { LinkSettings } from "./settings.ts";
import { ConsulApi } from "./sides/consul-api.ts";
import { consulNodeOf } from "./sides/consul.ts";
import { NacosApi } from "./sides/nacos-api.ts";
import { regionClient } from "./sides/rollcall.ts";
import type { LinkContext } from "./context.ts";
import { otherRegistryOf } from "./ends.ts";
import type { Source } from "./side.ts";

/** One sentence for each right that is missing, or that could not be tested. */
export async function missingRights(
  context: LinkContext,
  sides: readonly Pick<Source<unknown>, "name" | "isHome" | "missingRights">[],
  record: LinkRecord,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const tests = [
    {
      name: "this cluster",
      test: () => missingHere(context, needsHere(context.name, record.settings), signal),
    },
    { name: "Consul", test: () => missingAtConsul(context, record.settings, consulRules(record), signal) },
    { name: "the other region", test: () => missingInRegion(context, record.settings, signal) },
    { name: "Nacos", test: () => missingAtNacos(context, record.settings, signal) },
    ...sides
      .filter((side) => side.isHome !== true)
      .map((side) => ({ name: side.name, test: async () => (await side.missingRights?.(signal)) ?? [] })),
  ];
  const results = tests.map(({ name, test }) =>
    test().catch((error: unknown) => [`The link's rights at ${name} ${untested}: ${reasonOf(error)}`]),
  );
  return (await Promise.all(results)).flat();
}

const untested = "could not be tested";

/** For a sentence of `missingRights`: whether the right may well be there. */
export function isUntested(sentence: string): boolean {
  return sentence.includes(untested);
}

/** The beginnings of the names of the services that a link copies. `isExact`: the whole name. */
function selectedServices({ services }: LinkSettings): readonly { prefix: string; isExact?: true }[] {
  if (services.length === 0) return [{ prefix: "" }];
  return services.map((pattern) =>
    pattern.includes("*")
      ? { prefix: pattern.slice(0, pattern.indexOf("*")) }
      : { prefix: pattern, isExact: true },
  );
}

async function missingHere({ registry }: LinkContext, needs: readonly Grant[], signal: AbortSignal) {
  const { body } = await registry.call<Json<"caller">>({ method: "GET", path: "/v1/whoami", signal });
  return missingGrants(body.grants, needs, "this cluster");
}

/** The token may choose which services a region shows. But a failover to a hidden service would find nothing. */
async function missingInRegion(
  { name, credentials }: LinkContext,
  settings: LinkSettings,
  signal: AbortSignal,
) {
  const address = parseAddress(settings.url);
  const namespace = address.path || settings.namespace;
  const needs = Object.keys(settings.failover).map((prefix): Grant => ({
    right: "read",
    on: "services",
    namespace,
    prefix,
    isExact: true,
  }));
  if (needs.length === 0) return [];
  const registry = regionClient(name, { ...credentials, address });
  try {
    const { body } = await registry.call<Json<"caller">>({ method: "GET", path: "/v1/whoami", signal });
    return missingGrants(body.grants, needs, "the other region");
  } finally {
    await registry.close();
  }
}

function missingGrants(
  given: Json<"caller">["grants"],
  needs: readonly Grant[],
  place: string,
): readonly string[] {
  const grants = parseGrants(given) ?? [];
  const isGranted = (need: Grant): boolean =>
    grants.some(
      (grant) =>
        grant.right === need.right &&
        grant.on === need.on &&
        (grant.namespace ?? need.namespace) === need.namespace &&
        coversName(grant, { name: need.prefix, isPrefix: !need.isExact }),
    );
  return needs
    .filter((need) => !isGranted(need))
    .map((need) => `The link's token for ${place} lacks the grant: --${need.right} ${selectorOf(need)}`);
}

/** Refused writes of instances show at once, and only for the services that exist. So they are not among these. */
function needsHere(name: string, settings: LinkSettings): readonly Grant[] {
  const { kind } = parseAddress(settings.url);
  const { namespace, direction, keys, prefixes, exports } = settings;
  const reading = (names: Pick<Grant, "prefix" | "isExact">, of = namespace): Grant => ({
    right: "read",
    on: "services",
    namespace: of,
    ...names,
  });
  const onKeys = (right: Grant["right"], prefix: string): Grant => {
    // A ZooKeeper prefix is a whole path. Grants have no first slash.
    const whole = kind === "zookeeper" && prefix !== "/" ? `${prefix}/` : prefix;
    return { right, on: "keys", namespace: null, prefix: whole.replace(/^\//, "") };
  };
  const persistent = keys.map((prefix) => onKeys("write", prefix));
  const exported = direction === "in" ? [] : selectedServices(settings).map((names) => reading(names));
  // The key of a provider can be read with the right on its service too.
  const providers = prefixes.length === 0 ? exported : prefixes.map((prefix) => onKeys("read", prefix));
  switch (kind) {
    case "consul":
      return [...exported, ...persistent];
    case "eureka":
      return exported;
    case "nacos":
      return [...exported, ...onConfigurations(settings)];
    case "etcd":
      return [...providers, ...persistent];
    case "zookeeper":
      return [...providers, ...persistent, onKeys("write", linkSessionsPath)];
    case "kubernetes":
      return Object.keys(exports).map((prefix) => reading({ prefix, isExact: true }));
    case "rollcall":
      return Object.keys(settings.failover).flatMap((prefix) =>
        [namespace, regionNamespace(namespace, settings.region ?? name)].map((of) =>
          reading({ prefix, isExact: true }, of),
        ),
      );
  }
}

/** Grants name the data id, and not the group. Without `--keys`, the gateway is for Dubbo, whose data ids can be any. */
function onConfigurations({ gateway, namespace, keys }: LinkSettings): readonly Grant[] {
  if (gateway === null) return [];
  const given = parseAddress(gateway).path || namespace;
  const prefixes = keys.length === 0 ? [""] : keys.map((key) => key.replace(/^[^/]*\/?/, ""));
  return [...new Set(prefixes)].map((prefix) => ({
    right: "write",
    on: "configurations",
    namespace: given === "public" ? "default" : given,
    prefix,
  }));
}

/** Nacos checks a right before the parameters. These requests lack a required one, so they change nothing. */
async function missingAtNacos(context: LinkContext, settings: LinkSettings, signal: AbortSignal) {
  const remote = otherRegistryOf(context, settings.url);
  if (remote.address.kind !== "nacos") return [];
  const api = new NacosApi(remote);
  const place = { namespaceId: api.namespace, tenant: api.namespace };
  const isExporting = settings.direction !== "in";
  const hasGateway = settings.gateway !== null;
  const trials = [
    // Nacos 3.0 has switched this one off in version 1, so the others are then tried in version 3 too.
    ["r", "instances", true],
    ["w", "register", isExporting],
    ["r", "configuration", hasGateway],
    ["w", "publish", settings.keys.length > 0 || (hasGateway && isExporting)],
  ] as const;
  const denied = new Set<string>();
  try {
    for (const [action, operation, isNeeded] of trials)
      if (isNeeded && (await api.ask(operation, place, { signal }))[1].status === 403) denied.add(action);
  } finally {
    api.close();
  }
  return [...denied].map(
    (action) =>
      `The link's user in Nacos lacks the permission "${action}" on the resource ${api.namespace}:*:*`,
  );
}

/** A rule of Consul's ACLs, for all names that begin with `Segment`. */
export interface ConsulRule {
  readonly Resource: "service" | "node" | "key" | "session";
  readonly Segment: string;
  readonly Access: "read" | "write";
}

async function missingAtConsul(
  context: LinkContext,
  { url }: LinkSettings,
  rules: readonly ConsulRule[],
  signal: AbortSignal,
) {
  const remote = otherRegistryOf(context, url);
  if (remote.address.kind !== "consul") return [];
  const api = new ConsulApi(remote);
  try {
    return (await deniedAtConsul(api, rules, signal)) ?? [];
  } finally {
    api.http.close();
  }
}

function consulRules({ settings, mark, keysDirection }: LinkRecord): readonly ConsulRule[] {
  const Access = keysDirection === "out" ? "write" : "read";
  const exporting: ConsulRule = { Resource: "node", Segment: consulNodeOf(mark), Access: "write" };
  return [
    ...selectedServices(settings).map(({ prefix }): ConsulRule => ({
      Resource: "service",
      Segment: prefix,
      Access: "read",
    })),
    { Resource: "node", Segment: "", Access: "read" },
    ...(settings.direction === "in" ? [] : [exporting]),
    ...settings.keys.map((Segment): ConsulRule => ({ Resource: "key", Segment, Access })),
  ];
}

const authorized = z.array(z.object({ Allow: z.boolean() }));

/** A sentence for each rule that the token lacks. Null for a Consul before 1.7, which cannot be asked. */
export async function deniedAtConsul(
  api: ConsulApi,
  rules: readonly ConsulRule[],
  signal: AbortSignal,
): Promise<readonly string[] | null> {
  const self = await api.http.ask({ path: api.path("acl/token/self"), signal });
  if (self.status === 401 && self.body.includes("ACL support disabled")) return [];
  // Consul's own console asks this way. It takes at most 64 rules at once.
  const denied: ConsulRule[] = [];
  for (let start = 0; start < rules.length; start += 64) {
    const body = rules.slice(start, start + 64);
    const request = { method: "POST", path: api.path("internal/acl/authorize"), body, signal } as const;
    const response = await api.http.ask(request);
    if (response.status === 404) return null;
    const answers = bodyOf(request, response, authorized);
    denied.push(...body.filter((_, i) => answers[i]?.Allow !== true));
  }
  return denied.map(
    ({ Resource, Segment, Access }) =>
      `The link's token for Consul lacks the rule: ${Resource}_prefix ${JSON.stringify(Segment)} { policy = "${Access}" }`,
  );
}
