/**
 * Programs of every protocol keep running while the cluster goes back to an earlier state. The seed chooses that state,
 * the changes around it, and the members of the programs. More seeds: `FUZZ=10 npm run cluster -- worst-day`.
 */

import { expect, test } from "vitest";
import { seedsFor } from "../support/property.ts";
import { seededRandom } from "../support/random.ts";
import { backUp, restore } from "../support/restore.ts";
import { sessionsGoOn } from "./worst-day/bugs.ts";
import { Day } from "./worst-day/day.ts";
import { ttlMs } from "./worst-day/program.ts";

const withinTtl = { timeout: ttlMs, interval: 250 };

const days = ["restore", "recovery"].flatMap((way) => seedsFor(way).map((seed) => ({ way, seed })));

test.each(days)(
  "after a $way each program agrees with the cluster or is told that its session has ended (seed $seed)",
  async ({ way, seed }) => {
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

    await restore(cluster, backup);
    await expect.poll(() => day.disagreements(), withinTtl).toEqual({});
    await day.change(1);
    expect([...day.emptyLists], "programs that have seen an empty list").toEqual([]);
  },
);

test(`it catches the planted bug: ${sessionsGoOn.name}`, async () => {
  const day = await Day.begin(1, seededRandom(1));
  const backup = await backUp(day.cluster);
  await day.change(1);
  const loader = new URL("../simulation/mutants/loader.ts", import.meta.url).href;
  await restore(day.cluster, backup, {
    NODE_OPTIONS: `--import ${loader}`,
    PLANTED_MUTANT: sessionsGoOn.name,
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
