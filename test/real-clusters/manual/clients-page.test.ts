import { expect, test } from "vitest";
import type { ClientList } from "../../../src/api/types.ts";
import { runPage } from "../../support/manual/manual-page.ts";

test("every command of the section about clients works, and finds the clients of other members", async () => {
  const page = await runPage("command-line.md");
  await expect
    .poll(async () => JSON.parse(await page.run("rollcall consumers web -o json")) as ClientList)
    .toMatchObject({
      clients: [
        { protocol: "eureka", members: ["n3"], reads: "list" },
        { protocol: "text", members: ["n2"], reads: "service" },
      ],
      silentMembers: [],
    });
  expect(await page.run("rollcall clients")).toMatch(/127\.0\.0\.1\s+eureka\s.*ago\s+no\s+n3/);
});
