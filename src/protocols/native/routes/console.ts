/**
 * The console: the page that a browser gets, and its files. It is built from `src/console/` by
 * `scripts/build-console`, and uses nothing but this API.
 */

import { readFile } from "node:fs/promises";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { LRUCache } from "lru-cache";
import { z } from "zod";
import { packageRoot } from "../../../base/config/package.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { takesGzip } from "../../../serving/listeners/http/accept.ts";
import { text } from "../../../serving/listeners/http/response.ts";
import { server, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { linkedFrom } from "../page-links.ts";
import { policies } from "../../../serving/policy.ts";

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

export const consolePage: Endpoint = server({
  id: "console",
  policy: policies.console,
  path: "/",
  summary: "The console, for browsers: only requests that accept `text/html` get it.",
  responses: [{ status: 200, description: "The page.", schema: null, mediaTypes: ["text/html"] }],
  errors: ["not_found"],
  handle: async (_state, _params, { request }) => {
    if (request.headers.accept?.includes("text/html") !== true)
      throw new RollcallError(
        "not_found",
        "There is no endpoint /. Browsers get the console here. /docs shows every endpoint.",
      );
    const page = (await files.fetch("index.html"))?.plain.toString() ?? notBuilt;
    return { ...text(200, linkedFrom(request, page), "text/html; charset=utf-8"), headers: pageHeaders };
  },
});

const notBuilt = `<!doctype html><html lang="en"><title>Rollcall</title>
<h1>The console is not built yet</h1>
<p>This member runs from a checkout. Run <code>./scripts/build-console</code> there, and load this page again.</p>
<p>The HTTP API works without it: <a href="./docs">/docs</a></p></html>
`;

const mediaTypes: Readonly<Record<string, string>> = {
  js: "text/javascript; charset=utf-8",
  css: "text/css; charset=utf-8",
  svg: "image/svg+xml",
};

export const consoleFile: Endpoint = server({
  id: "consoleFile",
  policy: policies.console,
  path: "/console/{file}",
  summary: "A script, style sheet or picture of the console.",
  params: {
    file: z.string().regex(/^[\w-]+\.(?:js|css|svg)$/, { error: "is not the name of a file of the console" }),
  },
  responses: [{ status: 200, description: "The file.", schema: null, mediaTypes: ["text/javascript"] }],
  errors: ["not_found"],
  handle: async (_state, { file }, { request }) => {
    const found = await files.fetch(`console/${file}`);
    if (found === undefined)
      throw new RollcallError("not_found", "This member's console has no such file. Load the page again.");
    const isCompressed = takesGzip(request);
    const headers = isCompressed ? { ...fileHeaders, "Content-Encoding": "gzip" } : fileHeaders;
    const mediaType = mediaTypes[file.split(".").at(-1) ?? ""] ?? "";
    const body = isCompressed ? found.compressed : found.plain;
    return { kind: "whole", status: 200, headers, content: { mediaType, body } };
  },
});

/**
 * Each is read and compressed at most once a second. Anyone may ask for them, and both steps use the threads that also
 * write the log.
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
