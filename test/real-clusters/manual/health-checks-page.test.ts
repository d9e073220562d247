import { expect, test } from "vitest";
import { runPage } from "../../support/manual/manual-page.ts";

test("every command of the page on health checks works", async () => {
  const page = await runPage("health-checks.md");
  await expect
    .poll(() => page.run("rollcall explain api/a2"))
    .toMatch(/\sdown; check tcp: failing for .*, seen by n1, n2, n3: connection refused/);
  await expect.poll(() => page.run("rollcall instances orders-db")).toContain("main");
});
