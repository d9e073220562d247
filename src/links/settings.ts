/** What a link copies. `rollcall links run` has one option for each field. Settings hold no credentials. */

import { isName } from "../base/lib/names.ts";
import { regionNamespace } from "../base/lib/link-marks.ts";
import { parseAddress, type Kind } from "./address.ts";
import { LinkError } from "./link-error.ts";

export interface LinkSettings {
  readonly url: string;
  /** The URL that the link's registry had before. It is not stored. */
  readonly movedFrom?: string | undefined;
  /** The namespace of the instances in this cluster. */
  readonly namespace: string;
  /** Nobody has chosen `namespace`, so a link that exists keeps its own. */
  readonly isNamespaceFromUrl?: true;
  /** For instances and providers' keys. `in` is into this cluster. */
  readonly direction: "both" | "in" | "out";
  /** Names in which `*` stands for any text. Empty for all services. */
  readonly services: readonly string[];
  readonly excluded: readonly string[];
  /** The URL of this cluster's port for the other registry's protocol. Keys are copied through it. */
  readonly gateway: string | null;
  /** Where providers' keys are. Empty for everywhere. */
  readonly prefixes: readonly string[];
  /** The prefixes of the persistent keys to copy. Empty for none. */
  readonly keys: readonly string[];
  /** The label selector of the Kubernetes Services to import. */
  readonly selector: string;
  /** By service: the name of its Kubernetes Service. */
  readonly exports: Readonly<Record<string, string>>;
  /** The name of the other region, if it is not that of the link. */
  readonly region: string | null;
  /** By service: it fails over while fewer instances than this are up. */
  readonly failover: Readonly<Record<string, number>>;
  readonly rank: number;
  readonly holdMs: number;
  /** For Eureka and Nacos, which push nothing. */
  readonly pollMs: number;
}

export const defaultSettings = {
  namespace: "default",
  direction: "both",
  services: [],
  excluded: [],
  gateway: null,
  prefixes: [],
  keys: [],
  selector: "rollcall-import=true",
  exports: {},
  region: null,
  failover: {},
  rank: 1,
  holdMs: 300_000,
  pollMs: 2_000,
} as const satisfies Omit<LinkSettings, "url">;

/** Nacos clients keep their namespace when they move, so the namespace here defaults to that of the URL. Throws a LinkError. */
export function withDefaultNamespace(settings: LinkSettings): LinkSettings {
  const { kind, path } = parseAddress(settings.url);
  if (kind !== "nacos" || path === "" || path === "public") return settings;
  return { ...settings, namespace: path, isNamespaceFromUrl: true };
}

/** The name is also that of a region in DNS. */
const linkName = /^[a-z](?:[a-z0-9-]{0,30}[a-z0-9])?$/;

export function isLinkName(text: string): boolean {
  return linkName.test(text);
}

const kubernetesName = /^[a-z](?:[a-z0-9-]{0,61}[a-z0-9])?$/;

const withKeys: readonly Kind[] = ["consul", "nacos", "etcd", "zookeeper"];
/** The settings that only some registries have, with their options. */
const onlyFor: readonly (readonly [keyof typeof defaultSettings, string, readonly Kind[]])[] = [
  ["direction", "--direction", ["eureka", "kubernetes", ...withKeys]],
  ["gateway", "--gateway", withKeys],
  ["keys", "--keys", withKeys],
  ["prefixes", "--prefix", ["etcd", "zookeeper"]],
  ["selector", "--selector", ["kubernetes"]],
  ["exports", "--export", ["kubernetes"]],
  ["region", "--region", ["rollcall"]],
  ["failover", "--failover", ["rollcall"]],
  ["rank", "--rank", ["rollcall"]],
  ["pollMs", "--poll", ["eureka", "nacos"]],
];

/** Throws a LinkError for the first fault. */
export function checkSettings(name: string, settings: LinkSettings): void {
  const { kind } = parseAddress(settings.url);
  const { namespace, gateway, prefixes, keys, exports, direction } = settings;
  const need = (isMet: boolean, otherwise: string): void => {
    if (!isMet) throw new LinkError(otherwise);
  };
  need(
    linkName.test(name),
    `The name of a link has 1-32 characters of a-z, 0-9 and -, and begins with a letter; got "${name}".`,
  );
  const region = settings.region ?? name;
  need(
    linkName.test(region),
    `The name of a region follows the same rule as that of a link; got "${region}".`,
  );
  need(isName(regionNamespace(namespace, region)), `"${namespace}" is not a valid namespace, or too long.`);
  for (const [field, option, kinds] of onlyFor) {
    const isGiven = JSON.stringify(settings[field]) !== JSON.stringify(defaultSettings[field]);
    need(
      !isGiven || kinds.includes(kind),
      `${option} is not for a link to ${kind}, only for ${kinds.join(", ")}.`,
    );
  }
  const needsGateway = kind === "etcd" || kind === "zookeeper" || keys.length > 0;
  need(
    !needsGateway || gateway !== null,
    `Keys are copied through this cluster's ${kind} port. Name it: --gateway ${kind}://HOST:PORT`,
  );
  need(
    gateway === null || parseAddress(gateway).kind === kind,
    `--gateway must begin with ${kind}, as the link's URL does.`,
  );
  need(
    parseAddress(settings.movedFrom ?? settings.url).kind === kind,
    `--moved-from must begin with ${kind}, as the link's URL does.`,
  );
  need(
    gateway !== settings.url,
    "--gateway names this cluster, and the link's URL names the other registry.",
  );
  need(
    kind !== "consul" || gateway === null || keys.length > 0,
    "--gateway is only for --keys in a link to consul.",
  );
  const isPath = (prefix: string): boolean => /^(?:\/|(?:\/[^/]+)+)$/.test(prefix);
  need(
    kind !== "zookeeper" || [...prefixes, ...keys].every(isPath),
    "A ZooKeeper prefix is a path such as /dubbo, without a slash at its end.",
  );
  const exported = Object.values(exports);
  for (const one of exported)
    need(
      kubernetesName.test(one),
      `"${one}" is not a valid name for a Kubernetes Service. Give one: --export SERVICE=NAME`,
    );
  need(new Set(exported).size === exported.length, "Two services cannot be exported under one name.");
  need(direction !== "in" || exported.length === 0, "--export needs the direction out or both.");
  need(
    kind !== "kubernetes" || direction !== "out" || exported.length > 0,
    "Name the services to export: --export SERVICE",
  );
}

/** Whether `--service` and `--exclude` let a service through. */
export function serviceFilter({ services, excluded }: LinkSettings): (service: string) => boolean {
  const matchesAny = (patterns: readonly string[], name: string): boolean =>
    patterns.some((one) => matches(one, name));
  return (service) =>
    (services.length === 0 || matchesAny(services, service)) && !matchesAny(excluded, service);
}

function matches(pattern: string, name: string): boolean {
  const [first = "", ...parts] = pattern.split("*");
  const last = parts.pop();
  if (last === undefined || !name.startsWith(first)) return name === pattern;
  let position = first.length;
  for (const part of parts) {
    const found = name.indexOf(part, position);
    if (found < 0) return false;
    position = found + part.length;
  }
  return name.length - position >= last.length && name.endsWith(last);
}

/** Where a link looks for providers' keys. */
export function providerPrefixes(kind: Kind, { prefixes }: LinkSettings): readonly string[] {
  return prefixes.length > 0 ? prefixes : [kind === "zookeeper" ? "/" : ""];
}
