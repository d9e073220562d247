/** How long a write and a waiting read may take, in every protocol. Milliseconds. */

export const timeouts = {
  writeMsDefault: 5_000,
  writeMsMax: 60_000,
  waitMsDefault: 5_000,
  waitMsMax: 600_000,
} as const;
