/** Why expiry may be held. The names are stored and public. A cause explains those after it, so it is named first. */
export const holdCauses = [
  /** The cluster was down, or had no leader for longer than an election takes. */
  "outage",
  /** The leader, or most members, needed too long for renewals. */
  "slow",
  /** One member could not take renewals. */
  "member",
  /** Most providers have stopped renewing together. */
  "silence",
  /** Many connections of providers broke together. */
  "connections",
  /** Most probes get no response. */
  "probes",
] as const;

export type HoldCause = (typeof holdCauses)[number];

/** Why one instance is held. `protection`: too many instances of its service have just expired. */
export const heldCauses = [...holdCauses, "protection"] as const;

export type HeldCause = (typeof heldCauses)[number];
