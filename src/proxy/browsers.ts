/**
 * Keeps web pages away from the services. A page can send requests to every address that its machine reaches, and a
 * service behind the proxy may trust its callers. But nginx, in front of the proxy, passes on the headers of its users'
 * browsers, and those requests must get through.
 */

import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { withoutBrackets } from "../base/lib/host-and-port.ts";
import { isFromBrowser } from "../base/net/from-browser.ts";

const ofOtherSite =
  "a web page may have sent this request. A server that forwards it must add X-Forwarded-For";

/** Why the request may come from a web page; null if it does not. Only for a request whose `Host` has the proxy's port. */
export function whyFromPage({ headers, httpVersion }: IncomingMessage): string | null {
  // No browser speaks HTTP/1.0, and no page may set Via.
  if (!isFromBrowser(headers) || httpVersion === "1.0" || headers.via !== undefined) return null;
  const name = withoutBrackets(headers.host!.toLowerCase().replace(/:\d+$/, ""));
  // By DNS rebinding, a page points its own name to this machine. Nobody can register a name without a dot.
  if (isIP(name) === 0 && name.includes("."))
    return "a browser has asked for a host name, so use the IP address";
  // A page of another origin needs the consent of a preflight for this header, and preflights are refused below.
  if (headers["x-forwarded-for"] !== undefined) return null;
  const { "sec-fetch-site": site, origin } = headers;
  // Chromium marks what a page prefetches as if the user had typed its address.
  const isTyped = site === "none" && headers["sec-purpose"] === undefined;
  if (site !== undefined) return site === "same-origin" || isTyped ? null : ofOtherSite;
  if (origin !== undefined) return origin === `http://${headers.host}` ? null : ofOtherSite;
  // Browsers mark every request to a loopback address. To other addresses, a page's image looks like any GET.
  const isLoopback = name === "localhost" || name === "::1" || name.startsWith("127.");
  return !isLoopback && headers["user-agent"]?.startsWith("Mozilla/") ? ofOtherSite : null;
}
