/**
 * The console: the page that a browser gets, and its files. It is built from `src/console/` by
 * `scripts/build-console`, and uses nothing but this API.
 */

import { readFile } from "node:fs/promises";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { Router } from "express";
import { LRUCache } from "lru-cache";
import { packageRoot } from "../../../base/config/package.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { isCheckout } from "../../../base/lib/own-command.ts";
import { linkedFrom } from "./page-links.ts";

/** With the page, and its files in a folder `console`. The same place in a checkout and in the package. */
const folder = new URL("dist/console/", packageRoot);

/** The page runs only scripts of this member, and talks only to it. */
const pageHeaders = {
  "Content-Security-Policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "X-Content-Type-Options": "nosniff",
  "Referrer-Policy": "no-referrer",
  "Cache-Control": "no-cache",
  Vary: "Accept, X-Forwarded-Prefix",
} as const;

/** The name of a file changes with its content. */
const fileHeaders = {
  "X-Content-Type-Options": "nosniff",
  "Cache-Control": "public, max-age=31536000, immutable",
  Vary: "Accept-Encoding",
} as const;

export const consoleRouter = Router();

consoleRouter.get("/", async (request, response) => {
  // `request.accepts` would also be true for curl, which takes anything.
  if (request.get("accept")?.includes("text/html") !== true)
    throw new RollcallError(
      "not_found",
      "There is no endpoint /. Browsers get the console here. /docs shows every endpoint.",
      { subcode: "no_endpoint" },
    );
  const page = (await files.fetch("index.html"))?.plain.toString() ?? missingPage;
  response.set(pageHeaders).send(linkedFrom(request, page));
});

consoleRouter.get("/console/:file", async (request, response) => {
  const { file } = request.params;
  const found = await files.fetch(`console/${file}`);
  if (found === undefined)
    throw new RollcallError("not_found", "This member's console has no such file. Load the page again.");
  response.set(fileHeaders).type(file);
  if (request.acceptsEncodings("gzip") === false) response.send(found.plain);
  else response.set("Content-Encoding", "gzip").send(found.compressed);
});

const whyMissing = isCheckout
  ? `<h1>The console is not built yet</h1>
<p>This member runs from a checkout. Run <code>./scripts/build-console</code> there, and load this page again.</p>`
  : `<h1>The console's files are missing</h1>
<p>An upgrade may have removed the folder from which this member was started. Restart the member, or open another one.</p>`;

const missingPage = `<!doctype html><html lang="en"><title>Rollcall</title>
${whyMissing}
<p>The HTTP API works without it: <a href="./docs">/docs</a></p></html>
`;

/**
 * Each is read and compressed at most once a second. Anyone may ask for them, and both steps use the threads that also
 * write the log. `express.static` would also keep a file descriptor open for each slow reader.
 */
const files = new LRUCache<string, { readonly plain: Buffer; readonly compressed: Buffer }>({
  max: 32,
  ttl: 1_000,
  ignoreFetchAbort: true,
  fetchMethod: async (file) => {
    try {
      const plain = await readFile(new URL(file, folder));
      return { plain, compressed: await promisify(gzip)(plain) };
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  },
});
