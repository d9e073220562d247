/** Applies the commands on tokens, logins and quotas. */

import { areSameGrants, defaultNamespaceOf, type Grant } from "../../base/lib/access-token.ts";
import { anonymousName, needsToken } from "../../base/lib/anonymous.ts";
import { hasAtMost } from "../../base/lib/characters.ts";
import { compareText, isName, nameRule } from "../../base/lib/names.ts";
import { isWhole } from "../registry/declaration.ts";
import { failure, type Failure } from "../common/failure.ts";
import { hasLimit, type Quotas } from "../common/quotas.ts";
import { codedFailure } from "../common/wording.ts";
import {
  administrationLimits,
  type AddLogin,
  type AddToken,
  type AdministrationCommand,
  type AdministrationResult,
  type ChangeToken,
  type EndLogins,
  type RenewLogins,
  type RotateToken,
  type SetQuota,
  type SetAnonymous,
} from "./commands.ts";
import { isInForce } from "../common/versions.ts";
import type { Logins } from "./logins.ts";
import type { StoredTokens } from "./tokens.ts";
import { hasExpired, type Login, type Secret, type Token } from "./view.ts";

interface Context {
  readonly tokens: StoredTokens;
  readonly logins: Logins;
  readonly quotas: Quotas;
  /** Wall clock of the member that took the request, ms since 1970. */
  readonly at: number;
  readonly commandVersion: number;
}

export function applyAdministration(context: Context, command: AdministrationCommand): AdministrationResult {
  return carryOut(context, command) ?? { ok: true, kind: command.kind };
}

/** Null if it was done. */
function carryOut(context: Context, command: AdministrationCommand): Failure | null {
  // Like every audited command, it gets its entry after it has succeeded.
  if (command.kind === "recordAction") return null;
  if (command.kind === "setQuota") return setQuota(context, command);
  if (command.kind === "setAnonymous") return setAnonymous(context, command);
  if (command.kind === "addToken") return addToken(context, command);
  if (command.kind === "addLogin") return addLogin(context, command);
  if (command.kind === "renewLogins") return renewLogins(context, command);
  if (command.kind === "endLogins") return endLogins(context, command);
  if (command.kind === "expireLogins") {
    context.logins.removeAll((login) => hasExpired(login, command.until));
    return null;
  }
  const token = context.tokens.named(command.name);
  if (token === null) return failure("not_found", `no token ${command.name} is stored in the cluster`);
  if (command.kind === "rotateToken") return rotateToken(context, token, command);
  if (command.kind === "changeToken") return changeToken(context, token, command);
  context.tokens.remove(token.name);
  context.logins.removeAll((login) => login.token === token.name);
  return null;
}

function addToken(context: Context, { name, digest, grants, lifetimeMs }: AddToken): Failure | null {
  const { tokens, at } = context;
  if (!isName(name)) return failure("invalid_argument", `the name of a token must be ${nameRule}`);
  if (tokens.named(name) !== null)
    return failure("conflict", `the token ${name} exists already; rotate it, or remove it first`);
  const fault = digestFault(context, digest) ?? grantsFault(grants) ?? durationFault(lifetimeMs);
  if (fault !== null) return fault;
  if (tokens.size >= administrationLimits.tokens)
    return failure("storage_full", `there are ${administrationLimits.tokens} tokens already; remove some`);
  const secret = secretOf(digest, at, lifetimeMs);
  tokens.put({ name, ...granted(context, grants, null), createdAt: at, lifetimeMs, secret, previous: null });
  return null;
}

function rotateToken(context: Context, token: Token, { digest, overlapMs }: RotateToken): Failure | null {
  const { tokens, at } = context;
  const fault = digestFault(context, digest) ?? durationFault(overlapMs);
  if (fault !== null) return fault;
  // Programs that still use the oldest secret would stop without warning. No overlap is meant for a leak, and ends both.
  if (overlapMs > 0 && token.previous !== null && !hasExpired(token.previous, at))
    return failure("conflict", `the previous secret of ${token.name} still works; end it first`);
  const expiresAt = Math.min(at + overlapMs, token.secret.expiresAt ?? Infinity);
  const previous = overlapMs === 0 ? null : { digest: token.secret.digest, expiresAt };
  tokens.put({ ...token, secret: secretOf(digest, at, token.lifetimeMs), previous });
  return null;
}

