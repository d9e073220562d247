/** Queries on tokens and the audit trail. */

import type { Grant } from "../../base/lib/access-token.ts";
import type { AuditAction, AuditKind } from "../../base/lib/audit.ts";
import type { Person } from "../../base/lib/person.ts";
import type { Origin } from "../common/shared-state.ts";

export interface Secret {
  readonly digest: string;
  /** Wall clock, ms since 1970. Null: it does not expire. */
  readonly expiresAt: number | null;
}

/** Never changed, only replaced. An expired token stays until it is removed, so that operators see why a client fails. */
export interface Token {
  readonly name: string;
  readonly grants: readonly Grant[];
  /** For requests that name no namespace. Absent if the grants were set before the rule `defaultNamespaces`. */
  readonly defaultNamespace?: string;
  /** Wall clock, ms since 1970. */
  readonly createdAt: number;
  /** The lifetime of each new secret. */
  readonly lifetimeMs: number | null;
  readonly secret: Secret;
  /** The secret before the last rotation. */
  readonly previous: Secret | null;
}

/** One more secret of a stored token. Never changed, only replaced. */
export interface Login extends Secret {
  /** The name of the token. */
  readonly token: string;
  readonly person: Person;
  /** Wall clock, ms since 1970. */
  readonly createdAt: number;
  readonly expiresAt: number;
  /** Only for a renewable login: how long it lasts after each renewal. */
  readonly renewalMs?: number;
}

export interface LoginsView {
  /** Another object after a login was removed, also after a snapshot was installed. */
  readonly edition: object;
  readonly size: number;
  /** Expired or not. */
  withDigest(digest: string): Login | null;
  /** In no order. */
  all(): readonly Login[];
}

/** What requests without a token may do. Never changed, only replaced. */
export interface AnonymousGrants {
  readonly grants: readonly Grant[];
  /** As that of a token. */
  readonly defaultNamespace?: string;
  /** Such as `10.0.0.0/8`. None stands for all addresses. */
  readonly networks: readonly string[];
}

export interface TokensView {
  /** Another object after every change, also after a snapshot was installed. */
  readonly edition: object;
  /** Null if there are none. */
  readonly anonymous: AnonymousGrants | null;
  named(name: string): Token | null;
  /** By its present or its previous secret, expired or not. */
  withDigest(digest: string): Token | null;
  /** In no order. */
  all(): Iterable<Token>;
}

export function hasExpired({ expiresAt }: Secret, wallMs: number): boolean {
  return expiresAt !== null && expiresAt <= wallMs;
}

/** What was done. It never holds a value or a secret. */
export interface Action {
  readonly action: AuditAction;
  /** What was changed. For many keys at once: how their names begin, and `*`. */
  readonly subject: string;
  readonly detail: string;
}

export interface AuditEntry extends Action, Origin {
  /** Rises by one with each entry. */
  readonly sequence: number;
  /** Wall clock of the member that took the request, ms since 1970. */
  readonly at: number;
  readonly member: string;
  /** The name of the token; null without one. */
  readonly by: string | null;
  /** How often it was done. The other fields are about the last time. */
  readonly count: number;
  /** `at` of the first time. */
  readonly firstAt: number;
}

export interface AuditQuery {
  readonly kind?: AuditKind | undefined;
  /** The name of a token, or the id or the name of a person. */
  readonly by?: string | undefined;
  /** A part of the subject. */
  readonly subject?: string | undefined;
  /** Words that the entry must have. See `auditSearch`. */
  readonly search?: string | undefined;
  /** Only entries with a lower sequence. */
  readonly before?: number | undefined;
  readonly isShown?: (entry: AuditEntry) => boolean;
  readonly limit: number;
}

export interface AdministrationView {
  readonly tokens: TokensView;
  readonly logins: LoginsView;
  /** The newest first. */
  audit(query: AuditQuery): readonly AuditEntry[];
}
