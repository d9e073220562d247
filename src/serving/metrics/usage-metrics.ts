/** The metrics of the largest users, of quotas and of ending credentials. Their labels have names, so only some tokens get them. */

import { Gauge, Registry } from "@prometheus-io/client";
import type { EndingCredential, QuotaJson } from "../../api/types.ts";
import { shareOfQuota } from "../../api/diagnosis/teams.ts";

interface User {
  readonly name: string;
  readonly bytes: number;
}

const quotasMax = 500;
const ending = { credentialsMax: 50, addressesMax: 10 } as const;

export function renderUsage(
  member: string,
  largest: Readonly<Record<QuotaJson["scope"], readonly User[]>>,
  quotas: readonly QuotaJson[],
  credentials: readonly EndingCredential[],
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
  const inUse = new Gauge({
    name: "rollcall_ending_credential_in_use",
    help: `1 for a client of this member whose secret or certificate is about to end. At most ${ending.addressesMax} addresses for each of ${ending.credentialsMax} tokens.`,
    labelNames: ["token", "reason", "address"],
    registers: [registry],
  });
  for (const { token, reason, addresses } of credentials.slice(0, ending.credentialsMax))
    for (const address of addresses.slice(0, ending.addressesMax)) inUse.set({ token, reason, address }, 1);
  return registry.metrics();
}
