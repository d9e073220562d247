/** The rights of a bearer token. The token itself is never kept, only its digest. */

import { isName } from "./names.ts";
import type { Person } from "./person.ts";
import { isReserved } from "./reserved.ts";

export const accessRights = ["read", "write", "operate", "check", "admin"] as const;

/**
 * `read`: look; `write`: register, renew, patch, deregister; `operate`: members, leadership, overrides, settings;
 * `check`: register checks for which members open connections; `admin`: manage the tokens that the cluster stores.
 */
export type AccessRight = (typeof accessRights)[number];

/**
 * The token as it is sent. Files and variables often have a line break after it. Null if it has characters that no
 * token may have.
 */
export function cleanToken(given: string): string | null {
  const token = given.trim();
  return /^[\x21-\x7e]*$/.test(token) ? token : null;
}

export const tokenRule =
  "the token must be one word of visible ASCII characters, without spaces and line breaks";

/** `cluster`: members, leadership, backups and tokens. */
export const resourceKinds = ["services", "keys", "configurations", "cluster"] as const;

/** `audit` is the audit trail. Only a grant that names it covers it, and no right "on everything". */
export const grantKinds = [...resourceKinds, "audit"] as const;
export type ResourceKind = (typeof grantKinds)[number];

export function hasNamespaces(kind: ResourceKind): boolean {
  return kind === "services" || kind === "configurations";
}

/** A right on the resources of one kind. Every grant also allows reading what it covers. */
export interface Grant {
  readonly right: AccessRight;
  readonly on: ResourceKind;
  /** Null for all. Only services and configurations have namespaces. */
  readonly namespace: string | null;
  /** How the name of the service, the key, or the data id of the configuration begins. Empty for all. */
  readonly prefix: string;
  /** `prefix` is the whole name. Only for services and configurations. */
  readonly isExact?: true;
}

/** Before the name of a service in a grant: in any Nacos group, or in none. No group has this name. */
export const anyGroup = "*@@";

/** Some names: one, or with `isPrefix` all that begin like it. */
interface Names {
  readonly name: string;
  readonly isPrefix?: boolean;
}

/** Whether the grant covers all these names, whatever its namespace. */
export function coversName({ on, prefix, isExact }: Grant, { name, isPrefix }: Names): boolean {
  if (isExact && isPrefix === true) return false;
  const isGrouped = on === "services" && prefix.startsWith(anyGroup);
  const wanted = isGrouped ? prefix.slice(anyGroup.length) : prefix;
  const matches = (one: string): boolean => (isExact ? one === wanted : one.startsWith(wanted));
  return matches(name) || (isGrouped && name.includes("@@") && matches(name.slice(name.indexOf("@@") + 2)));
}

export interface AccessToken {
  /** Its holder, for the history and the log. Unique. */
  readonly name: string;
  /** SHA-256 of the token, 32 bytes. */
  readonly sha256: Uint8Array;
  /**
   * The short form of grants: these rights on everything, or only on services if `namespace` or `servicePrefix` is
   * set. None of these rights includes reading.
   */
  readonly rights: readonly AccessRight[];
  /** The only namespace that `rights` cover; null for all. */
  readonly namespace: string | null;
  /** The prefix of the services that `rights` cover; null for all. */
  readonly servicePrefix: string | null;
  /** Set if the secret is a login. `expiresAt`: wall clock, ms since 1970. `renewalMs`: set if it is renewable. */
  readonly login?: {
    readonly digest: string;
    readonly person: Person;
    readonly expiresAt: number;
    readonly renewalMs?: number;
  };
  /** In addition to `rights`. */
  readonly grants?: readonly Grant[];
}

/** Everything that a token allows, one right a grant. */
export function grantsOf(token: Omit<AccessToken, "name" | "sha256">): readonly Grant[] {
  const { rights, namespace, servicePrefix, grants = [] } = token;
  const isLimited = namespace !== null || servicePrefix !== null;
  const kindsOf = (right: AccessRight): readonly ResourceKind[] => {
    if (isLimited || right === "check") return ["services"];
    return right === "admin" ? ["cluster"] : resourceKinds;
  };
  const all: readonly Grant[] = [
    ...rights.flatMap((right) =>
      kindsOf(right).map((on) => ({ right, on, namespace, prefix: servicePrefix ?? "" })),
    ),
    ...grants.flatMap((grant) => [{ ...grant, right: "read" } as const, grant]),
  ];
  // Without those that a wider grant, or an equal one before them, includes.
  return all.filter(
    (grant, i) => !all.some((other, j) => includes(other, grant) && (j < i || !includes(grant, other))),
  );
}

/** Whether one grant allows everything that the other allows. */
export function includes(wide: Grant, narrow: Grant): boolean {
  if (wide.right !== narrow.right || wide.on !== narrow.on) return false;
  const isSameScope = wide.namespace === narrow.namespace;
  // A grant without a namespace does not always cover our own records.
  if (!isSameScope && (wide.namespace !== null || isReserved(narrow.namespace!))) return false;
  if (narrow.prefix.startsWith(anyGroup) && wide.prefix !== "" && !wide.prefix.startsWith(anyGroup))
    return false;
  // This prefix covers Consul's nodes in their own namespace, and a shorter one does not.
  if (narrow.namespace === null && narrow.prefix === "nodes" && wide.prefix !== "" && wide.prefix !== "nodes")
    return false;
  return coversName(wide, { name: narrow.prefix, isPrefix: !narrow.isExact });
}