function changeToken(context: Context, token: Token, change: ChangeToken): Failure | null {
  const { tokens, at } = context;
  const { lifetime, endsPrevious, ifGrants = token.grants } = change;
  // A client that has lost the response may send its change again.
  if (![ifGrants, change.grants].some((one) => one !== null && areSameGrants(one, token.grants)))
    return codedFailure("otherGrants", [token.name]);
  const grants = change.grants ?? token.grants;
  const fault = grantsFault(grants) ?? durationFault(lifetime?.ms ?? null);
  if (fault !== null) return fault;
  const secret = lifetime === null ? token.secret : secretOf(token.secret.digest, at, lifetime.ms);
  // The previous secret never outlives the present one.
  const previous = token.previous && {
    digest: token.previous.digest,
    expiresAt: Math.min(token.previous.expiresAt ?? at, secret.expiresAt ?? Infinity),
  };
  const lifetimeMs = lifetime === null ? token.lifetimeMs : lifetime.ms;
  tokens.put({
    ...token,
    ...granted(context, grants, token),
    lifetimeMs,
    secret,
    previous: endsPrevious ? null : previous,
  });
  return null;
}

function addLogin(context: Context, command: AddLogin): Failure | null {
  const { tokens, logins, at } = context;
  const { digest, token, person, lifetimeMs, isRenewable } = command;
  const fault = digestFault(context, digest) ?? loginFault(command);
  if (fault !== null) return fault;
  const stored = tokens.named(token);
  if (stored === null)
    return failure("conflict", `the token ${token} is not stored in the cluster; add it first`);
  if (hasExpired(stored.secret, at))
    return failure("conflict", `the token ${token} has expired; rotate it first`);
  const all = logins.all();
  // A renewable login is in use however old it is, so it is never replaced.
  const own = isRenewable
    ? []
    : all.filter((login) => login.person.id === person.id && login.renewalMs === undefined);
  // Dead pods never log out, and their logins must not keep out the living ones.
  const replaced = own.length < administrationLimits.loginsPerPerson ? null : own.reduce(olderLogin);
  const kept = all.filter((login) => login !== replaced);
  if (kept.filter((login) => login.token === token).length >= administrationLimits.loginsPerToken)
    return failure(
      "storage_full",
      `the token ${token} has ${administrationLimits.loginsPerToken} logins already; end some`,
    );
  if (kept.length >= administrationLimits.logins)
    return failure("storage_full", `there are ${administrationLimits.logins} logins already; end some`);
  if (replaced !== null) logins.removeAll((login) => login === replaced);
  const renewal = isRenewable && { renewalMs: lifetimeMs };
  logins.put({ digest, token, person, createdAt: at, ...expiryOf(at, lifetimeMs), ...renewal });
  return null;
}

/** On a full second, so that members review their open watches at most once a second for expired logins. */
function expiryOf(at: number, lifetimeMs: number): Pick<Login, "expiresAt"> {
  return { expiresAt: Math.ceil((at + lifetimeMs) / 1_000) * 1_000 };
}

function renewLogins({ logins, at }: Context, { digests }: RenewLogins): null {
  for (const digest of digests) {
    const login = logins.withDigest(digest);
    if (login?.renewalMs === undefined || hasExpired(login, at)) continue;
    const renewed = { ...login, ...expiryOf(at, login.renewalMs) };
    // The clock of this member may be behind that of the last one.
    if (renewed.expiresAt > login.expiresAt) logins.put(renewed);
  }
  return null;
}

function olderLogin(left: Login, right: Login): Login {
  return (left.createdAt - right.createdAt || compareText(left.digest, right.digest)) < 0 ? left : right;
}

