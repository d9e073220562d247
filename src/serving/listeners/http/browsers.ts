/**
 * Protects members without tokens against web pages. A page in a browser can send requests to every address
 * that its machine can reach:
 *
 * - A page of another site can send simple requests, such as a POST without a body. Browsers mark these with
 *   `Sec-Fetch-Site` or `Origin`.
 * - With DNS rebinding, a page makes its own host name point to a member. For the browser it is then the same
 *   site, but the requests carry the foreign name in `Host`.
 *
 * With tokens neither works: the page has no token, and gets no anonymous grants at a foreign name. Requests of other
 * sites are refused even then.
 */

import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { isFromBrowser } from "../../../base/net/from-browser.ts";
import { shorten } from "../../../base/lib/characters.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { withoutBrackets } from "../../../base/lib/host-and-port.ts";
import type { Credentials } from "../../access/identity.ts";

/**
 * Throws `forbidden` when a browser sent this request for a page of another site. `allowed`: names of hosts whose pages
 * are ours, in lower case, because a proxy in front of this member may have replaced `Host`.
 */
export function refuseForeignPages({ method, headers }: IncomingMessage, allowed: ReadonlySet<string>): void {
  const site = headers["sec-fetch-site"];
  // A link on another site may lead here: the page that opens is ours.
  if (site !== undefined && headers["sec-fetch-mode"] === "navigate" && method === "GET") return;
  // Browsers send `Sec-Fetch-Site` only to secure addresses, and `Origin` with everything but a plain GET.
  if (site === undefined ? isOwnOrigin(headers, allowed) : site === "same-origin" || site === "none") return;
  const { origin = "" } = headers;
  const remedy =
    site === undefined && URL.canParse(origin)
      ? ` If ${shorten(100, origin)} leads here through a proxy, start the members with --allowed-hosts ${shorten(100, new URL(origin).hostname)}.`
      : "";
  throw new RollcallError(
    "forbidden",
    `A web page from another site sent this request. Only pages that this member serves itself may use it.${remedy}`,
  );
}

function isOwnOrigin({ origin, host }: IncomingHttpHeaders, allowed: ReadonlySet<string>): boolean {
  if (origin === undefined) return true;
  if (!URL.canParse(origin)) return false;
  const page = new URL(origin);
  return page.host === host?.toLowerCase() || allowed.has(page.hostname);
}

/**
 * Throws `forbidden` when a browser asks for a name that a foreign web page could have pointed to this member.
 * `known`: names with a dot that do lead here, in lower case.
 */
export function refuseUnknownHosts(request: IncomingMessage, known: ReadonlySet<string>): void {
  if (browserOf(request, known) !== "unknownHost") return;
  const name = hostNameOf(request);
  throw new RollcallError(
    "forbidden",
    `A browser asked for the host name "${shorten(100, name)}", which this member does not know. If it leads here, start the member with --allowed-hosts ${shorten(100, name)}, or use the IP address.`,
  );
}

/** Undefined unless a browser has sent the request. */
export function browserOf(request: IncomingMessage, known: ReadonlySet<string>): Credentials["browser"] {
  if (request.headers.host === undefined || !isFromBrowser(request.headers)) return undefined;
  const name = hostNameOf(request);
  const isAddress = isIP(withoutBrackets(name)) !== 0;
  // Nobody can register a name without a dot, or one below localhost (RFC 6761, 6.3).
  const isKnown = isAddress || !name.includes(".") || name.endsWith(".localhost") || known.has(name);
  return isKnown ? "knownHost" : "unknownHost";
}

function hostNameOf({ headers: { host = "" } }: IncomingMessage): string {
  return host.toLowerCase().replace(/:\d*$/, "").replace(/\.$/, "");
}
