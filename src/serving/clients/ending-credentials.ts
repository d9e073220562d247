/**
 * Finds the clients that still use a credential which is about to end. Each member judges what its own clients have
 * shown, because token files and CA files may differ. The judgements of all members are then merged.
 */

import { isAboutToExpire, showingWindowMs } from "../../api/diagnosis/teams.ts";
import type { EndingCredential } from "../../api/types.ts";
import { anonymousName } from "../../base/lib/anonymous.ts";
import type { CredentialReport, CredentialUse, Ending } from "../../cluster/replica/ports.ts";
import type { Clients } from "./clients.ts";
import type { Certificate, Identity } from "../access/identity.ts";
import type { Tokens } from "../access/tokens.ts";

/** The most uses that one member reports. Those of ending credentials come first. */
const usesMax = 10_000;

/** Requests with the old credential may still be under way when the first one with the new credential arrives. */
const inFlightMs = 10_000;

type Judgement = Pick<CredentialUse, "token" | "ending">;

export class EndingCredentials {
  /** The fingerprints of the CAs that `--tls-ca-file` marks as previous. */
  previousCas: readonly string[] = [];
  readonly #clients: Clients;
  readonly #tokens: Tokens;

  constructor(clients: Clients, tokens: Tokens) {
    this.#clients = clients;
    this.#tokens = tokens;
  }

  report(): CredentialReport {
    const rotating = this.#tokens.inOverlap();
    const [ending, lasting]: [CredentialUse[], CredentialUse[]] = [[], []];
    // Many clients share a token, so each one is judged once.
    const judged = new Map<object | null, Judgement | null>();
    // A lasting credential counts for longer, because its first use is compared with the last use of an ending one.
    for (const { identity, ...use } of this.#clients.showings(2 * showingWindowMs)) {
      const key = identity.shown ?? identity.token;
      if (!judged.has(key)) judged.set(key, this.#judge(identity, use.address, rotating));
      const found = judged.get(key);
      if (found == null) continue;
      if (found.ending === null) lasting.push({ ...use, ...found });
      else if (use.isConnected || use.idleMs < showingWindowMs) ending.push({ ...use, ...found });
    }
    return {
      uses: [...ending, ...lasting].slice(0, usesMax),
      hasOverlap: rotating.size > 0 || this.previousCas.length > 0,
    };
  }

  /** Null for a credential that has ended already, and for one that neither ends nor can replace another. */
  #judge(identity: Identity, address: string, rotating: ReadonlySet<string>): Judgement | null {
    const now = this.#tokens.current(identity, address);
    if (!now?.token || now.token.name === anonymousName) return null;
    const [token] = this.#tokens.namesOf(now.token.name);
    const ending = this.#endOf(now);
    return ending !== null || rotating.has(token) || now.shown !== undefined ? { token, ending } : null;
  }

  #endOf({ token, shown }: Identity): Ending | null {
    if (this.#tokens.isPrevious(token!.name)) return { reason: "previous_secret", endsAtMs: null };
    const stored = this.#tokens.storedBehind(token!);
    if (stored?.previous?.digest === Buffer.from(token!.sha256).toString("hex"))
      return { reason: "previous_secret", endsAtMs: stored.previous.expiresAt };
    const endsAtMs = stored?.secret.expiresAt ?? null;
    if (isAboutToExpire({ expiresAtMs: endsAtMs, lifetimeMs: stored?.lifetimeMs ?? null }, Date.now()))
      return { reason: "token_expires", endsAtMs };
    return this.#endOfChain(shown?.chain ?? []);
  }

  #endOfChain(chain: readonly Certificate[]): Ending | null {
    if (chain.some(({ fingerprint }) => this.previousCas.includes(fingerprint)))
      return { reason: "previous_ca", endsAtMs: null };
    const ends = chain
      .filter(({ validFromMs, expiresAtMs }) =>
        isAboutToExpire({ expiresAtMs, lifetimeMs: expiresAtMs - validFromMs }, Date.now()),
      )
      .map(({ expiresAtMs }) => expiresAtMs);
    return ends.length === 0 ? null : { reason: "certificate_expires", endsAtMs: Math.min(...ends) };
  }
}

/**
 * Merges the uses of any members. A client has moved if it began to use a lasting credential after its last use of the
 * ending one. If it uses both in turn, two programs share its address, and one of them has not moved.
 */
export function endingAmong(uses: readonly CredentialUse[]): {
  readonly inUse: readonly EndingCredential[];
  /** The time until every client that seems to have moved would have shown its old credential again. */
  readonly unsureMs: number;
} {
  const lagging: CredentialUse[] = [];
  let unsureMs = 0;
  const byClient = Map.groupBy(uses, ({ token, protocol, address }) => `${protocol} ${address} ${token}`);
  for (const ofClient of byClient.values()) {
    const lasting = ofClient.filter(({ ending }) => ending === null).map(({ ageMs }) => ageMs);
    for (const use of ofClient.filter(({ ending }) => ending !== null)) {
      const hasMoved =
        lasting.length > 0 && !use.isConnected && Math.max(...lasting) < use.idleMs + inFlightMs;
      if (hasMoved) unsureMs = Math.max(unsureMs, showingWindowMs - use.idleMs);
      else lagging.push(use);
    }
  }
  const groups = Map.groupBy(lagging, ({ token, ending }) => `${token} ${ending!.reason}`);
  const inUse = [...groups.keys()].sort().map((key): EndingCredential => {
    const same = groups.get(key)!;
    const endsAtMs = same.reduce((first, one) => Math.min(first, one.ending!.endsAtMs ?? first), Infinity);
    return {
      token: same[0]!.token,
      reason: same[0]!.ending!.reason,
      endsAt: endsAtMs === Infinity ? null : new Date(endsAtMs).toISOString(),
      addresses: [...new Set(same.map(({ address }) => address))].sort(),
    };
  });
  return { inUse, unsureMs };
}
