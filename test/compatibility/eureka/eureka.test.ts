import { test } from "vitest";
import { build, comeAndGo, startServers } from "../clients.ts";

test("npm `eureka-js-client` 4.5.0", async (context) => {
  const command = build(context, "eureka/node");
  const servers = await startServers(null);
  await comeAndGo(servers, { command, registry: (token) => `:${token}@${servers.balancer}`, leaseMs: 3_000 });
});

test("Spring Cloud 2026.0.0", async (context) => {
  const command = build(context, "eureka/spring");
  const servers = await startServers(null);
  await comeAndGo(servers, { command, registry: (token) => `:${token}@${servers.balancer}`, leaseMs: 3_000 });
});
