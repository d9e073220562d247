/**
 * Finds the clients that still use a credential which is about to end. Each member classifies the credentials of its own
 * clients, because token files and CA files may differ. `endingAmong` then merges the reports of all members.
 */

import { isAboutToExpire, showingWindowMs } from "../../api/diagnosis/teams.ts";
import type { EndingCredential } from "../../api/types.ts";
import type { AccessToken } from "../../base/lib/access-token.ts";
import { anonymousName } from "../../base/lib/anonymous.ts";
import type { CredentialReport, CredentialUse, Ending } from "../../cluster/replica/ports.ts";
import type { Clients } from "./clients.ts";
import type { Certificate, Identity } from "../access/identity.ts";
import type { Tokens } from "../access/tokens.ts";
import { needsPreviousCa, type TrustedCa } from "../access/trusted-cas.ts";

/** The most uses that one member reports. Those of ending credentials come first. */
const usesMax = 10_000;

/** Requests with the old credential may still be under way when the first one with the new credential arrives. */
const inFlightMs = 10_000;

/** `token` is the name that the token keeps in a rotation. */
type Classification =
  /** It still works, but it expires soon or is being replaced. */
  | { readonly kind: "ending"; readonly token: string; readonly ending: Ending }
  /** It stays valid, and a client may have switched to it from an ending credential. */
  | { readonly kind: "replacement"; readonly token: string }
  /** It has ended already, or it neither ends nor can replace another credential. */
  | { readonly kind: "irrelevant" };

type EndingUse = CredentialUse & { readonly ending: Ending };

export class EndingCredentials {
  cas: readonly TrustedCa[] = [];
  readonly #clients: Clients;
  readonly #tokens: Tokens;

  constructor(clients: Clients, tokens: Tokens) {
    this.#clients = clients;
    this.#tokens = tokens;
  }

  /** The recent uses of ending credentials, and of their possible replacements. A replacement has `ending: null`. */
  report(): CredentialReport {
    const rotatingTokens = this.#tokens.inOverlap();
    const endingUses: CredentialUse[] = [];
    const replacementUses: CredentialUse[] = [];
    // Many clients share a credential, so each credential is classified once.
    const classified = new Map<object | null, Classification>();
    // A replacement counts for twice as long, because its first use is compared with the last use of an ending credential.
    for (const { identity, ...use } of this.#clients.showings(2 * showingWindowMs)) {
      const credential = identity.shown ?? identity.token;
      const found = classified.getOrInsertComputed(credential, () =>
        this.#classify(identity, use.address, rotatingTokens),
      );
      const isRecent = use.isConnected || use.idleMs < showingWindowMs;
      if (found.kind === "ending" && isRecent)
        endingUses.push({ ...use, token: found.token, ending: found.ending });
      if (found.kind === "replacement") replacementUses.push({ ...use, token: found.token, ending: null });
    }
    return {
      uses: [...endingUses, ...replacementUses].slice(0, usesMax),
      hasOverlap: rotatingTokens.size > 0 || this.cas.some((ca) => ca.isPrevious),
    };
  }

  #classify(recorded: Identity, address: string, rotatingTokens: ReadonlySet<string>): Classification {
    // The tokens may have changed since the client's last request.
    const identity = this.#tokens.current(recorded, address);
    if (!identity?.token || identity.token.name === anonymousName) return { kind: "irrelevant" };
    const [token] = this.#tokens.namesOf(identity.token.name);
    const ending = this.#endOfToken(identity.token) ?? this.#endOfCertificates(identity.shown?.chain ?? []);
    if (ending !== null) return { kind: "ending", token, ending };
    // A secret replaces another only during a rotation. A certificate can be renewed at any time.
    const isSecret = identity.shown === undefined;
    return isSecret && !rotatingTokens.has(token) ? { kind: "irrelevant" } : { kind: "replacement", token };
  }

  /** Null if the token stays valid. */
  #endOfToken(token: AccessToken): Ending | null {
    if (this.#tokens.isPrevious(token.name)) return { reason: "previous_secret", endsAtMs: null };
    const stored = this.#tokens.storedBehind(token);
    // A token of the token file does not expire.
    if (stored === null) return null;
    const { previous, secret, lifetimeMs } = stored;
    if (previous?.digest === Buffer.from(token.sha256).toString("hex"))
      return { reason: "previous_secret", endsAtMs: previous.expiresAt };
    if (isAboutToExpire({ expiresAtMs: secret.expiresAt, lifetimeMs }, Date.now()))
      return { reason: "token_expires", endsAtMs: secret.expiresAt };
    return null;
  }

  /** Null if the client's certificate and all its CAs stay valid. */
  #endOfCertificates(chain: readonly Certificate[]): Ending | null {
    if (needsPreviousCa(chain, this.cas)) return { reason: "previous_ca", endsAtMs: null };
    const expiring = chain.filter(({ validFromMs, expiresAtMs }) =>
      isAboutToExpire({ expiresAtMs, lifetimeMs: expiresAtMs - validFromMs }, Date.now()),
    );
    if (expiring.length === 0) return null;
    return { reason: "certificate_expires", endsAtMs: Math.min(...expiring.map((one) => one.expiresAtMs)) };
  }
}

/** Merges the uses that any members have reported, and leaves out the clients that have switched to a replacement. */
export function endingAmong(uses: readonly CredentialUse[]): {
  readonly inUse: readonly EndingCredential[];
  /** The time until every client that seems to have switched would have used its old credential again. */
  readonly unsureMs: number;
} {
  const stillUsed: EndingUse[] = [];
  let unsureMs = 0;
  const byClient = Map.groupBy(uses, ({ token, protocol, address }) => `${protocol} ${address} ${token}`);
  for (const ofClient of byClient.values()) {
    const replacements = ofClient.filter((use) => !isEnding(use));
    for (const old of ofClient.filter(isEnding)) {
      if (hasSwitched(old, replacements)) unsureMs = Math.max(unsureMs, showingWindowMs - old.idleMs);
      else stillUsed.push(old);
    }
  }
  const groups = Map.groupBy(stillUsed, ({ token, ending }) => `${token} ${ending.reason}`);
  const inUse = [...groups.keys()].sort().map((key) => summaryOf(groups.get(key)!));
  return { inUse, unsureMs };
}

function isEnding(use: CredentialUse): use is EndingUse {
  return use.ending !== null;
}

/**
 * A client has switched if its first use of a replacement came after its last use of the old credential. If it uses both
 * in turn, two programs share its address, and one of them has not switched.
 */
function hasSwitched(old: EndingUse, replacements: readonly CredentialUse[]): boolean {
  if (old.isConnected || replacements.length === 0) return false;
  // Members report ages, because their clocks differ. As points in time, now is 0 and the past is negative.
  const lastOldUseAt = -old.idleMs;
  const firstNewUseAt = Math.min(...replacements.map(({ ageMs }) => -ageMs));
  return firstNewUseAt > lastOldUseAt - inFlightMs;
}

/** @param uses At least one. All have the same token and the same reason. */
function summaryOf(uses: readonly EndingUse[]): EndingCredential {
  const { token, ending } = uses[0]!;
  const firstEndMs = uses.reduce((first, use) => Math.min(first, use.ending.endsAtMs ?? Infinity), Infinity);
  return {
    token,
    reason: ending.reason,
    endsAt: firstEndMs === Infinity ? null : new Date(firstEndMs).toISOString(),
    addresses: [...new Set(uses.map(({ address }) => address))].sort(),
  };
}
