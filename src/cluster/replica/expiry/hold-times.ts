/** How long holds last. `README.md` gives the reasons. */

export const longestMs = 300_000;

/** The time to return once an instance of the service is heard. Clients pause longer between attempts as trouble lasts. */
export const returnMs = 60_000;

/** The same for a connection that was closed while others of its service stayed open. Its client reconnects at once. */
export const reconnectMs = 10_000;
