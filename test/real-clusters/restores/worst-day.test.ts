/**
 * Programs of every protocol keep running while the cluster goes back to an earlier state. The seed chooses that state,
 * the changes around it, the members of the programs, and the old members that come back.
 * More seeds: `FUZZ=10 npm run cluster -- worst-day`.
 */

import { cpSync, renameSync } from "node:fs";
import { expect, test } from "vitest";
import type { TestCluster } from "../../support/clusters/cluster.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { seedsFor } from "../../support/property.ts";
import { seededRandom } from "../../support/random.ts";
import { backUp, restore } from "../../support/clusters/restore.ts";
import { sessionsGoOn } from "./worst-day/bugs.ts";
import { Day } from "./worst-day/day.ts";
import { ttlMs } from "./worst-day/program.ts";

const withinTtl = { timeout: ttlMs, interval: 250 };

const days = ["restore", "recovery"].flatMap((way, i) =>
  seedsFor(way).map((seed) => ({ way, seed, isAlone: (seed + i) % 2 === 0 })),
);

/** Null unless the member acknowledges a write. */
async function clusterThatWrites(cluster: TestCluster, member: MemberProcess): Promise<string | null> {
  const answer = await cluster
    .request(member, "PUT", "/v1/keys/etcd/value?key=probe", { value: "" })
    .catch(() => null);
  return answer?.status === 200 ? answer.headers.get("rollcall-cluster") : null;
}

test.each(days)(
  "after a $way there is one cluster, and each program agrees with it or is told that its session has ended (seed $seed)",
  async ({ way, seed, isAlone }) => {
    const random = seededRandom(seed);
    const day = await Day.begin(3, random);
    const { cluster } = day;
    await cluster.sameState();
    while (random() < 0.5) await day.change(random());

    // The survivor of a recovery lacks what happens after its crash.
    day.operatorAt = 1;
    const saving = way === "restore" ? backUp(cluster) : cluster.members[0]!.kill().then(() => null);
    const [backup] = await Promise.all([saving, day.change(random())]);
    await day.change(0.9);

    await Promise.all(cluster.running.map((member) => member.kill()));
    // Beside a member that is alone, they are mostly a majority of the old cluster.
    const returning =
      isAlone && random() < 0.75 ? cluster.others("n1") : [cluster.member(random() < 0.5 ? "n2" : "n3")];
    for (const { settings } of returning)
      cpSync(settings.dataFolder, `${settings.dataFolder}.old`, { recursive: true });
    await restore(cluster, backup, { isAlone });
    day.operatorAt = 0;
    await expect.poll(() => day.disagreements(), withinTtl).toEqual({});

    const successor = await waitFor(() => clusterThatWrites(cluster, cluster.member("n1")), {
      what: "a write",
    });
    await cluster.sameState();
    const writing = new Set([successor]);
    const comeBack = async (member: MemberProcess): Promise<void> => {
      if (member.isRunning) await member.kill();
      member.wipe();
      renameSync(`${member.settings.dataFolder}.old`, member.settings.dataFolder);
      member.start();
      const hasDecided = async (): Promise<boolean> => {
        const hasGivenWay = member.log.includes("a restore has replaced");
        writing.add((await clusterThatWrites(cluster, member)) ?? successor);
        return hasGivenWay || writing.size > 1;
      };
      await waitFor(hasDecided, { what: `the old ${member.id} gives way`, everyMs: 100 });
    };
    await Promise.all(returning.map(comeBack));
    expect([...writing], "clusters that take writes").toEqual([successor]);
    await day.change(1);
    expect([...day.emptyLists], "programs that have seen an empty list").toEqual([]);
  },
);

test(`it catches the planted bug: ${sessionsGoOn.name}`, async () => {
  const day = await Day.begin(1, seededRandom(1));
  const backup = await backUp(day.cluster);
  await day.change(1);
  const loader = new URL("../../simulation/mutants/loader.ts", import.meta.url).href;
  await restore(day.cluster, backup, {
    environment: {
      NODE_OPTIONS: `--import ${loader}`,
      PLANTED_MUTANT: sessionsGoOn.name,
    },
  });
  const wrong = expect.stringContaining("counts on 1002");
  await expect
    .poll(() => day.disagreements(), withinTtl)
    .toEqual({
      "etcd lock": wrong,
      "etcd provider": wrong,
      "zookeeper lock": wrong,
      "zookeeper provider": wrong,
      "zookeeper watch": wrong,
      "consul lock": wrong,
      "consul lock without a TTL": wrong,
    });
});
