/**
 * Who is at the two ends of a link. The gateway must be this cluster, and the other registry must not be. Otherwise the
 * link would compare a registry with itself, and find it in sync. A name or a port can change hands while a link runs,
 * so every HTTP response and every ZooKeeper connection is checked.
 */

import { linksNamespace } from "../base/lib/link-marks.ts";
import { servicesPath } from "../client/cluster/paths.ts";
import { clock } from "../client/lib/clock.ts";
import type { Registry } from "../client/registry.ts";
import { httpUrls, parseAddress, type Address } from "./address.ts";
import type { LinkContext } from "./context.ts";
import { LinkError } from "./link-error.ts";
import { RemoteHttp, type End, type Remote } from "./remote.ts";
import type { LinkSettings } from "./settings.ts";
import { checkZooKeeper } from "./sides/zookeeper-identity.ts";

/** A restore gives this cluster a new id, so the id is read again this often. */
const idKeptMs = 10_000;
const startCheckMs = 5_000;

/** This cluster's port for the other registry's protocol. */
export function gatewayOf({ registry, token }: LinkContext, url: string, namespace: string): Remote {
  const given = parseAddress(url);
  const address = given.kind === "nacos" ? { ...given, path: given.path || namespace } : given;
  return { address, tls: {}, user: "link", secret: async () => token, end: endOf(registry, address, true) };
}

export function otherRegistryOf({ registry, credentials }: LinkContext, url: string): Remote {
  const address = parseAddress(url);
  return { ...credentials, address, end: endOf(registry, address, false) };
}

/**
 * Asks every host, and throws a LinkError for a wrong one. A silent host is checked when it is used. So are the URLs in
 * `stored`: one host that was switched over must not keep a link from restarting.
 */
export async function checkEnds(
  context: LinkContext,
  { url, gateway, namespace }: LinkSettings,
  stored: LinkSettings | undefined,
  signal: AbortSignal,
): Promise<void> {
  const remotes = [
    ...(gateway === null || gateway === stored?.gateway ? [] : [gatewayOf(context, gateway, namespace)]),
    ...(url === stored?.url ? [] : [otherRegistryOf(context, url)]),
  ];
  const inTime = AbortSignal.any([signal, AbortSignal.timeout(startCheckMs)]);
  const checks = remotes.flatMap((remote) =>
    remote.address.hosts.map((host) => {
      if (remote.address.kind === "zookeeper") return checkZooKeeper(remote, host, inTime);
      const http = new RemoteHttp({ ...remote, address: { ...remote.address, hosts: [host] } });
      return http.checkHost(inTime).finally(() => http.close());
    }),
  );
  for (const result of await Promise.allSettled(checks)) {
    if (result.status === "fulfilled" || !(result.reason instanceof LinkError)) continue;
    if (parseAddress(url).kind !== "rollcall") throw result.reason;
    // All regions may run the same list of links, and a region is only read.
    context.logger.warn({ url }, "the other region is this cluster itself");
  }
  signal.throwIfAborted();
}

/** All sides of a process share what is known of an end, also those that live for one question. */
const ends = new WeakMap<Registry, Map<string, End>>();

function endOf(registry: Registry, address: Address, isGateway: boolean): End {
  const known = ends.get(registry) ?? new Map<string, End>();
  const key = `${isGateway} ${httpUrls(address).join(",")}`;
  const end = known.get(key) ?? new CheckedEnd(registry, isGateway);
  ends.set(registry, known.set(key, end));
  return end;
}

class CheckedEnd implements End {
  readonly isGateway: boolean;
  hostIndex = 0;
  readonly #registry: Registry;
  #accepted: { readonly cluster: string; at: number } | null = null;

  constructor(registry: Registry, isGateway: boolean) {
    this.#registry = registry;
    this.isGateway = isGateway;
  }

  async check(host: string, cluster: string | null, signal: AbortSignal): Promise<void> {
    if (cluster === null) {
      if (this.isGateway) throw wrongGateway(host, "does not respond as Rollcall does");
      return;
    }
    const accepted = this.#accepted;
    if (accepted?.cluster !== cluster) return this.#compare(host, cluster, signal);
    if (clock.now() - accepted.at < idKeptMs) return;
    accepted.at = clock.now();
    // In the background, because copies must be renewed while this cluster is silent. The next check has the result.
    this.#compare(host, cluster, signal).catch(() => {});
  }

  async #compare(host: string, cluster: string, signal: AbortSignal): Promise<void> {
    const [path, query] = [servicesPath(linksNamespace), "?limit=1&consistency=local"];
    const { source } = await this.#registry.call({ method: "GET", path, query, signal });
    const isThisCluster = cluster === source.cluster;
    this.#accepted = isThisCluster === this.isGateway ? { cluster, at: clock.now() } : null;
    if (this.#accepted !== null) return;
    if (this.isGateway) throw wrongGateway(host, "belongs to another Rollcall cluster");
    throw new LinkError(
      `${host} in the link's URL is this cluster itself. Run the link with the other registry's own servers, or remove it with --here-only.`,
    );
  }
}

function wrongGateway(host: string, fault: string): LinkError {
  return new LinkError(
    `The gateway ${host} ${fault}. Run the link with --gateway at a member of this cluster.`,
  );
}
