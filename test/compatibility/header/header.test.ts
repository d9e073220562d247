import { test } from "vitest";
import { build, comeAndGo, startServers, tokensFor } from "../clients.ts";

test("a Go program in GeeRPC's style", async (context) => {
  const command = build(context, "header/go");
  const servers = await startServers(null, {
    flags: { "header-ttl-ms": "3000" },
    tokens: tokensFor("services:rpc"),
  });
  await comeAndGo(servers, { command, registry: (token) => `:${token}@${servers.balancer}`, leaseMs: 3_000 });
});
