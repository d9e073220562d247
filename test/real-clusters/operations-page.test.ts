import { expect, test } from "vitest";
import { runPage } from "../support/manual-page.ts";

test("every command of the operations page works", async () => {
  const page = await runPage("operations.md");
  expect(await page.run("ls")).toContain("recovered");
  expect(await page.run("rollcall restore backups/n2-*.backup --data again --id m1")).toContain("Restored");
});
