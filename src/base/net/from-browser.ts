/** Tells the requests of browsers from those of other programs. */

import type { IncomingHttpHeaders } from "node:http";

/**
 * Most browsers send `Accept-Language`, and `Origin` with a write: a page can change the first, but leave out neither.
 * Other programs send neither, except for `fetch` in Node: it has `Sec-Fetch-Mode` without `Sec-Fetch-Site`, and
 * browsers, which let no page set these, send both or none, except in a preflight.
 */
export function isFromBrowser(headers: IncomingHttpHeaders): boolean {
  if (headers["access-control-request-method"] !== undefined) return true;
  // Chromium's headless shell sends no `Accept-Language`. It lets no page change `User-Agent`.
  if (headers["user-agent"]?.includes(" HeadlessChrome/") === true) return true;
  if (headers["sec-fetch-mode"] !== undefined && headers["sec-fetch-site"] === undefined) return false;
  return headers["accept-language"] !== undefined || headers.origin !== undefined;
}
