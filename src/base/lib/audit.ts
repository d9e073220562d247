/** What the audit trail records, for members, the command line and the console. */

export const auditKinds = ["keys", "configurations", "tokens", "settings", "membership"] as const;
export type AuditKind = (typeof auditKinds)[number];

/** The names are stored and public, so they stay. */
export const kindOfAction = {
  "key.write": "keys",
  "key.delete": "keys",
  "configuration.write": "configurations",
  "configuration.delete": "configurations",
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
  "member.add": "membership",
  "member.promote": "membership",
  "member.remove": "membership",
  "leader.transfer": "membership",
} as const satisfies Record<string, AuditKind>;

export type AuditAction = keyof typeof kindOfAction;

export const auditActions = Object.keys(kindOfAction) as readonly AuditAction[];
