/**
 * The command as the reader of a message can type it: `./scripts/rollcall` in a checkout, and `rollcall` where the
 * package is installed. Advice begins with it: `${rollcall} doctor`.
 */
export const rollcall = import.meta.url.endsWith(".ts") ? "./scripts/rollcall" : "rollcall";
