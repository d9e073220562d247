/**
 * Decides what becomes of each setting of Consul's agent: it is used, ignored, or refused. A setting is refused if the
 * machine would be less protected without it. https://developer.hashicorp.com/consul/docs/reference/agent
 */

import { nearestName } from "../../base/text/nearest-name.ts";
import { preview } from "../../serving/input/invalid.ts";
import type { Settings } from "./contract.ts";
import { fieldsOf, flag, hasContent, map, oneOf, text, token, whole, type Reader } from "./readers.ts";
import { Fault, type Value } from "./tree.ts";

export const definitionKeys = ["service", "services", "check", "checks"];

/** The settings of all files so far, by their path, such as `ports.http`. */
export type GivenSettings = Map<string, { readonly file: string; readonly value: Value }[]>;

const port = whole(-1, 65_535);
/** From the general to the specific. */
const tlsPaths = (name: string): string[] => [name, `tls.defaults.${name}`, `tls.internal_rpc.${name}`];

/** Of several paths, the last one that is given counts. */
const used: { readonly [Name in keyof Settings]-?: readonly [Reader<Settings[Name]>, ...string[]] } = {
  nodeName: [text, "node_name"],
  nodeMeta: [map(text), "node_meta"],
  datacenter: [text, "datacenter"],
  dataDir: [text, "data_dir"],
  advertiseAddr: [text, "advertise_addr"],
  bindAddr: [text, "bind_addr"],
  clientAddr: [text, "client_addr"],
  httpAddr: [text, "addresses.http"],
  dnsAddr: [text, "addresses.dns"],
  httpPort: [port, "ports.http"],
  dnsPort: [port, "ports.dns"],
  caFile: [text, ...tlsPaths("ca_file")],
  requiresTls: [
    flag,
    ...tlsPaths("verify_outgoing"),
    ...tlsPaths("verify_server_hostname"),
    "auto_encrypt.tls",
  ],
  agentToken: [token, "acl_agent_token", "acl.tokens.agent"],
  defaultToken: [token, "acl_token", "acl.tokens.default"],
  dnsToken: [token, "acl.tokens.dns"],
  fileToken: [token, "acl.tokens.config_file_service_registration"],
  defaultPolicy: [oneOf(["allow", "deny"]), "acl_default_policy", "acl.default_policy"],
  downPolicy: [oneOf(["allow", "deny", "extend-cache", "async-cache"]), "acl_down_policy", "acl.down_policy"],
  allowsScripts: [flag, "enable_script_checks", "enable_local_script_checks"],
};
const readers = new Map<string, Reader<unknown>>(
  Object.values(used).flatMap(([read, ...paths]) => paths.map((path) => [path, read] as const)),
);

const refused = new Map([
  ["ports.https", "the agent's own API has no TLS. Use ports.http on a loopback address"],
  ["http_config.block_endpoints", "these endpoints would be open. Limit the grants of the tokens instead"],
  [
    "http_config.allow_write_http_from",
    "all callers could write. Limit client_addr or the grants of the tokens instead",
  ],
  [
    "auto_config.enabled",
    "the agent would get no token and no TLS. Set acl.tokens.agent and ca_file instead",
  ],
  [
    "discard_check_output",
    "the members would store the output of checks. Let the scripts print nothing instead",
  ],
  ...tlsPaths("ca_path").map(
    (path) => [path, "other authorities would be trusted. Join the certificates into one ca_file"] as const,
  ),
  ...tlsPaths("tls_min_version").map(
    (path) => [path, "TLS 1.2 would be accepted. Set NODE_OPTIONS=--tls-min-v1.3 instead"] as const,
  ),
  ...tlsPaths("tls_cipher_suites").map(
    (path) =>
      [path, "other ciphers would be accepted. Set NODE_OPTIONS=--tls-cipher-list=LIST instead"] as const,
  ),
]);

/** Settings whose loss a program on the machine would notice. */
const consequences = new Map([
  ["server", "the agent is never a server: the members take that part"],
  ["watches", "no handler is run. Run `consul watch` against the agent instead"],
  ["recursors", "other domains are not resolved. Send only Consul's domain to the agent"],
  ["domain", "the members' options decide the DNS domain"],
  ["alt_domain", "the members' options decide the DNS domain"],
  ["dns_config.only_passing", "DNS also gives the instances with a warning"],
  ["connect.enabled", "there is no service mesh"],
  ["encrypt", "there is no gossip. To encrypt the traffic to the members, give their https:// addresses"],
  ["enable_script_checks", "scripts are allowed only in files, and not through the API"],
  [
    "enable_agent_tls_for_checks",
    "checks show no certificate, and trust only Node's authorities and NODE_EXTRA_CA_CERTS",
  ],
  ["auto_reload_config", "the files are read again only at SIGHUP and `consul reload`"],
]);

