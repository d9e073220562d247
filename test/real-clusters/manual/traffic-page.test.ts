import { expect, test } from "vitest";
import { runPage } from "../../support/manual/manual-page.ts";

test("every command of the page on traffic works, and only the weight stays changed", async () => {
  const page = await runPage("traffic.md");
  await expect
    .poll(async () => JSON.parse(await page.run("rollcall instances payments -o json")) as unknown)
    .toMatchObject({
      instances: [
        { id: "a1", status: "up", weight: 1 },
        { id: "a2", status: "up", weight: 3 },
      ],
    });
});
