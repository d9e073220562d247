import { expect, test } from "vitest";
import { steadyLeader, TestCluster } from "../support/cluster.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";

useBrowser();
const getCluster = TestCluster.forFile({ flags: steadyLeader });

test("when the whole fleet goes silent, the console and the log say that expiry is held", async (context) => {
  const page = await openPage(context);
  const cluster = getCluster();
  const member = cluster.member("n1");
  await Promise.all(
    Array.from({ length: 12 }, (_, i) =>
      cluster.request(member, "PUT", `/v1/services/s${i % 4}/instances/i${i}`, {
        host: `127.0.1.${i + 1}`,
        port: 80,
        ttlMs: 3_000,
      }),
    ),
  );
  await page.goto(member.clientUrl);
  await expectShown(page.getByText(/Expiry is held, because .* 12 overdue instances/));
  await expectShown(page.getByRole("heading", { name: "Some listed instances may be gone" }));
  await expectAccessible(page);
  await expect.poll(() => member.log, { timeout: 10_000 }).toContain("expiry is held");
  await cluster.request(member, "POST", "/v1/holds/off");
  await page.goto(`${member.clientUrl}/#/cluster`);
  await expectShown(page.getByText("Holds are off"));
  await expectShown(page.getByText("The busiest address is 127.0.0.1"));
});
