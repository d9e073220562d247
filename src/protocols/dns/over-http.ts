/**
 * DNS for agents, at the Consul port, so that it has TLS and a token. The query is in `dns`, as in RFC 8484. With `udp`,
 * the response fits the datagram that the query offers.
 */

import { readBase64 } from "../../base/lib/base64.ts";
import { isQuery, readQuery } from "../../base/net/dns-message.ts";
import { invalidArgument } from "../../serving/input/invalid.ts";
import type { Route } from "../../serving/listeners/http/endpoint.ts";
import type { HttpResponse } from "../../serving/listeners/http/response.ts";
import { policies } from "../../serving/policy.ts";
import { queryHeaders } from "../consul/blocking.ts";
import { consulRoute, hasFlag, type ConsulCall } from "../consul/call.ts";
import { responseFor } from "./messages.ts";

export function dnsRoute(domains: readonly string[], datacenter: string): Route {
  const handle = async (call: ConsulCall): Promise<HttpResponse> => {
    const message = readBase64(call.query.get("dns") ?? "", "loose");
    if (message === null || !isQuery(message))
      throw invalidArgument([{ pointer: "dns", detail: "must be a DNS query in base64url" }]);
    const transport = hasFlag(call, "udp") ? "udp" : "tcp";
    const body = await responseFor(call.caller, readQuery(message, transport), { domains, datacenter });
    const headers = queryHeaders(call, call.caller.view.revision);
    return { kind: "whole", status: 200, headers, content: { mediaType: "application/dns-message", body } };
  };
  return consulRoute("GET", "/dns-query", policies.discover, handle, datacenter);
}
