/** The rights of a bearer token. The token itself is never kept, only its digest. */

export const accessRights = ["read", "write", "operate", "check"] as const;

/**
 * `read`: look; `write`: register, renew, patch, deregister; `operate`: members, leadership, overrides, settings;
 * `check`: register checks for which members open connections.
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
export type ResourceKind = (typeof resourceKinds)[number];

/** A right on the resources of one kind. Every grant also allows reading what it covers. */
export interface Grant {
  readonly right: AccessRight;
  readonly on: ResourceKind;
  /** Null for all. Only services and configurations have namespaces. */
  readonly namespace: string | null;
  /** How the name of the service, the key, or the data id of the configuration begins. Empty for all. */
  readonly prefix: string;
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
  /** In addition to `rights`. */
  readonly grants?: readonly Grant[];
}

/** Everything that a token allows, one right a grant. */
export function grantsOf(token: Omit<AccessToken, "name" | "sha256">): readonly Grant[] {
  const { rights, namespace, servicePrefix, grants = [] } = token;
  const kinds = namespace === null && servicePrefix === null ? resourceKinds : (["services"] as const);
  const all: readonly Grant[] = [
    ...rights.flatMap((right) => kinds.map((on) => ({ right, on, namespace, prefix: servicePrefix ?? "" }))),
    ...grants.flatMap((grant) => [{ ...grant, right: "read" } as const, grant]),
  ];
  return [...new Map(all.map((grant) => [`${grant.right} ${selectorOf(grant)}`, grant])).values()];
}

/** The resources of a grant as the command line takes them: `[NAMESPACE/]KIND[:PREFIX]`. */
export function selectorOf({ on, namespace, prefix }: Omit<Grant, "right">): string {
  return `${namespace === null ? "" : `${namespace}/`}${on}${prefix === "" ? "" : `:${prefix}`}`;
}

/** Such as "read services; write services:a-, keys:a/". */
export function grantsInWords(grants: readonly Grant[]): string {
  return accessRights
    .map((right) => [right, grants.filter((grant) => grant.right === right).map(selectorOf)] as const)
    .filter(([, selectors]) => selectors.length > 0)
    .map(([right, selectors]) => `${right} ${selectors.join(", ")}`)
    .join("; ");
}
