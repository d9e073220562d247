/** The links in pages that a proxy may serve below a path, such as https://example.com/registry/. */

import type { IncomingMessage } from "node:http";

/**
 * The page with links that work for this request. In `page` they are relative to the root of this member, as in
 * `href="./docs"`. That is wrong for an address with a slash too many (/docs/) or too few (/registry).
 */
export function linkedFrom({ url = "", headers }: IncomingMessage, page: string): string {
  // Traefik and others say with this header which part of the path they have removed.
  const prefix = headers["x-forwarded-prefix"];
  const [path = ""] = url.split("?", 1);
  const root =
    typeof prefix === "string" && /^(?:\/[\w.~-]+)+$/.test(prefix)
      ? prefix
      : path.length > 1 && path.endsWith("/")
        ? ".."
        : ".";
  return page.replaceAll(/(?<=(?:href|src)=")\.(?=\/)/g, root);
}
