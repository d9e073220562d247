import { expect, test } from "vitest";
import { runPage } from "../../support/manual/manual-page.ts";

test("the commands of the Nacos page disable an instance, and move a configuration", async () => {
  const page = await runPage("nacos.md");
  for (const namespace of ["staging", "testing"])
    expect(await page.run(`rollcall configurations get cart.yaml -n ${namespace}`)).toContain("limit: 20");
  const instance = await page.run('curl -fsS "$nacos/ns/instance?serviceName=cart&ip=127.0.0.1&port=3000"');
  expect(JSON.parse(instance)).toMatchObject({ weight: 0.5, enabled: false });
});
