import { expect, test } from "vitest";
import { runPage } from "../../support/manual/manual-page.ts";

test("the guide for a move works as written", async () => {
  const page = await runPage("migration.md");
  expect(await page.run("rollcall links status")).toBe("");
});

test("the page on regions works as written", async () => {
  const page = await runPage("regions.md");
  expect(await page.run("rollcall links status")).toContain("in sync");
});
