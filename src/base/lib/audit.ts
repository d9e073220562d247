/** What the audit trail records, for members, the command line and the console. */

import { exactTime, toTheSecond } from "./in-words.ts";

export const auditKinds = [
  "keys",
  "configurations",
  "tokens",
  "settings",
  "membership",
  "logins",
  "instances",
] as const;
export type AuditKind = (typeof auditKinds)[number];

/** The names are stored and public, so they stay. */
export const kindOfAction = {
  "key.write": "keys",
  "key.delete": "keys",
  "key.acl": "keys",
  "configuration.write": "configurations",
  "configuration.delete": "configurations",
  "configuration.purge": "configurations",
  "token.add": "tokens",
  "token.rotate": "tokens",
  "token.change": "tokens",
  "token.remove": "tokens",
  "quota.set": "settings",
  "quota.remove": "settings",
  "service.settings": "settings",
  "service.remove": "settings",
  "override.set": "settings",
  "override.remove": "settings",
  "namespace.write": "settings",
  "namespace.delete": "settings",
  "link.reverse": "settings",
  "holds.change": "settings",
  "member.add": "membership",
  "member.promote": "membership",
  "member.remove": "membership",
  "leader.transfer": "membership",
  "cluster.restore": "membership",
  "login.begin": "logins",
  "login.end": "logins",
  "instance.drain": "instances",
  "instance.undrain": "instances",
  "instance.change": "instances",
  "instance.deregister": "instances",
} as const satisfies Record<string, AuditKind>;

export type AuditAction = keyof typeof kindOfAction;

export const auditActions = Object.keys(kindOfAction) as readonly AuditAction[];

/** The detail of an entry, and how often it was repeated. */
export function detailInWords(entry: {
  readonly action: string;
  readonly detail: string;
  readonly count?: number;
  readonly firstAt?: string;
}): string {
  const { action, count = 1, firstAt = "" } = entry;
  // The stored words are replicated state, so they keep their milliseconds. Other actions quote what people wrote.
  const detail = /^(token|login)\./.test(action)
    ? entry.detail.replace(/(?<=expires after |overlap )(\d+) ms/, (_, ms: string) => exactTime(Number(ms)))
    : entry.detail;
  const repeats = count > 1 ? `${count} times since ${toTheSecond(firstAt)}` : "";
  return [detail, repeats].filter((one) => one !== "").join("; ");
}
