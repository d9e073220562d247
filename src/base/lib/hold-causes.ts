/** Why expiry may be held. The names are stored and public. A cause explains those after it, so it is named first. */
export const holdCauses = [
  /** The cluster was down, or had no leader for longer than an election takes. */
  "outage",
  /** The leader, or most members, needed too long for renewals. */
  "slow",
  /** One member could not take renewals. */
  "member",
  /** Much of one namespace has stopped renewing together. */
  "silence",
  /** Many connections of one namespace broke together. */
  "connections",
  /** Many probes of one namespace get no response. */
  "probes",
] as const;

export type HoldCause = (typeof holdCauses)[number];

/** The other causes are the cluster's own trouble, and the protection of one service. */
export function isOfNamespace(cause: HeldCause): cause is "silence" | "connections" | "probes" {
  return cause === "silence" || cause === "connections" || cause === "probes";
}

/** The most instances that one request releases. They must fit into one entry of the log. */
export const releasedMax = 512;

/** Why one instance is held. `protection`: too many instances of its service have just expired. */
export const heldCauses = [...holdCauses, "protection"] as const;

export type HeldCause = (typeof heldCauses)[number];
