/** Lists for programs that only read: lines of text, and targets for Prometheus. */

import { expect, test } from "vitest";
import { defaultConfig } from "../../src/base/config/options.ts";
import { gatewayRoutes } from "../../src/member/gateways.ts";
import { serve } from "./native/harness.ts";

async function serveLists(): Promise<(target: string) => Promise<Response>> {
  const { url, register } = await serve({ gateways: await gatewayRoutes(defaultConfig()) });
  await register("b", { host: "::1", port: 2, weight: 5 });
  await register("a", {
    port: 1,
    tags: ["blue", "0/3\n9.9.9.9:9", "\u001b[2J\u009b\u202e"],
    metadata: { "team-name": "pay" },
  });
  await register("c", { port: 3, status: "draining" });
  await register("d", { port: 4, zone: "z1" }, "api");
  return (target) => fetch(url + target);
}

test("a service as text has one line for each instance, with a second column if asked", async () => {
  const get = await serveLists();
  const textOf = async (target: string): Promise<string> => (await get(target)).text();
  expect(await textOf("/text/web")).toBe("10.0.0.1:1\n[::1]:2\n");
  expect(await textOf("/text/web?column=weight&status=any")).toBe("10.0.0.1:1 1\n[::1]:2 5\n10.0.0.1:3 1\n");
  expect(await textOf("/text/web?column=tags")).toBe("10.0.0.1:1 blue,0/3_9.9.9.9:9,_[2J__\n[::1]:2\n");
  expect(await textOf("/text/unknown")).toBe("");
});

test("Prometheus gets every instance in a stable order, also those that take no calls", async () => {
  const get = await serveLists();
  const response = await get("/http_sd");
  expect(response.headers.get("Content-Type")).toBe("application/json");
  const groups = (await response.json()) as { targets: string[]; labels: Record<string, string> }[];
  expect(groups.flatMap(({ targets }) => targets)).toEqual([
    "10.0.0.1:4",
    "10.0.0.1:1",
    "[::1]:2",
    "10.0.0.1:3",
  ]);
  expect(groups[1]?.labels).toMatchObject({
    __meta_rollcall_service: "web",
    __meta_rollcall_id: "a",
    __meta_rollcall_status: "up",
    __meta_rollcall_metadata_team_name: "pay",
  });
  expect(await (await get("/http_sd/web")).json()).toEqual(groups.slice(1));
  expect(await (await get("/http_sd?status=draining")).json()).toEqual(groups.slice(3));
});
