/** What will stop one team: a quota that fills up, or a credential that ends. */

import type { ClientList, EndingCredential, QuotaJson } from "../types.ts";
import { bytesInWords, counted, timeInWords } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { levelOf } from "./capacity.ts";
import { expiresSoon } from "./member.ts";
import { verdict, type Verdict } from "./verdict.ts";

/** The least that an instance takes. With less room than this, a quota of bytes counts as used up. */
const smallestBytes = 1024;

/** How much of the nearer limit is used: 1 or more when nothing fits any more. */
export function shareOfQuota(quota: QuotaJson): number {
  return Math.max(shareOf(quota, "instances"), shareOf(quota, "bytes"));
}

/** A quota of 0 with nothing stored is a ban, and no problem. */
function shareOf(quota: QuotaJson, unit: "instances" | "bytes"): number {
  const [limit, used] = [quota[unit], quota.used[unit]];
  if (limit === null || used === 0) return 0;
  const share = used / Math.max(1, limit);
  return unit === "bytes" && used + smallestBytes > limit ? Math.max(1, share) : share;
}

export function problemsOfQuota(quota: QuotaJson): readonly Verdict[] {
  const level = levelOf(shareOfQuota(quota));
  if (level === "ok") return [];
  const { scope, name, used, instances, bytes } = quota;
  const isOfBytes = shareOf(quota, "bytes") > shareOf(quota, "instances");
  const amount = isOfBytes
    ? `${bytesInWords(used.bytes)} of the ${bytesInWords(bytes ?? 0)}`
    : `${used.instances} of the ${counted(instances ?? 0, "instance")}`;
  const problem = `The ${scope} ${name} uses ${amount} of its quota${level === "full" ? ", so it cannot grow" : ""}.`;
  const advice = `Remove what is no longer needed, or raise the quota: ${rollcall} quotas set ${scope} ${name} ${isOfBytes ? "--bytes SIZE" : "--instances NUMBER"}`;
  return [verdict(level === "full" ? "quota_full" : "quota_low", { problem, advice })];
}

/** Tokens and client certificates with a shorter life are meant to expire. */
const watchedLifetimeMs = 7 * 86_400_000;

interface Lifetime {
  /** Milliseconds since 1970; null for never. */
  readonly expiresAtMs: number | null;
  readonly lifetimeMs: number | null;
}

export function isAboutToExpire({ expiresAtMs, lifetimeMs }: Lifetime, nowMs: number): boolean {
  if (expiresAtMs === null || lifetimeMs === null || lifetimeMs < watchedLifetimeMs) return false;
  return expiresSoon({ validFromMs: expiresAtMs - lifetimeMs, expiresAtMs }, nowMs);
}

export function problemsOfToken(
  token: Lifetime & { readonly name: string },
  nowMs: number,
): readonly Verdict[] {
  const { name, expiresAtMs } = token;
  if (expiresAtMs === null || !isAboutToExpire(token, nowMs)) return [];
  const when =
    expiresAtMs > nowMs
      ? `expires in ${timeInWords(expiresAtMs - nowMs)}`
      : `expired ${timeInWords(nowMs - expiresAtMs)} ago`;
  return [
    verdict("token_expires", {
      problem: `The token ${name} ${when}.`,
      advice: `Give its programs a new secret: ${rollcall} tokens rotate ${name}. If it is no longer needed: ${rollcall} tokens remove ${name}`,
    }),
  ];
}

/** A client counts for this long after it has shown a credential. An agent shows each token every five minutes. */
export const showingWindowMs = 10 * 60_000;

const addressesNamedMax = 10;

export function problemOfCredential(
  { token, reason, endsAt, addresses }: EndingCredential,
  nowMs: number,
): Verdict {
  const newSecret = "Give these programs the new secret, and reload or restart them.";
  const newCertificate = "Give these programs a new certificate, and let them connect again.";
  const [what, advice] = {
    previous_secret: [`The previous secret of the token ${token}`, newSecret],
    token_expires: [
      `The token ${token}`,
      `Make a new secret: ${rollcall} tokens rotate ${token}. ${newSecret}`,
    ],
    certificate_expires: [`A client certificate of the token ${token}`, newCertificate],
    previous_ca: [`A client certificate of the token ${token} from the previous CA`, newCertificate],
  }[reason];
  const leftMs = endsAt === null ? null : Date.parse(endsAt) - nowMs;
  const when = leftMs === null ? "" : leftMs > 0 ? ` ends in ${timeInWords(leftMs)}, and` : " has ended, and";
  const more = addresses.length - addressesNamedMax;
  const named = addresses.slice(0, addressesNamedMax).join(", ") + (more > 0 ? `, and ${more} more` : "");
  return verdict("credential_ends", {
    problem: `${what}${when} is still used at ${named}.`,
    advice: advice + (more > 0 ? ` To list all addresses: ${rollcall} clients -o json` : ""),
  });
}

/** A note for the time in which a client with an old credential may be missing. Empty if none can be. */
export function unsureCredentialsInWords({ endingCredentials }: ClientList): string {
  const { completeInMs = 0 } = endingCredentials ?? {};
  if (completeInMs === 0) return "";
  const when = completeInMs === null ? "when all members respond" : `in ${timeInWords(completeInMs)}`;
  return `A program that is rarely heard may still have an old secret or certificate.\nBefore you end the old one, ask again ${when}.`;
}
