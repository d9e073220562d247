/** The metrics of the largest users and of quotas. Their labels have names, so only some tokens get them. */

import { Gauge, Registry } from "@prometheus-io/client";
import type { QuotaJson } from "../../api/types.ts";
import { shareOfQuota } from "../../api/diagnosis/teams.ts";

interface User {
  readonly name: string;
  readonly bytes: number;
}

const quotasMax = 500;

export function renderUsage(
  member: string,
  largest: Readonly<Record<QuotaJson["scope"], readonly User[]>>,
  quotas: readonly QuotaJson[],
): Promise<string> {
  const registry = new Registry();
  registry.setDefaultLabels({ member });
  const gauge = (name: string, help: string): Gauge<"scope" | "name"> =>
    new Gauge({ name, help, labelNames: ["scope", "name"], registers: [registry] });
  const size = gauge("rollcall_usage_bytes", "What the ten largest namespaces and tokens have stored.");
  for (const [scope, users] of Object.entries(largest))
    for (const { name, bytes } of users) size.set({ scope, name }, bytes);
  const used = gauge("rollcall_quota_used_ratio", `The used share of the ${quotasMax} fullest quotas.`);
  const shares = quotas.map((quota) => ({ quota, share: shareOfQuota(quota) }));
  for (const { quota, share } of shares.sort((left, right) => right.share - left.share).slice(0, quotasMax))
    used.set({ scope: quota.scope, name: quota.name }, share);
  return registry.metrics();
}
