// What a load balancer and a rollout see of a member that stops and starts.

import { expect, onTestFinished, test } from "vitest";
import { Links } from "../../../scripts/lib/torture/links.ts";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { waitFor } from "../../support/time/wait-for.ts";

test("during its shutdown delay a leader is unready, hands over, and serves writes on new connections", async () => {
  const cluster = await TestCluster.start({ flags: { ...steadyLeader, "shutdown-delay-ms": "300000" } });
  const member = cluster.member(await cluster.leader());
  void member.kill("SIGTERM").catch(() => {});
  await waitFor(
    async () => {
      const { status, headers } = await cluster.request(member, "GET", "/readyz");
      return status === 503 && ![member.id, ""].includes(headers.get("rollcall-leader") ?? "");
    },
    { what: "the stopping member follows another leader" },
  );
  const instance = { host: "127.0.0.1", port: 3000 };
  const { status, headers } = await cluster.request(member, "PUT", "/v1/services/web/instances/a1", instance);
  expect([status, headers.get("connection")]).toEqual([201, "close"]);
});

test("a member that returns at another address is ready only when its name leads there", async () => {
  const cluster = await TestCluster.start({ flags: steadyLeader });
  const member = cluster.others(await cluster.leader())[0]!;
  await member.kill("SIGTERM");
  const [oldPort, newPort = 0] = [member.settings.peerPort, ...(await freePorts(1))];
  member.settings = { ...member.settings, peerPort: newPort };
  member.start();
  const readiness = () => cluster.request<string>(member, "GET", "/readyz");
  await waitFor(async () => (await readiness()).body.includes("[+]caught-up"), { what: "it has caught up" });
  expect(await readiness()).toMatchObject({
    status: 503,
    body: expect.stringContaining("[-]peers") as string,
  });

  const links = new Links();
  onTestFinished(() => links.close());
  await links.add({ id: member.id, port: oldPort, targetPort: newPort });
  await cluster.ready();
});
