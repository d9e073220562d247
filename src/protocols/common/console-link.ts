/** A page for the paths at which another registry has its console. People open these paths, and health checks probe them. */

import { route, type Route } from "../../serving/listeners/http/endpoint.ts";
import { text } from "../../serving/listeners/http/response.ts";
import { unknownStaleMs } from "../../serving/member.ts";
import { policies } from "../../serving/policy.ts";
import { escapeHtml } from "./escape-html.ts";

/**
 * It responds with 503 until the member has caught up once, because start scripts log in and write directly after a 200.
 * It does not redirect, because a health check may be unable to reach the advertised address.
 */
export function consoleLink(path: string): Route {
  return route("GET", path, policies.probe, ({ caller }) => {
    caller.core.mustBeRunning();
    const url = escapeHtml(caller.member.clientUrl);
    const page = `<!doctype html>
<html lang="en">
<title>Rollcall</title>
<p>This registry is Rollcall. Its console is at <a href="${url}">${url}</a>.</p>
</html>
`;
    return text(caller.member.staleMs() === unknownStaleMs ? 503 : 200, page, "text/html; charset=utf-8");
  });
}
