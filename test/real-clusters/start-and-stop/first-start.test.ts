import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { TestCluster, type ClusterAnswer } from "../../support/clusters/cluster.ts";
import { rollcall } from "../../support/machine/command.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { listAt, register, registerAll } from "../../support/clients/registrations.ts";
import { waitFor } from "../../support/time/wait-for.ts";

interface IdentityFile {
  readonly clusterId: string | null;
  readonly promisedClusterId: string | null;
  readonly incarnation: string;
}

function identityOf(member: MemberProcess): IdentityFile | null {
  const file = join(member.settings.dataFolder, "identity.json");
  return existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as IdentityFile) : null;
}

// test/cluster/replica/bootstrap.test.ts crashes every member at every step. Here the disk and the processes are
// real.
test.each([
  ["n1", "has founded the cluster", (file: IdentityFile) => file.clusterId !== null],
  ["n2", "has promised to join it", (file: IdentityFile) => file.promisedClusterId !== null],
])(
  "a member that is killed during the first start goes on when it starts again (%s, when it %s)",
  async (id, moment, hasCome) => {
    const cluster = await TestCluster.prepare();
    for (const member of cluster.members) member.start();
    const victim = cluster.member(id);
    await waitFor(
      () => {
        const file = identityOf(victim);
        return file !== null && hasCome(file);
      },
      { what: `${id} ${moment}` },
    );
    await victim.kill();
    victim.start();
    await cluster.ready();
    const clusters = new Set(cluster.members.map((member) => identityOf(member)?.clusterId));
    expect(clusters.size).toBe(1);
    expect([...clusters]).not.toContain(null);
    await register(cluster, { service: "web", id: "a1" });
  },
);

test("a member whose data folder was wiped does not vote, and names the command that replaces it", async () => {
  const cluster = await TestCluster.start();
  await registerAll(
    cluster,
    Array.from({ length: 50 }, (_, index) => ({ service: "web", id: `i-${index}` })),
    { clients: 8 },
  );
  const wiped = cluster.member("n3");
  const [healthy, other] = cluster.others("n3");
  if (healthy === undefined || other === undefined) throw new Error("three members run");
  await wiped.kill();
  wiped.wipe();
  wiped.start();

  const text = await waitFor(
    async () => {
      const answer = await cluster.request<string>(wiped, "GET", "/readyz");
      expect(answer.status).toBe(503);
      return answer.body.includes("members replace") ? answer.body : null;
    },
    { what: "the wiped member names the command" },
  );
  const command = /rollcall (members replace n3 --server http:\S+)/.exec(text)?.[1] ?? "";
  await expect.poll(() => wiped.log).toContain(command);
  expect((await cluster.request(wiped, "GET", "/livez")).status).toBe(200);
  expect((await cluster.request(wiped, "GET", "/v1/services")).status).toBe(503);

  // If the wiped member voted, two of three voters would be up.
  await other.kill();
  await waitFor(
    async () => (await cluster.request<ClusterAnswer>(healthy, "GET", "/v1/cluster")).body.leader === null,
    { what: `${healthy.id} alone has no leader` },
  );
  // Two of the longest election timeouts.
  const until = performance.now() + 2_000;
  while (performance.now() < until) {
    expect((await cluster.request<ClusterAnswer>(healthy, "GET", "/v1/cluster")).body.leader).toBeNull();
    await sleep(100);
  }
  other.start();
  await waitFor(async () => (await cluster.request(other, "GET", "/readyz")).status === 200, {
    what: "two healthy members have a leader again",
  });

  const replaced = await rollcall(command.split(" "));
  expect(replaced.status, replaced.stderr).toBe(0);
  expect(replaced.stdout).toContain("n3 was replaced");
  await cluster.ready();
  await cluster.sameState();
  expect((await listAt(cluster, "n3", "web")).ids).toHaveLength(50);

  // Now it votes, so the cluster works without one of the others.
  await healthy.kill();
  await register(cluster, { service: "web", id: "with-n3" });
});

test("a member that joins becomes a learner, a voter when it is promoted, and can be removed", async () => {
  const cluster = await TestCluster.start({ size: 1 });
  await register(cluster, { service: "web", id: "a1" });
  const [first] = cluster.members;
  if (first === undefined) throw new Error("one member runs");
  const newcomer = await cluster.add("n2", { join: first.clientUrl });
  newcomer.start();
  await cluster.ready();
  const roleOf = async (id: string): Promise<string | undefined> => {
    const { body } = await cluster.request<ClusterAnswer>(first, "GET", "/v1/cluster");
    return body.members.find((member) => member.id === id)?.role;
  };
  expect(await roleOf("n2")).toBe("learner");
  expect((await listAt(cluster, "n2", "web")).ids).toEqual(["a1"]);

  const promoted = await rollcall(["member", "promote", "n2", "--server", first.clientUrl]);
  expect(promoted.status, promoted.stderr).toBe(0);
  await waitFor(async () => ["follower", "leader"].includes((await roleOf("n2")) ?? ""), {
    what: `${first.id} shows the new voter`,
  });
  const removed = await waitFor(
    async () => {
      const result = await rollcall(["member", "remove", "n2", "--server", first.clientUrl]);
      // The promotion may still be under way.
      return result.stderr.includes("another change is in progress") ? null : result;
    },
    { what: "no other change is under way" },
  );
  expect(removed.status, removed.stderr).toBe(0);
  await waitFor(async () => (await roleOf("n2")) === undefined, { what: `${first.id} no longer shows it` });
});