function loginFault({ person, lifetimeMs }: AddLogin): Failure | null {
  const { personIdChars, personNameChars, loginMsMax } = administrationLimits;
  if (!isWhole(lifetimeMs, 1, loginMsMax))
    return failure("invalid_argument", `a login must last from 1 to ${loginMsMax} ms`);
  if (hasAtMost(personIdChars, person.id) && hasAtMost(personNameChars, person.name)) return null;
  return failure(
    "invalid_argument",
    `a person's id may have ${personIdChars} characters, and a person's name ${personNameChars}`,
  );
}

function endLogins({ logins }: Context, { personId, digest }: EndLogins): Failure | null {
  const ended = logins.removeAll(
    (login) => login.person.id === personId && (digest === null || login.digest === digest),
  );
  return ended > 0 ? null : failure("not_found", `${personId} has no such login`);
}

function setAnonymous(context: Context, { grants, networks }: SetAnonymous): Failure | null {
  const { tokens } = context;
  const { anonymousNetworks, networkChars } = administrationLimits;
  if (grants.some(needsToken))
    return failure("invalid_argument", "admin, and operate on the cluster, always need a token");
  if (networks.length > anonymousNetworks || networks.some(({ length }) => length > networkChars))
    return failure("invalid_argument", `give at most ${anonymousNetworks} networks, such as 10.0.0.0/8`);
  const fault = grants.length === 0 ? null : grantsFault(grants);
  if (fault === null)
    tokens.setAnonymous(
      grants.length === 0 ? null : { ...granted(context, grants, tokens.anonymous), networks },
    );
  return fault;
}

type Granted = Pick<Token, "grants" | "defaultNamespace">;

function granted(context: Context, grants: readonly Grant[], before: Granted | null): Granted {
  if (!isInForce("defaultNamespaces", context)) return { grants };
  return { grants, defaultNamespace: defaultNamespaceOf(grants, before) };
}

function secretOf(digest: string, at: number, lifetimeMs: number | null): Secret {
  return { digest, expiresAt: lifetimeMs === null ? null : at + lifetimeMs };
}

function digestFault({ tokens, logins }: Context, digest: string): Failure | null {
  if (!/^[0-9a-f]{64}$/.test(digest)) return failure("invalid_argument", "sha256 must be 64 hex digits");
  const isFree = tokens.withDigest(digest) === null && logins.withDigest(digest) === null;
  return isFree ? null : failure("conflict", "a token has this secret already");
}

function grantsFault(grants: readonly Grant[]): Failure | null {
  const { grantsPerToken, grantPrefixChars } = administrationLimits;
  if (grants.length === 0 || grants.length > grantsPerToken)
    return failure("invalid_argument", `a token must have 1 to ${grantsPerToken} grants`);
  if (!grants.every(({ namespace }) => namespace === null || isName(namespace)))
    return failure("invalid_argument", `the namespace of a grant must be ${nameRule}`);
  if (grants.every(({ prefix }) => hasAtMost(grantPrefixChars, prefix) && prefix.isWellFormed())) return null;
  return failure(
    "invalid_argument",
    `the prefix of a grant must be text of at most ${grantPrefixChars} characters`,
  );
}

function durationFault(ms: number | null): Failure | null {
  const { tokenMsMax } = administrationLimits;
  if (ms === null || isWhole(ms, 0, tokenMsMax)) return null;
  return failure("invalid_argument", `a time of a token must be from 0 to ${tokenMsMax} ms`);
}

function setQuota({ quotas }: Context, { scope, name, instances, bytes }: SetQuota): Failure | null {
  const quota = { scope, name, instances, bytes };
  const isNew = quotas.find(scope, name) === null;
  if (!isName(name) && !(scope === "token" && name === anonymousName))
    return failure("invalid_argument", `the name of a ${scope} must be ${nameRule}`);
  if ((instances ?? 0) < 0 || (bytes ?? 0) < 0)
    return failure("invalid_argument", "a quota cannot be negative");
  if (isNew && !hasLimit(quota)) return failure("not_found", `the ${scope} ${name} has no quota`);
  if (isNew && quotas.size >= administrationLimits.quotas)
    return failure("storage_full", `there are ${administrationLimits.quotas} quotas already; remove some`);
  quotas.set(quota);
  return null;
}
