import { test } from "vitest";
import { steadyLeader, TestCluster } from "../support/cluster.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";

useBrowser();
const getCluster = TestCluster.forFile({ flags: steadyLeader });

test("a service's page shows who discovers it at any member", async (context) => {
  const page = await openPage(context);
  const [first, second] = getCluster().members;
  await getCluster().request(first!, "PUT", "/v1/services/web/instances/a", { host: "127.0.0.1", port: 80 });
  await fetch(`${second!.clientUrl}/text/web`);
  await fetch(`${second!.clientUrl}/eureka/apps`);
  await page.goto(`${first!.clientUrl}/#/services/default/web`);
  const consumers = page.getByRole("region", { name: "Consumers" });
  await expectShown(consumers.getByRole("row", { name: /127\.0\.0\.1 text this service .* ago/ }));
  await expectShown(consumers.getByRole("row", { name: /eureka many services/ }));
  await expectAccessible(page);
});
