/** What a token allows. The same rules hold in every protocol. */

import {
  accessRights,
  grantsInWords,
  grantsOf,
  hasNamespaces,
  resourceKinds,
  type AccessRight,
  type Grant,
  type ResourceKind,
} from "../base/lib/access-token.ts";

export interface Resource {
  readonly kind: ResourceKind;
  /** Null for keys and the cluster, and for all namespaces at once. */
  readonly namespace: string | null;
  /** Grants are prefixes, so a right on a name is also one on all names that begin with it. */
  readonly name: string;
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
  readonly #seeing: readonly Grant[];

  constructor(grants: readonly Grant[]) {
    this.grants = grants.map((grant) =>
      grant.on === "keys" ? { ...grant, prefix: withoutFirstSlash(grant.prefix) } : grant,
    );
    const reading = this.grants.filter(({ right }) => right === "read");
    this.#seeing = reading.length > 0 ? reading : this.grants;
    this.words = grantsInWords(grants);
    this.isLimited = !resourceKinds.every((kind) => this.sees({ kind, namespace: null, name: "" }));
    const named = grants.filter(({ on }) => hasNamespaces(on));
    const [only, ...others] = new Set(named.map(({ namespace }) => namespace));
    this.onlyNamespace = others.length === 0 ? (only ?? null) : null;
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
    return others.grants.every((grant) => this.may(grant.right, resourceOf(grant)));
  }

  /** Whether these rights see everything of this kind that the others see. */
  seesAllOf(others: Rights, kind: ResourceKind): boolean {
    return others.#seeing.every((grant) => grant.on !== kind || this.sees(resourceOf(grant)));
  }

  seesSameServices(others: Rights): boolean {
    return this.seesAllOf(others, "services") && others.seesAllOf(this, "services");
  }

  /** Whether the token has the right on some resource of this kind; with null, of any kind. */
  has(right: AccessRight, kind: ResourceKind | null): boolean {
    return this.grants.some((grant) => grant.right === right && (kind === null || grant.on === kind));
  }

  may(right: AccessRight, resource: Resource): boolean {
    return this.grants.some((grant) => grant.right === right && covers(grant, resource));
  }

  /** Whether the token may read the resource. Without any right to read, a write may still look at what it changes. */
  sees(resource: Resource): boolean {
    return this.#seeing.some((grant) => covers(grant, resource));
  }

  /** The prefixes of all names that begin with the name of `resource`, and that the token sees. */
  prefixesWithin(resource: Resource): readonly string[] {
    if (this.sees(resource)) return [resource.name];
    return this.#seeing
      .filter((grant) => grant.prefix.startsWith(resource.name))
      .filter((grant) => covers(grant, { ...resource, name: grant.prefix }))
      .map(({ prefix }) => prefix);
  }
}

function resourceOf({ on, namespace, prefix }: Grant): Resource {
  return { kind: on, namespace, name: prefix };
}

function covers({ on, namespace, prefix }: Grant, resource: Resource): boolean {
  if (on !== resource.kind || (namespace !== null && namespace !== resource.namespace)) return false;
  return resource.name.startsWith(prefix);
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
