/** The commands on tokens, logins, quotas and the audit trail. */

import type { Grant } from "../../base/lib/access-token.ts";
import type { AuditAction } from "../../base/lib/audit.ts";
import { loginMsMax } from "../../base/lib/issuer.ts";
import type { Person } from "../../base/lib/person.ts";
import type { Failure } from "../common/failure.ts";
import type { Quota } from "../common/quotas.ts";
import type { AnonymousGrants } from "./view.ts";

/** All limits of this folder. They are part of the state machine. */
export const administrationLimits = {
  tokens: 20_000,
  grantsPerToken: 100,
  grantPrefixChars: 512,
  /** Ten years: the longest life of a token that expires, and of its previous secret. */
  tokenMsMax: 315_360_000_000,
  logins: 20_000,
  loginsPerToken: 5_000,
  /** A further login ends the oldest one. All pods of a service account are one person. Renewable logins do not count. */
  loginsPerPerson: 1_000,
  loginMsMax,
  personIdChars: 512,
  personNameChars: 128,
  anonymousNetworks: 100,
  networkChars: 50,
  quotas: 20_000,
  /** The limit for each kind of entry and each token. Written and deleted keys are two kinds. */
  auditEntries: 5_000,
  /** The limit for each kind and all tokens together. */
  auditEntriesOfAll: 10_000,
  auditTextChars: 512,
  /** A command that writes or deletes more keys gets one entry for all of them. */
  auditedKeysPerCommand: 20,
} as const;

/** Fails with `conflict` if a token has this name or this digest. */
export interface AddToken {
  readonly kind: "addToken";
  readonly name: string;
  /** SHA-256 of the secret, in lower-case hex. The secret itself never reaches the log. */
  readonly digest: string;
  readonly grants: readonly Grant[];
  /** Null: it does not expire. */
  readonly lifetimeMs: number | null;
}

/** Gives a token a new secret, with a new lifetime of the same length. */
export interface RotateToken {
  readonly kind: "rotateToken";
  readonly name: string;
  readonly digest: string;
  /** How long the present secret still works. */
  readonly overlapMs: number;
}

export interface ChangeToken {
  readonly kind: "changeToken";
  readonly name: string;
  /** Null leaves them as they are. */
  readonly grants: readonly Grant[] | null;
  /** Counted from now. Null leaves the expiry as it is. */
  readonly lifetime: { readonly ms: number | null } | null;
  /** Ends the overlap of the last rotation. */
  readonly endsPrevious: boolean;
  /** It is refused unless the token has these grants, or the new ones already. */
  readonly ifGrants?: readonly Grant[];
}

export interface RemoveToken {
  readonly kind: "removeToken";
  readonly name: string;
}

/** Gives a stored token one more secret, which expires. */
export interface AddLogin {
  readonly kind: "addLogin";
  readonly digest: string;
  /** The name of the token. */
  readonly token: string;
  readonly person: Person;
  readonly lifetimeMs: number;
  readonly isRenewable?: true;
}

/** Starts the lifetime of these logins again. It skips those that have ended or are not renewable, and is not audited. */
export interface RenewLogins {
  readonly kind: "renewLogins";
  readonly digests: readonly string[];
}

/** Fails with `not_found` if there is no such login. */
export interface EndLogins {
  readonly kind: "endLogins";
  readonly personId: string;
  /** Null: all logins of the person. */
  readonly digest: string | null;
}

/** Removes logins that no longer work anyway. The audit trail does not record it. */
export interface ExpireLogins {
  readonly kind: "expireLogins";
  /** Wall clock, ms since 1970. */
  readonly until: number;
}

/** Without grants it removes them, and every request needs a token again. */
export interface SetAnonymous extends AnonymousGrants {
  readonly kind: "setAnonymous";
}

/** Without any limit it removes the quota. */
export interface SetQuota extends Quota {
  readonly kind: "setQuota";
}

/** Adds something to the audit trail that is not a command itself, such as a membership change. */
export interface RecordAction {
  readonly kind: "recordAction";
  readonly action: AuditAction;
  readonly subject: string;
  readonly detail: string;
}

export type AdministrationCommand =
  | AddToken
  | RotateToken
  | ChangeToken
  | RemoveToken
  | AddLogin
  | RenewLogins
  | EndLogins
  | ExpireLogins
  | SetAnonymous
  | SetQuota
  | RecordAction;

export const administrationKinds = [
  "addToken",
  "rotateToken",
  "changeToken",
  "removeToken",
  "addLogin",
  "renewLogins",
  "endLogins",
  "expireLogins",
  "setAnonymous",
  "setQuota",
  "recordAction",
] as const satisfies readonly AdministrationCommand["kind"][];

const kindSet = new Set<string>(administrationKinds);

export function isAdministrationKind(kind: string): kind is AdministrationCommand["kind"] {
  return kindSet.has(kind);
}

export function isAdministration(command: { readonly kind: string }): command is AdministrationCommand {
  return isAdministrationKind(command.kind);
}

export type AdministrationSuccess = {
  [Kind in AdministrationCommand["kind"]]: { readonly ok: true; readonly kind: Kind };
}[AdministrationCommand["kind"]];

export type AdministrationResult = AdministrationSuccess | Failure;
