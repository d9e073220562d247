/** Code that runs on a committed change, outside the state machine. */

import { expect, test } from "vitest";
import { register } from "../../support/values/commands.ts";
import { seededRandom } from "../../support/random.ts";
import { VirtualCluster } from "../../support/clusters/virtual-cluster.ts";

const fault = new Error("odd metadata");

test.each([
  {
    how: "throws",
    listener: () => {
      throw fault;
    },
  },
  { how: "rejects", listener: () => Promise.reject(fault) },
])("a listener that $how stops neither the members nor the other listeners", async ({ listener }) => {
  const cluster = new VirtualCluster({ members: 3, random: seededRandom(7) });
  const failures: unknown[] = [];
  cluster.onListenerFailure = (error) => failures.push(error);
  const leader = cluster.waitForLeader();
  const revisions: number[] = [];
  for (const id of cluster.ids) cluster.replica(id).onEvents(listener);
  cluster.replica(leader).onEvents((events) => revisions.push(...events.map(({ revision }) => revision)));

  cluster.mustSubmit(leader, register("a1"));
  cluster.mustSubmit(leader, register("a2"));
  cluster.waitForAgreement();

  expect(revisions).toEqual([1, 2]);
  await expect.poll(() => failures).toEqual(Array.from({ length: 6 }, () => fault));
});
