import { expect, test } from "vitest";
import { blocksOf, GuideSite } from "../../support/manual/guide-site.ts";
import { needs } from "../../support/needs.ts";
import { servedBackup } from "../../support/clusters/served-backup.ts";

test("the drill brings back a prefix and a configuration, on three members with TLS and tokens", async (context) => {
  needs(context, "curl", "openssl");
  const site = await GuideSite.create();
  await site.follow(blocksOf("deployment.md"));
  const [accident, serve, ...steps] = blocksOf("partial-restore.md");
  await site.follow([accident!]);
  await site.run("rollcall keys put consul later kept");

  const [, file] = /^rollcall dev --from (\S+)$/.exec(serve!.body.trim())!;
  const [path, ...variables] = (await site.run(`realpath ${file}; env | grep ^ROLLCALL_`)).split("\n");
  const { url, token } = await servedBackup(path!, variables.join(" "));
  const here = steps.map((step) => ({
    ...step,
    body: step.body.replaceAll("http://127.0.0.1:7701", url).replaceAll("BACKUP_TOKEN", token),
  }));
  await site.follow(here.slice(0, 2));
  const values = "for key in drill/limit drill/colour later; do rollcall keys get consul $key; echo; done";
  expect(await site.run(values)).toBe("20\nred\nkept\n");

  await site.follow(here.slice(2, 4));
  expect(await site.run("rollcall configurations get drill.yaml")).toBe("limit: 20");
  await site.run("rollcall configurations delete drill.yaml --purge");
  await site.follow(here.slice(4));
  expect(await site.run("rollcall configurations get drill.yaml")).toBe("limit: 20");
}, 300_000);
