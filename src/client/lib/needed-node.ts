/** Stops an older Node at the import, and not at some later call. Each entry point of the client imports this file first. */

if (Number.parseInt(process.versions.node) < 26)
  throw new Error(`The Rollcall client needs Node 26 or newer, and this is ${process.versions.node}.`);
