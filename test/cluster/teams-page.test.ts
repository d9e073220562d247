import { test } from "vitest";
import { runPage } from "../support/manual-page.ts";

test("two teams share a cluster as the manual says", async () => {
  await runPage("teams.md");
});
