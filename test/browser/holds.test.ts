import { expect, test } from "vitest";
import { steadyLeader, TestCluster } from "../support/clusters/cluster.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";

useBrowser();
const getCluster = TestCluster.forFile({ flags: steadyLeader });

test("when the whole fleet goes silent, the console marks the held instances and releases them", async (context) => {
  const page = await openPage(context);
  const cluster = getCluster();
  const member = cluster.member("n1");
  // Providers of only one member would prove nothing, if that member has just been down for lack of a leader.
  const registered = cluster.members.map((one, m) => {
    const keys = [0, 1, 2, 3].map((s) => ({
      service: `s${s}`,
      id: `i${m}`,
      host: `127.0.${m + 1}.${s + 1}`,
    }));
    // Only providers that have renewed count as fallen silent. In one request, so that no lease runs out before that.
    const operations = [
      ...keys.map((key) => ({ op: "register", ...key, port: 80, ttlMs: 3_000 })),
      ...keys.map(({ service, id }) => ({ op: "renew", service, id })),
    ];
    return cluster.request(one, "POST", "/v1/batch", { operations });
  });
  for (const { status } of await Promise.all(registered)) expect(status).toBe(200);
  await page.goto(member.clientUrl);
  await expectShown(page.getByText(/Expiry is held in the namespace default, .* 12 overdue instances/));
  await expectShown(page.getByRole("heading", { name: "4 of 4 services need attention" }));
  await expectAccessible(page);
  await expect.poll(() => member.log).toContain("expiry is held");
  expect(member.log).not.toContain("mass-expiry");

  await page.getByRole("link", { name: /^s0 3 held/ }).click();
  await expectShown(page.getByRole("button", { name: /i0.*held \(silence\): last heard .* ago, leaves in/ }));
  await page.getByRole("button", { name: "Release 3 held instances" }).click();
  await expectAccessible(page);
  await page.getByRole("button", { name: "Release", exact: true }).click();
  await expectShown(page.getByText(/^Done/));
  expect((await cluster.request(member, "GET", "/v1/services/s0/instances")).body["instances"]).toEqual([]);

  await cluster.request(member, "POST", "/v1/holds/off");
  await page.goto(`${member.clientUrl}/#/cluster`);
  await expectShown(page.getByText("Holds are off"));
  await expectShown(page.getByText("The busiest address is 127.0.0.1"));
});
