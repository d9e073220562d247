/** What a token allows. The same rules hold in every protocol. */

import {
  accessRights,
  anyGroup,
  coversName,
  grantsInWords,
  grantsOf,
  includes,
  onlyNamespaceOf,
  resourceKinds,
  type AccessRight,
  type Grant,
  type ResourceKind,
} from "../../base/lib/access-token.ts";
import { linkSecretsNamespace, linksNamespace } from "../../base/lib/link-marks.ts";
import { isReserved } from "../../base/lib/reserved.ts";
import { nodesPlace } from "../../state/registry/model.ts";

export interface Resource {
  readonly kind: ResourceKind;
  /** Null for keys and the cluster, and for all namespaces at once. */
  readonly namespace: string | null;
  /** Empty for all. */
  readonly name: string;
  /** It stands for all names that begin with `name`, so a grant of an exact name does not cover it. */
  readonly isPrefix?: boolean;
}

export function serviceResource(of: { readonly namespace: string; readonly service: string }): Resource {
  return { kind: "services", namespace: of.namespace, name: of.service };
}

export const allServices: Resource = { kind: "services", namespace: null, name: "" };
export const clusterResource: Resource = { kind: "cluster", namespace: null, name: "" };

export class Rights {
  static readonly all = new Rights(grantsOf({ rights: accessRights, namespace: null, servicePrefix: null }));
  static readonly none = new Rights([]);

  readonly grants: readonly Grant[];
  /** The grants as text. Equal rights have equal words. */
  readonly words: string;
  /** Whether some resources are hidden from the token. */
  readonly isLimited: boolean;
  /** The namespace that the token is limited to; null if it covers several, or none. */
  readonly onlyNamespace: string | null;
  /** The namespace of requests that name none. */
  readonly defaultNamespace: string;
  readonly #seeing: readonly Grant[];
  /** Whether it may change every service, or look at the cluster. No team's token does. */
  readonly #isClusterWide: boolean;

  /** `defaultNamespace`: the one that the cluster has stored with the token. */
  constructor(grants: readonly Grant[], defaultNamespace?: string) {
    this.grants = grants.map((grant) =>
      grant.on === "keys" ? { ...grant, prefix: withoutFirstSlash(grant.prefix) } : grant,
    );
    const reading = this.grants.filter(({ right }) => right === "read");
    this.#seeing = reading.length > 0 ? reading : this.grants;
    this.#isClusterWide = grants.some(
      ({ right, on, namespace, prefix }) =>
        on === "cluster" || (on === "services" && right === "write" && namespace === null && prefix === ""),
    );
    this.words = grantsInWords(grants);
    this.isLimited = !resourceKinds.every((kind) => this.sees({ kind, namespace: null, name: "" }));
    this.onlyNamespace = onlyNamespaceOf(grants);
    this.defaultNamespace = defaultNamespace ?? this.onlyNamespace ?? "default";
  }

  /** Equal for all tokens that see the same, for the keys of caches. */
  get scope(): string {
    return this.isLimited ? this.words : "";
  }

  get isEmpty(): boolean {
    return this.grants.length === 0;
  }

  /** Whether these rights allow everything that the others allow. */
  includes(others: Rights): boolean {
    return others.grants.every((grant) => this.#includes(this.grants, grant, others));
  }

  /** Whether these rights see everything of this kind that the others see. */
  seesAllOf(others: Rights, kind: ResourceKind): boolean {
    const seeing = this.#seeing.map(asReading);
    return others.#seeing.every(
      (grant) => grant.on !== kind || this.#includes(seeing, asReading(grant), others),
    );
  }

  #includes(own: readonly Grant[], grant: Grant, of: Rights): boolean {
    const isOfAllServices = grant.on === "services" && grant.namespace === null && grant.prefix === "";
    if (isOfAllServices && of.#isClusterWide && !this.#isClusterWide) return false;
    return own.some((one) => includes(one, grant));
  }

  seesSameServices(others: Rights): boolean {
    return this.seesAllOf(others, "services") && others.seesAllOf(this, "services");
  }

  /** Whether the token has the right on some resource of this kind; with null, of any kind. */
  has(right: AccessRight, kind: ResourceKind | null): boolean {
    return this.grants.some((grant) => grant.right === right && (kind === null || grant.on === kind));
  }

  may(right: AccessRight, resource: Resource): boolean {
    if (isLinkSecret(resource)) return this.may("write", { ...resource, namespace: linksNamespace });
    return this.grants.some((grant) => grant.right === right && this.#covers(grant, resource));
  }

  /** Whether the token may read the resource. Without any right to read, a write may still look at what it changes. */
  sees(resource: Resource): boolean {
    if (isLinkSecret(resource)) return !this.isLimited || this.may("write", resource);
    return this.#seeing.some((grant) => this.#covers(grant, resource));
  }

  /**
   * Where to look for the names that begin with the name of `resource`, and that the token sees. With an exact name or
   * with any group, a prefix also has names that the token does not see.
   */
  prefixesWithin(resource: Resource): readonly string[] {
    if (this.sees({ ...resource, isPrefix: true })) return [resource.name];
    return this.#seeing
      .filter((grant) => this.#reaches(grant, resource))
      .map(({ on, prefix }) => (on === "services" && prefix.startsWith(anyGroup) ? resource.name : prefix))
      .filter((prefix) => prefix.startsWith(resource.name));
  }

  #covers(grant: Grant, resource: Resource): boolean {
    return this.#reaches(grant, resource) && coversName(grant, resource);
  }

  /** Whether the grant is about this kind and this namespace. */
  #reaches({ right, on, namespace, prefix }: Grant, resource: Resource): boolean {
    if (on !== resource.kind || (namespace !== null && namespace !== resource.namespace)) return false;
    if (isLinkSecret(resource)) return false;
    if (namespace !== null || on !== "services" || !isReserved(resource.namespace ?? "")) return true;
    // Our own records. Nodes are part of Consul's catalog, which every consumer reads.
    if (resource.namespace === nodesPlace.namespace)
      return right === "read" || prefix === "" || prefix === nodesPlace.service;
    return prefix === "" && this.#isClusterWide;
  }
}

export function isOnOwnRecords({ on, namespace, prefix }: Grant): boolean {
  return on === "services" && (isReserved(namespace ?? "") || prefix === nodesPlace.service);
}

/** A token that writes nothing but nodes belongs to no team. Its one purpose is to report on whole machines. */
export function isMonitor(rights: Rights): boolean {
  return rights.grants.every((grant) => grant.right !== "write" || isOnOwnRecords(grant));
}

function isLinkSecret({ kind, namespace }: Resource): boolean {
  return kind === "services" && namespace === linkSecretsNamespace;
}

function asReading(grant: Grant): Grant {
  return { ...grant, right: "read" };
}

/** ZooKeeper's paths begin with a slash, Consul's keys do not, and etcd has both. One grant covers all three. */
export function withoutFirstSlash(key: string): string {
  return key.startsWith("/") ? key.slice(1) : key;
}

/** Such as `the service "default/web"`. */
export function resourceInWords({ kind, namespace, name }: Resource): string {
  if (kind === "cluster") return "the cluster";
  if (kind === "audit") return "the audit trail";
  if (name === "") return namespace === null ? `all ${kind}` : `the ${kind} of namespace "${namespace}"`;
  return `the ${kind.slice(0, -1)} ${JSON.stringify(namespace === null ? name : `${namespace}/${name}`)}`;
}
