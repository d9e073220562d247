/** Whether this program runs from its sources. An installed package runs a build. */
export const isCheckout = import.meta.url.endsWith(".ts");

/**
 * The command as the reader of a message can type it: `./scripts/rollcall` in a checkout, and `rollcall` where the
 * package is installed. Advice begins with it: `${rollcall} doctor`.
 */
export const rollcall = isCheckout ? "./scripts/rollcall" : "rollcall";
