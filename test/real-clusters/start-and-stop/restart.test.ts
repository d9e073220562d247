import { rmSync, watch } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { TestCluster, type ClusterAnswer } from "../../support/clusters/cluster.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { register } from "../../support/clients/registrations.ts";
import { waitFor } from "../../support/time/wait-for.ts";

const getCluster = TestCluster.forFile();

test("on SIGTERM a leader transfers its leadership and ends with status 0, and the others go on", async () => {
  const cluster = getCluster();
  // If the machine stalls, another member may lead before the signal arrives.
  await waitFor(
    async () => {
      const leader = cluster.member(await cluster.ready());
      const printedBefore = leader.log.length;
      expect(await leader.kill("SIGTERM")).toEqual({ code: 0, signal: null });
      await register(cluster, { service: "web", id: "a1" });
      leader.start();
      return leader.log.includes("transferring leadership", printedBefore);
    },
    { what: "a leader that gets SIGTERM transfers its leadership" },
  );
});

test("on SIGTERM a member that still opens its data folder ends with status 0, and starts again", async () => {
  const cluster = getCluster();
  const member = cluster.member("n1");
  await member.kill();
  const { dataFolder } = member.settings;
  // The lock is the first thing that a start creates there.
  rmSync(join(dataFolder, "lock"), { recursive: true });
  const opens = created(dataFolder, "lock");
  member.start();
  await opens;
  expect(await member.kill("SIGTERM")).toEqual({ code: 0, signal: null });
  member.start();
  await cluster.ready();
});

test("a member that starts with other addresses announces them to the cluster", async () => {
  const cluster = getCluster();
  const moved = cluster.member(await cluster.leader());
  await moved.kill();
  const [clientPort = 0, peerPort = 0] = await freePorts(2);
  const urls = { clientUrl: `http://127.0.0.1:${clientPort}`, peerUrl: `http://127.0.0.1:${peerPort}` };
  moved.settings = { ...moved.settings, clientUrl: urls.clientUrl, peerPort };
  moved.start({ "peer-advertise": urls.peerUrl });
  for (const member of cluster.members)
    await waitFor(
      async () => {
        const { body } = await cluster.request<ClusterAnswer>(member, "GET", "/v1/cluster");
        const row = body.members.find(({ id }) => id === moved.id);
        return row?.clientUrl === urls.clientUrl && row.peerUrl === urls.peerUrl && row.voter;
      },
      { what: `${member.id} shows the new addresses of ${moved.id}` },
    );
  await cluster.ready();
  expect(await register(cluster, { service: "web", id: "a2" })).toMatchObject({ id: "a2" });
});

function created(folder: string, name: string): Promise<void> {
  return new Promise((resolve) => {
    const watcher = watch(folder, (_event, changed) => {
      if (changed !== name) return;
      watcher.close();
      resolve();
    });
  });
}
