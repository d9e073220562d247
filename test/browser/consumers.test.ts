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
  await page.getByRole("link", { name: "Consumers" }).click();
  const consumers = page.getByRole("region", { name: "Consumers" });
  await expectShown(consumers.getByRole("row", { name: /127\.0\.0\.1 text this service .* ago/ }));
  await expectShown(consumers.getByRole("row", { name: /eureka many services/ }));
  await expectAccessible(page);
});

test("a service that only the console has looked at has no consumer", async (context) => {
  const page = await openPage(context);
  const member = getCluster().member("n1");
  await getCluster().request(member, "PUT", "/v1/namespaces/x/services/old/instances/a", {
    host: "127.0.0.1",
    port: 80,
  });
  await page.goto(`${member.clientUrl}/#/services/x/old/consumers`);
  await expectShown(page.getByText("No client has discovered this service"));
});
