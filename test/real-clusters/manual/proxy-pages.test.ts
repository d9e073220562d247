import { expect, test } from "vitest";
import { runPage } from "../../support/manual/manual-page.ts";

test("every command of the page on the proxy works", async () => {
  const page = await runPage("proxy.md");
  expect(await page.run("rollcall consumers orders")).toContain("native");
});

test("the page on a canary ends with the first version alone", async () => {
  const page = await runPage("canary.md");
  expect(await page.run("rollcall run --call orders -- python3 shop.py")).toBe("v1 200\n");
  expect(JSON.parse(await page.run("rollcall instances orders -o json"))).toMatchObject({
    instances: [{ version: "v1" }, { version: "v1" }],
  });
});
