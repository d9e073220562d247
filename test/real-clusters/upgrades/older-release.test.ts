// A member of today beside members of a release before 1.4.0.

import { waitFor } from "../../support/time/wait-for.ts";
import { expect, test } from "vitest";
import { run, untilUpgraded } from "../../release/members.ts";
import { releases, unpackRelease } from "../../release/releases.ts";
import { TestCluster } from "../../support/clusters/cluster.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { needsCommits } from "../../support/needs.ts";

const commit = releases["1.0.0"];
const advice =
  "runs 1.0.0, and a rolling upgrade starts from 1.4.0 only: roll to 1.4.0 first, or stop all members and start the new release on their folders";

async function register({ clientUrl }: MemberProcess, id: string): Promise<number> {
  const body = JSON.stringify({ host: "10.0.0.1", port: 80, ttlMs: 600_000 });
  const headers = { "content-type": "application/json" };
  return (await fetch(`${clientUrl}/v1/services/web/instances/${id}`, { method: "PUT", headers, body }))
    .status;
}

test("a new member beside 1.0.0 says what to do, and the old program starts on its folder again", async (context) => {
  needsCommits(context, commit);
  const { program } = await unpackRelease(commit);
  const cluster = await TestCluster.prepare();
  const [n1, n2, n3] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
  for (const member of cluster.members) run(member, program);
  await cluster.ready();
  expect(await register(n1, "a")).toBe(201);

  await n1.kill("SIGTERM");
  run(n1);
  expect(await n1.ended()).toMatchObject({ code: 1 });
  expect(n1.log).toContain(advice);
  run(n1, program);
  await cluster.ready();
  expect(await register(n1, "b")).toBe(201);

  // An old member that was forgotten in a full stop is out of the cluster, and prevents no restart of the others.
  for (const member of cluster.members) await member.kill("SIGTERM");
  for (const member of [n1, n2]) run(member);
  await cluster.ready();
  expect(await register(n1, "c")).toBe(201);
  run(n3, program);
  await waitFor(() => n2.log.includes(advice), { what: "n2 has logged why it cannot talk to n3" });
  await n1.kill("SIGTERM");
  run(n1);
  await waitFor(async () => (await register(n1, "d").catch(() => 503)) < 300, { what: "n1 takes writes" });
  await n3.kill("SIGTERM");
  run(n3);
  await cluster.ready();
  await untilUpgraded(cluster);
});