const knownPaths = new Set([...readers.keys(), ...refused.keys(), ...consequences.keys(), ...definitionKeys]);
const blocks = new Set([...knownPaths].flatMap(blocksAround));

/** A near miss of one of these would silently change what the agent does. */
const effectivePaths = [
  ...new Set([...readers.keys(), ...refused.keys()].flatMap((path) => [...blocksAround(path), path])),
];
/** Consul's own settings that look like a near miss. */
const lookalikes = ["addresses.https", "advertise_addrs"];

/** Consul has fewer. Further names are ignored without a look, because each takes a search for the nearest one. */
const namesMax = 500;

/** `a` and `a.b` for `a.b.c`. */
function blocksAround(path: string): string[] {
  return [...path.matchAll(/\./g)].map(({ index }) => path.slice(0, index));
}

/** The name of a setting in files. */
export function pathOf(name: keyof Settings): string {
  const [, ...paths] = used[name];
  return paths.join(" or ");
}

/** Throws `Fault` for a wrong value. */
export function addSetting(given: GivenSettings, file: string, key: string, value: Value): void {
  const path = key.toLowerCase();
  if (blocks.has(path)) {
    for (const [name, inner] of fieldsOf([value], path)) addSetting(given, file, `${path}.${name}`, inner);
    return;
  }
  if (["name", "id"].includes(path))
    throw new Fault(value.line, `${key} must be inside of a service or a check, such as {"service": {…}}`);
  readers.get(path)?.([value], path, "file");
  if (!given.has(path)) {
    if (given.size >= namesMax && !knownPaths.has(path)) return;
    const meant = nearestName(path.slice(0, 64), [...definitionKeys, ...tlsPaths("verify_outgoing")]);
    if (meant !== null && meant !== path)
      throw new Fault(value.line, `${preview(key)} is not a setting; did you mean "${meant}"?`);
    given.set(path, []);
  }
  given.get(path)!.push({ file, value });
}

/** Later files override earlier ones, but maps add up. */
export function settle(
  given: GivenSettings,
): { settings: Settings } & Record<"faults" | "mistakes" | "notes", string[]> {
  const entries = Object.entries(used).flatMap(([name, [read, ...paths]]) => {
    const results = paths
      .filter((path) => given.has(path))
      .map((path) =>
        read(
          given.get(path)!.map(({ value }) => value),
          path,
          "file",
        ),
      )
      .filter((result) => result !== "");
    // Any of its paths turns a flag on.
    return results.length === 0 ? [] : [[name, results.includes(true) || results.at(-1)]];
  });
  const [faults, mistakes, notes, ignored]: [string[], string[], string[], string[]] = [[], [], [], []];
  for (const [path, all] of given) {
    const last = all.at(-1)!;
    const active = ("scalar" in last.value ? [last] : all).find(({ value }) => isInEffect(path, value));
    const place = active && `${active.file}:${active.value.line}`;
    const meant = meantBy(path);
    if (place && refused.has(path)) faults.push(`${place}: ${path} is not supported: ${refused.get(path)}`);
    else if (place && consequences.has(path))
      notes.push(`${place}: despite ${path}, ${consequences.get(path)}`);
    else if (meant !== null)
      mistakes.push(
        `${last.file}:${last.value.line}: ${preview(path)} is not a setting; did you mean "${meant}"?`,
      );
    else if (!readers.has(path)) ignored.push(path);
  }
  if (ignored.length > 0) notes.push(`These settings are ignored: ${ignored.toSorted().join(", ")}`);
  return { settings: Object.fromEntries(entries), faults, mistakes, notes };
}

/** The setting in the same block of which this is a near miss. Null for none. */
function meantBy(path: string): string | null {
  if (knownPaths.has(path) || lookalikes.includes(path)) return null;
  const block = path.slice(0, path.lastIndexOf(".") + 1);
  const siblings = effectivePaths
    .filter((one) => one.startsWith(block) && !one.includes(".", block.length))
    .map((one) => one.slice(block.length));
  const meant = nearestName(path.slice(block.length, block.length + 64), siblings);
  return meant && block + meant;
}

function isInEffect(path: string, value: Value): boolean {
  const scalar = "scalar" in value ? String(value.scalar) : "";
  if (path === "domain") return !/^consul\.?$/.test(scalar);
  if (path.endsWith("tls_min_version")) return scalar.endsWith("3");
  return hasContent(value) && !(path === "ports.https" && Number(scalar) < 0);
}
