/**
 * Consumers of frameworks find providers by the path of a key, and read values that are no valid instance for us. So
 * the path decides which service a write needs, and not the instance that the key announces.
 */

import { keyRoots, type Operation, type Put, type TransactionParts } from "../../state/keyspace/model.ts";
import type { Caller } from "../contract.ts";
import { keyResource } from "./key-resources.ts";
import { serviceResource, type Resource } from "./rights.ts";

const { etcd, consul, zookeeper } = keyRoots;

interface Layout {
  readonly roots: readonly string[];
  /** For the path without its first slash. The group is the service. Without a group: all services. */
  readonly path: RegExp;
  /** Consumers also take the service from the value's `name`. */
  readonly isNamedByValue?: true;
}

/** The default paths of the frameworks. The first that matches counts. */
const layouts: readonly Layout[] = [
  { roots: [zookeeper], path: /^dubbo\/config\/mapping\/([^/]+)\/./s },
  // Rules are named `INTERFACE:VERSION:GROUP.KIND` or `APPLICATION.KIND`.
  {
    roots: [zookeeper],
    path: /^dubbo\/config\/[^/]+\/([^/:]+)(?::[^/]*)?\.(?:configurators|[a-z]+-router|migration|MESHAPPRULE)$/,
  },
  // These settings can name another registry.
  { roots: [zookeeper], path: /^dubbo\/config\/dubbo\/dubbo\.properties$/ },
  { roots: [zookeeper], path: /^dubbo\/config\/([^/]+)\/dubbo\.properties$/ },
  { roots: [zookeeper], path: /^dubbo\/mapping\/([^/]+)/ },
  { roots: [zookeeper], path: /^dubbo\/([^/]+)\/(?:providers|routers|configurators)\/./s },
  // Below any root, where the name is a URL.
  { roots: [zookeeper], path: /\/([^/]+)\/(?:providers|routers|configurators)\/[\w+.-]+%3A%2F%2F/i },
  { roots: [zookeeper], path: /^services\/([^/]+)\/./s },
  { roots: [etcd], path: /^(?:micro\/registry|microservices)\/([^/]+)\//, isNamedByValue: true },
  { roots: [etcd], path: /^kitex\/registry-etcd\/([^/]+)\// },
  { roots: [etcd], path: /^([^/]+\.rpc)\// },
  { roots: [etcd, consul, zookeeper], path: /^rpcx[^/]*\/([^/]+)\/./s },
];

/** The nodes above providers and rules, which consumers create too. */
const parents =
  /^(?:dubbo(?:\/(?:config|mapping))?|services|rpcx[^/]*)$|^dubbo\/([^/]+)(?:\/(?:providers|routers|configurators))?$|^(?:services|rpcx[^/]*)\/([^/]+)$/;

/** Keys have no namespaces, so their consumers see only this one. */
const namespace = "default";

function serviceNamed(service = ""): Resource {
  return serviceResource({ namespace, service });
}

/** The root of a stored key, and its path without the first slash. Null unless it is a key or a node of a client. */
function placeOf(name: string): { readonly root: string; readonly path: string } | null {
  const [, root, path] =
    /^(etcd\/|consul\/|zookeeper\/(?=\d))(?:(?<=zookeeper\/)\d+)?\/?(.*)$/s.exec(name) ?? [];
  return root === undefined || path === undefined ? null : { root, path };
}

/** The services whose consumers read this key at a framework's default path. */
export function servicesAt({ name, value }: Pick<Put, "name" | "value">): readonly Resource[] {
  const place = placeOf(name);
  const layout =
    place && layouts.find(({ roots, path }) => roots.includes(place.root) && path.test(place.path));
  if (!layout) return [];
  const [, service] = layout.path.exec(place.path)!;
  const named = layout.isNamedByValue && value !== undefined ? namesIn(value) : [];
  return [decoded(service), ...named].map(serviceNamed);
}

/** The service whose providers can be hidden or locked out through this ZooKeeper node, by an ACL or a session. */
export function servicesBelow(path: string): readonly Resource[] {
  const found = parents.exec(path.slice(1));
  return found === null ? [] : [serviceNamed(decodedPart(found[1] ?? found[2] ?? ""))];
}

function decoded(bytes = ""): string {
  return decodedPart(Buffer.from(bytes, "latin1").toString());
}

/** Dubbo escapes the `$` of a nested interface. Nothing else is decoded, so that one service has one path. */
function decodedPart(part: string): string {
  return part.replaceAll("%24", "$");
}

/**
 * Go reads the names of JSON fields in any case. If a repeated field is not a string, Go keeps the earlier one, which
 * `JSON.parse` has dropped. So that value needs the right on all services, whose name is empty.
 */
function namesIn(value: Uint8Array): readonly string[] {
  try {
    const fields = Object.entries<unknown>(JSON.parse(Buffer.from(value).toString()));
    return fields
      .filter(([key]) => /^name$/i.test(key))
      .map(([, name]) => (typeof name === "string" ? name : ""));
  } catch {
    return [];
  }
}

/** At any other path: the service that the key's parent is named after, if this key or another there is a provider. */
export function servicesBeside(
  { core, rights }: Pick<Caller, "core" | "rights">,
  { name, instance }: Pick<Put, "name" | "instance">,
): readonly Resource[] {
  const parent = parentOf(name);
  const service = serviceOfParent(name);
  if (rights.may("write", service)) return [];
  if (instance !== undefined)
    return service.name === "providers" || decoded(parent).endsWith(`/${instance.service}`) ? [] : [service];
  const { view } = core.own;
  const isListed = view
    .instances(namespace, service.name)
    .some((one) => view.keyNamesOf(one).some((other) => parentOf(other) === parent));
  return isListed ? [service] : [];
}

function parentOf(name: string): string {
  return name.slice(0, name.lastIndexOf("/"));
}

function serviceOfParent(name: string): Resource {
  return serviceNamed(decoded(name.split("/").at(-2)));
}

/** How the keys of go-zero and rpcx end. The holder of a lock or of a shard often looks the same. */
const ambiguous = /(?<!\.rpc)\/(?:\d+|[a-z0-9]+@[^/]+)$/;

/**
 * What the key announces. That is nothing if it only looks like a provider: the token may not write the service, and
 * no team that may write the service shares the path. Any other key with a lease is a provider, and gets its refusal.
 */
export function announcedBy(
  { rights, core }: Pick<Caller, "rights" | "core">,
  { name, instance, lease }: Pick<Put, "name" | "instance" | "lease">,
): Put["instance"] {
  if (instance === undefined) return instance;
  const isPersistent = (lease ?? core.own.view.key(name)?.lease ?? "") === "";
  if (!isPersistent && !ambiguous.test(name)) return instance;
  // The value names a service, and consumers go by the path.
  const [named, read] = [serviceResource(instance), serviceOfParent(name)];
  if (rights.may("write", named)) return instance;
  const key = keyResource(name)!;
  const isShared = Iterator.from(core.allRights()).some(
    (other) =>
      (other.may("write", named) || (other.may("write", read) && !rights.may("write", read))) &&
      other.may("write", key) &&
      !other.may("write", serviceNamed()),
  );
  return isShared ? instance : undefined;
}

/** The transaction with `announcedBy` applied to each key. */
export function withoutLookalikes<Parts extends TransactionParts>(
  caller: Pick<Caller, "rights" | "core">,
  parts: Parts,
): Parts {
  const checked = (operation: Operation): Operation => {
    if (operation.kind === "branch") return withoutLookalikes(caller, operation);
    if (operation.kind !== "put" || operation.instance === undefined) return operation;
    return { ...operation, instance: announcedBy(caller, operation) };
  };
  return { ...parts, success: parts.success.map(checked), failure: parts.failure.map(checked) };
}
