/** What will stop one team: a quota that fills up, or a token that expires. */

import type { QuotaJson } from "../types.ts";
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

/** Tokens with a shorter life are for one job, and are meant to expire. */
const watchedLifetimeMs = 7 * 86_400_000;

/** `expiresAtMs`: milliseconds since 1970; null for never. */
export function problemsOfToken(
  token: { readonly name: string; readonly expiresAtMs: number | null; readonly lifetimeMs: number | null },
  nowMs: number,
): readonly Verdict[] {
  const { name, expiresAtMs, lifetimeMs } = token;
  if (expiresAtMs === null || lifetimeMs === null || lifetimeMs < watchedLifetimeMs) return [];
  if (!expiresSoon({ validFromMs: expiresAtMs - lifetimeMs, expiresAtMs }, nowMs)) return [];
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
