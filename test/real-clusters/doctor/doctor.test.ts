// What an operator reads at three in the morning. test/api/diagnosis/ has the other causes; full-disk.test.ts fills disks.

import { expect, test } from "vitest";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { rollcall, type CommandResult } from "../../support/machine/command.ts";
import { register } from "../../support/clients/registrations.ts";
import { waitFor } from "../../support/time/wait-for.ts";

test("doctor names a service that lost all its instances, and two members that were killed, with the next command", async () => {
  const cluster = await TestCluster.start();
  const [first, ...others] = cluster.members;
  if (first === undefined) throw new Error("three members run");
  const doctor = (): Promise<CommandResult> => rollcall(["doctor", "--server", first.clientUrl]);
  // For a while it also tells of a machine that stalled when the members started.
  await expect.poll(doctor).toMatchObject({
    status: 0,
    stdout: "Looked at 3 members and 0 services. All is well.\n",
  });

  await register(cluster, { service: "pay", id: "a1", ttlMs: 1_000 });
  const empty = await waitFor(
    async () => {
      const { status, stdout } = await doctor();
      return status === 1 ? stdout : null;
    },
    { what: "the instance expires" },
  );
  expect(empty).toMatch(/1\. pay has no instance left: the last one, a1, expired \d+m?s ago\./);
  expect(empty).toContain("rollcall history pay");

  for (const member of others) await member.kill();
  // A leader notices after a moment that it has lost the others.
  const stdout = await waitFor(
    async () => {
      const answer = await doctor();
      return answer.status === 1 && answer.stdout.includes("no leader") ? answer.stdout : null;
    },
    { what: "the last member follows no leader" },
  );
  expect(stdout).toMatch(/1\. There is no leader: .* 1 of 3 voters can be reached, and 2 are needed\./);
  expect(stdout).toMatch(/Start n2 and n3 again: .*, or \S*rollcall serve/);
});

test("doctor names a learner, and still exits with 0, because a learner may be kept for reads", async () => {
  const cluster = await TestCluster.start({ size: 1 });
  const { clientUrl } = cluster.member("n1");
  (await cluster.add("n2", { join: clientUrl })).start();
  await expect
    .poll(() => rollcall(["doctor", "--server", clientUrl]))
    .toMatchObject({
      status: 0,
      stdout: expect.stringMatching(
        /1 voter and 1 learner.*\nIf n2 should vote: \S*rollcall members promote n2/,
      ),
    });
});
