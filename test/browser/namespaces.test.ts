import { expect, test } from "vitest";
import { TestCluster } from "../support/clusters/cluster.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";
import { layoutFaults } from "./layout.ts";

useBrowser();
const getCluster = TestCluster.forFile({ size: 1 });

test("the first page leads to another namespace that is down, and dialogs there name it", async (context) => {
  const page = await openPage(context);
  const { clientUrl } = getCluster().member("n1");
  const put = async (path: string, body: object): Promise<void> => {
    const request = {
      method: "PUT",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    };
    expect((await fetch(`${clientUrl}/v1/${path}`, request)).ok).toBe(true);
  };
  const instance = { host: "10.0.0.7", port: 80, ttlMs: 3_600_000 };
  await put("namespaces/prod/services/pay/instances/p1", { ...instance, status: "down" });
  await put("configurations/APP/pay.yaml?namespace=prod", { content: "limit: 1", type: "yaml" });
  await page.goto(clientUrl);
  // Also beside the first steps of an empty namespace.
  await expectShown(page.getByText("Namespace prod: 1 service needs attention."));
  await put("services/web/instances/a1", instance);
  await expectShown(page.getByRole("heading", { name: "Another namespace needs attention" }));
  await expectAccessible(page);
  expect(await layoutFaults(page)).toEqual([]);

  await page.getByRole("link", { name: "Namespace prod" }).click();
  await page.getByRole("link", { name: /^pay/ }).click();
  await page.getByRole("button", { name: /^p1/ }).click();
  await expectShown(page.getByRole("dialog").getByText("Namespace prod"));
  await page.goto(`${clientUrl}/#/configurations/prod/APP/pay.yaml`);
  await expectShown(page.getByRole("dialog", { name: "pay.yaml" }).getByText("Namespace prod"));

  await page.goto(`${clientUrl}/#/`);
  await expectShown(page.getByRole("link", { name: "Namespace prod" }));
  await put("namespaces/prod/services/pay/instances/p1", { ...instance, status: "up" });
  await expectShown(page.getByRole("heading", { name: "The service is healthy in default" }));
});
