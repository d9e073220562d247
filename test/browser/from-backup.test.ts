import { join } from "node:path";
import { test } from "vitest";
import { TestCluster } from "../support/clusters/cluster.ts";
import { rollcall } from "../support/machine/command.ts";
import { servedBackup } from "../support/clusters/served-backup.ts";
import { expectShown, openPage, useBrowser } from "./browser.ts";

useBrowser();

test("the console of a backup shows its instances, and says that it is a backup", async (context) => {
  const cluster = await TestCluster.start({ size: 1 });
  const [member, file] = [cluster.member("n1"), join(cluster.folder, "backup")];
  await cluster.request(member, "PUT", "/v1/services/web/instances/a1", {
    host: "127.0.0.1",
    port: 3000,
    ttlMs: 600_000,
  });
  await rollcall(["backup", file, "--server", member.clientUrl]);
  const { url, token } = await servedBackup(file);
  // Opened last, so that it closes before its server does. Its requests fail until it has the token.
  const page = await openPage(context, { mayFail: true });
  await page.goto(url);
  await page.getByLabel("Token", { exact: true }).fill(token);
  await page.getByRole("button", { name: "Log in" }).click();
  await page.getByRole("link", { name: /^web/ }).click();
  await expectShown(page.getByRole("button", { name: /a1/ }));
  await expectShown(page.getByText(/This is a read-only backup from/));
});
