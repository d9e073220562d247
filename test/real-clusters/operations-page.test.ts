import { expect, test } from "vitest";
import { runText, textOf } from "../support/manual-page.ts";

test("every command of the operations page works", async () => {
  const pages = ["sizing", "backups", "members", "rotation", "recovery"];
  const page = await runText([textOf("deployment.md", "## Start a cluster"), ...pages.map((name) => textOf(`${name}.md`))].join("\n"), "the guide");
  expect(await page.run("ls")).toContain("recovered");
  expect(await page.run("rollcall restore backups/n2-*.backup --data again --id m1")).toContain("Restored");
});
