/** What the members report about their clients. */

import { expect, test } from "vitest";
import { seededRandom } from "../../support/random.ts";
import { VirtualCluster } from "../../support/clusters/virtual-cluster.ts";

test("the listeners of a restarted member are not known for 15 s, because they may still be reconnecting", async () => {
  const cluster = new VirtualCluster({ members: 3, random: seededRandom(7) });
  const leader = cluster.waitForLeader();
  const follower = cluster.ids.find((id) => id !== leader)!;
  const unknownAt = async (asked: string): Promise<string[]> => {
    const found = cluster.replica(asked).configurationListeners({ by: "subject", value: "shop" });
    cluster.time.runFor(100);
    return [...(await found)].filter(([, listeners]) => listeners === null).map(([id]) => id);
  };
  expect(await unknownAt(leader)).toEqual([]);

  cluster.restart(follower);
  cluster.time.runFor(14_000);
  expect([await unknownAt(leader), await unknownAt(follower)]).toEqual([[follower], [follower]]);

  cluster.time.runFor(1_000);
  expect([await unknownAt(leader), await unknownAt(follower)]).toEqual([[], []]);
});