/** The resources of a grant as the command line takes them: `[NAMESPACE/]KIND[:PREFIX]` or `[NAMESPACE/]KIND=NAME`. */
export function selectorOf({ on, namespace, prefix, isExact }: Omit<Grant, "right">): string {
  const names = prefix === "" ? "" : `${isExact ? "=" : ":"}${prefix}`;
  return `${namespace === null ? "" : `${namespace}/`}${on}${names}`;
}

export const selectorRule =
  "services, keys, configurations, cluster or audit. A prefix follows a colon, as in keys:shop/. Services and configurations may have an exact name, as in services=web, and a namespace before them, as in team-a/services. Each item of a list needs its kind";

const selectorPattern = new RegExp(`^(?:([^/]+)/)??(${grantKinds.join("|")})(?:([:=])(.{1,512}))?$`, "u");

/** The inverse of `selectorOf`. Null if the text is not valid. */
export function parseSelector(text: string): Omit<Grant, "right"> | null {
  const [, namespace = null, kind, sign, prefix = ""] = selectorPattern.exec(text) ?? [];
  const on = grantKinds.find((one) => one === kind);
  if (on === undefined || ((on === "cluster" || on === "audit") && prefix !== "")) return null;
  if (namespace !== null && !(hasNamespaces(on) && isName(namespace))) return null;
  if (sign === "=")
    return hasNamespaces(on) && !prefix.endsWith("*") ? { on, namespace, prefix, isExact: true } : null;
  // A star at the end can only mean "and all that begin like this".
  return { on, namespace, prefix: prefix.replace(/\*$/, "") };
}

/** What a person has typed: one selector, or a list with commas or spaces. Null if it is neither. */
export function parseSelectors(text: string): readonly Omit<Grant, "right">[] | null {
  const items = text
    .split(/[\s,]+/)
    .filter(Boolean)
    .map(parseSelector);
  const valid = items.filter((item) => item !== null);
  if (valid.length > 0 && valid.length === items.length) return valid;
  // The prefix of keys may have a space.
  const whole = valid.length === 1 && !text.includes(",") ? parseSelector(text.trim()) : null;
  return whole?.on === "keys" ? [whole] : null;
}

/** Grants as the token file and the API have them: selectors by right, such as `{"write": ["keys:shop/"]}`. */
export type GrantsJson = { readonly [Right in AccessRight]?: readonly string[] };

export function grantsJson(grants: readonly Grant[]): GrantsJson {
  const byRight = accessRights.map(
    (right) => [right, grants.filter((one) => one.right === right).map(selectorOf)] as const,
  );
  return Object.fromEntries(byRight.filter(([, selectors]) => selectors.length > 0));
}

/** Their order and repeats do not count. */
export function areSameGrants(left: readonly Grant[], right: readonly Grant[]): boolean {
  const wordsOf = (grants: readonly Grant[]) =>
    new Set(grants.map((one) => `${one.right} ${selectorOf(one)}`));
  return wordsOf(left).symmetricDifference(wordsOf(right)).size === 0;
}

/** The inverse of `grantsJson`. Null if the value is not valid. */
export function parseGrants(value: unknown): readonly Grant[] | null {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return null;
  const grants: Grant[] = [];
  for (const [name, selectors] of Object.entries(value)) {
    const right = accessRights.find((one) => one === name);
    if (right === undefined || !Array.isArray(selectors)) return null;
    for (const text of selectors) {
      const selected = typeof text === "string" ? parseSelector(text) : null;
      if (selected === null) return null;
      grants.push({ right, ...selected });
    }
  }
  return grants;
}

/** `parseGrants` for what a person has typed, after `parseSelectors` has accepted each text. */
export function typedGrants(typed: {
  readonly [right: string]: readonly string[] | undefined;
}): readonly Grant[] {
  return accessRights.flatMap((right) =>
    (typed[right] ?? []).flatMap((text) => parseSelectors(text) ?? []).map((one) => ({ right, ...one })),
  );
}

/** The namespace that the grants are limited to; null if they cover several, or none. */
export function onlyNamespaceOf(grants: readonly Grant[]): string | null {
  const named = grants.filter(({ on }) => hasNamespaces(on));
  const [only, ...others] = new Set(named.map(({ namespace }) => namespace));
  return others.length === 0 ? (only ?? null) : null;
}

/**
 * The namespace of a stored token's requests that name none. It stays while the token can use it as before, so that an
 * added grant moves no running program. Otherwise it is the only one that the token may write, or else read.
 */
export function defaultNamespaceOf(
  grants: readonly Grant[],
  before: { readonly grants: readonly Grant[]; readonly defaultNamespace?: string } | null,
): string {
  if (before !== null) {
    const kept = before.defaultNamespace ?? onlyNamespaceOf(before.grants) ?? "default";
    const isThere = ({ on, namespace }: Grant): boolean => hasNamespaces(on) && (namespace ?? kept) === kept;
    const [had, has] = [before.grants.filter(isThere), grants.filter(isThere)];
    if (had.some(isWriting) ? has.some(isWriting) : had.length > 0 && has.length > 0) return kept;
  }
  const writing = grants.filter((grant) => isWriting(grant) && !isReserved(grant.namespace ?? ""));
  return onlyNamespaceOf(grants) ?? onlyNamespaceOf(writing) ?? "default";
}

function isWriting({ right }: Grant): boolean {
  return right === "write";
}

/** Such as "read services; write services:a-, keys:a/". */
export function grantsInWords(grants: readonly Grant[]): string {
  return Object.entries(grantsJson(grants))
    .map(([right, selectors]) => `${right} ${selectors.join(", ")}`)
    .join("; ");
}
