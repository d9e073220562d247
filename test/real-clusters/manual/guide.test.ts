// The guide for machines with systemd, from its first command to its last, on one cluster.

import { expect, test } from "vitest";
import { blocksOf, GuideSite } from "../../support/manual/guide-site.ts";
import { needs } from "../../support/needs.ts";

const pages = ["deployment", "connect", "restart", "members", "backups", "recovery", "upgrades", "rotation"];

test("an operator who follows the guide keeps an instance through restarts, a lost disk, a restore and a recovery", async (context) => {
  needs(context, "curl", "openssl", "age", "age-keygen");
  const site = await GuideSite.create();
  const restart = () => site.follow(blocksOf("restart.md"));
  const expectHealthy = async (services: string, voters = 3): Promise<void> => {
    const status = async () => (await site.run("rollcall status")).split("\n")[0];
    await expect.poll(status).toMatch(new RegExp(`^${voters} voters.*tolerates 1 failure`));
    for (const id of ["n1", "n2", "n3"])
      await expect
        .poll(() => site.run(`rollcall services -o name --server https://${id}.example.com:7401`))
        .toBe(services);
  };

  await site.follow(blocksOf("deployment.md"));
  await site.follow([...blocksOf("connect.md", "## 1."), ...blocksOf("connect.md", "## 2.")]);
  await restart();
  await site.follow(blocksOf("connect.md", "## 4."));
  await expectHealthy("cart\n");
  const asNacos = blocksOf("connect.md", "## 4.")[0]!.body.trim().split("\n").at(-1)!;
  expect(JSON.parse(await site.run(asNacos))).toMatchObject({ hosts: [{ port: 3000 }] });
  await expect(site.run("rollcall transfer --token=$token")).rejects.toMatchObject({ code: 7 });
  await expect(site.run("ROLLCALL_TOKEN= rollcall deregister cart --all --yes")).rejects.toMatchObject({
    code: 7,
  });

  await site.follow(blocksOf("members.md", "## Replace a member"));
  await expectHealthy("cart\n");

  const [certificate, add] = blocksOf("members.md", "## Add a member");
  const members = Object.fromEntries([1, 2, 3, 4].map((k) => [`n${k}`, `https://n${k}.example.com:7501`]));
  await site.follow(
    [certificate!, ...blocksOf("deployment.md", "## 2."), ...blocksOf("deployment.md", "## 3.")],
    "n4",
  );
  site.setOptions("n4", { members });
  await site.follow(blocksOf("deployment.md", "## 4."), "n4");
  await site.logged("n4", "not a member of the cluster");
  await site.follow([add!]);
  await expectHealthy("cart\n", 4);
  await site.follow(blocksOf("members.md", "## Remove a member"));
  await expectHealthy("cart\n");

  await site.follow([...blocksOf("backups.md", "## Make"), ...blocksOf("backups.md", "## Scheduled")]);
  await restart();
  await expect.poll(() => site.run("rollcall inspect /var/backups/rollcall/n2-*.backup", "n2")).not.toBe("");
  expect(
    await site.run(
      "rollcall restore /var/backups/rollcall/n2-*.backup --data again --id n1 --keep-tokens none",
      "n2",
    ),
  ).toContain("Restored");
  expect(await site.run("rollcall usage")).toContain("cart");
  await site.run("rollcall register later l1 --host 10.0.0.8 --port 80 --ttl 1h");
  const restore = blocksOf("backups.md", "## Restore");
  await site.follow([...restore, ...blocksOf("backups.md", "## Encrypt")]);
  expect(await site.run("rollcall inspect decrypted.backup")).not.toBe("");
  await expectHealthy("cart\n");

  await site.run(
    "rollcall register later l1 --host 10.0.0.8 --port 80 --ttl 1h --server https://n1.example.com:7401",
  );
  const loseDisk = "sudo systemctl stop rollcall; rm -r /var/lib/rollcall/data/*";
  for (const id of ["n2", "n3"]) await site.run(loseDisk, id);
  await site.follow(blocksOf("recovery.md", "## Recover after"));
  await expectHealthy("cart\nlater\n");

  for (const id of ["n2", "n3"]) await site.run("sudo systemctl stop rollcall", id);
  const alone = blocksOf("recovery.md", "## Go on without");
  await site.follow(alone.slice(0, -1));
  for (const id of ["n2", "n3"]) await site.logged(id, "not a member of the cluster");
  await site.follow(alone.slice(-1));
  await expectHealthy("cart\nlater\n");

  await site.follow([...blocksOf("upgrades.md"), ...blocksOf("rotation.md")]);
  const all = pages.flatMap((page) => blocksOf(`${page}.md`).map(({ body }) => body));
  expect(all.filter((body) => !site.done.has(body))).toEqual([]);
}, 600_000);
