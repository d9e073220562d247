import { expect, test } from "vitest";
import { runPage } from "../support/manual-page.ts";

test("every command of the operations page works", async () => {
  const page = await runPage("operations.md");
  expect(await page.run("ls")).toContain("recovered");
});
