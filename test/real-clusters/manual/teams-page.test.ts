import { expect, test } from "vitest";
import { runPage } from "../../support/manual/manual-page.ts";

test("two teams share a cluster as the manual says", async () => {
  const page = await runPage("teams.md");
  expect(await page.run("rollcall instances pay-api --token $(cat shop.token)")).toContain("10.0.0.7:8080");
});
