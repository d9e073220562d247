import { test } from "vitest";
import { build, comeAndGo, startServers, tokensFor } from "../clients.ts";

test("rpcx 1.9.4 with NewMDNSDiscovery", async (context) => {
  const command = build(context, "mdns/go");
  const servers = await startServers(null, {
    flags: { "mdns-service": "Provider" },
    tokens: tokensFor("services:Provider"),
  });
  await comeAndGo(servers, { command, registry: (token) => `:${token}@${servers.balancer}`, leaseMs: 3_000 });
});
