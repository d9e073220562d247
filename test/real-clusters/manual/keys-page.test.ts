import { expect, test } from "vitest";
import { runPage } from "../../support/manual/manual-page.ts";

test("every command of the page on keys works, and any bytes pass through pipes unchanged", async () => {
  const page = await runPage("keys.md");
  await page.run(
    String.raw`printf '\0\377\033[2J\r\n' | tee given | rollcall keys put etcd 'a\xff' --file -`,
  );
  expect(await page.run(String.raw`rollcall keys get etcd 'a\xff' | cmp - given`)).toBe("");
  expect(await page.run("rollcall keys list zookeeper")).toBe("");
});
