/**
 * Puts odd values into each field of every kind of write, and sends it to the leader and to a follower. The member may
 * accept or refuse it, but all members must live and agree. SEED changes the order of the writes.
 */

import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { freePortRun, freePorts } from "../../support/machine/free-ports.ts";
import { seededRandom } from "../../support/random.ts";
import { addIssuer } from "./odd-values/logins.ts";
import { sendValid, Target, type Write } from "./odd-values/senders.ts";
import { variantsOf, type Fields } from "./odd-values/variants.ts";
import { writeLists } from "./odd-values/writes.ts";

async function startWithGateways(cluster: TestCluster): Promise<ReadonlyMap<string, Target>> {
  const tokens = cluster.useTokens();
  addIssuer(tokens["auth-tokens-file"]!);
  const targets = new Map<string, Target>();
  for (const member of cluster.members) {
    const [consul = 0, etcd = 0, zookeeper = 0] = await freePorts(3);
    const ports = { consul, etcd, zookeeper, nacos: await freePortRun([0, 1_000]) };
    const listen = Object.entries(ports).map(
      ([name, port]) => [`${name}-listen`, `127.0.0.1:${port}`] as const,
    );
    member.start({
      ...Object.fromEntries(listen),
      ...tokens,
      "check-networks": "127.0.0.0/8",
    });
    targets.set(
      member.id,
      new Target({ ...ports, native: Number(new URL(member.clientUrl).port) }, cluster.token!),
    );
  }
  return targets;
}

/** Resolves with the number of odd writes that were accepted. */
async function sendVariants(write: Write, targets: readonly Target[], random: () => number): Promise<number> {
  const positions = variantsOf(await write.prepare(targets[0]!)).map((_, position) => ({
    position,
    order: random(),
  }));
  let accepted = 0;
  for (const { position } of positions.sort((left, right) => left.order - right.order)) {
    const odd = variantsOf(await write.prepare(targets[0]!))[position] as Fields;
    // The second one repeats the first. Members that stored different values differ on whether that is a change.
    for (const at of targets) if ((await write.send(at, odd)).isAccepted) accepted += 1;
  }
  return accepted;
}

test(
  "no odd value in any field of any write ends a member or makes members differ, also after restarts",
  { timeout: 900_000 },
  async () => {
    const cluster = await TestCluster.prepare({ flags: { ...steadyLeader, "retain-entries": "1000000" } });
    const targets = await startWithGateways(cluster);
    const leader = await cluster.ready();
    const [follower, bystander] = cluster.others(leader);
    const both = [targets.get(leader)!, targets.get(follower!.id)!];

    for (const write of writeLists.flat())
      expect.soft(await sendValid(both[0]!, write), write.title).toMatchObject({ isAccepted: true });
    await cluster.sameState();

    const seed = Number(process.env["SEED"] ?? 1);
    const lists = writeLists.map(async (writes, number) => {
      const random = seededRandom(seed + number);
      let accepted = 0;
      for (const write of writes) accepted += await sendVariants(write, both, random);
      expect(accepted, `odd writes accepted in the list of ${writes[0]!.title}`).toBeGreaterThan(20);
    });
    await Promise.all(lists);
    await cluster.sameState();

    await bystander!.kill("SIGKILL");
    // Without its snapshot, it applies the whole log again.
    const { dataFolder } = bystander!.settings;
    for (const name of readdirSync(dataFolder).filter((one) => one.startsWith("state.")))
      rmSync(join(dataFolder, name), { recursive: true });
    bystander!.start();
    await cluster.ready();
    await cluster.sameState();
    expect(bystander!.log).not.toContain("installed snapshot");

    // It writes everything to its snapshot when it stops.
    await cluster.member(leader).kill("SIGTERM");
    cluster.member(leader).start();
    await cluster.ready();
    await cluster.sameState();

    const errors = cluster.members.flatMap(({ log }) =>
      log.split("\n").filter((line) => /"level":"(?:error|fatal)"/.test(line)),
    );
    expect(errors).toEqual([]);
  },
);
