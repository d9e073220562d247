import { expect, test } from "vitest";
import type { ClientList } from "../../../src/api/types.ts";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";

test("a client of a member that does not ask for tokens yet counts as a client without a token", async () => {
  const cluster = await TestCluster.prepare({ size: 2, flags: steadyLeader });
  const [asking, open] = [cluster.member("n1"), cluster.member("n2")];
  asking.start(cluster.useTokens());
  open.start();
  await cluster.ready();
  await cluster.request(asking, "PUT", "/v1/anonymous", {
    grants: { read: ["services"] },
    networks: ["127.0.0.0/8"],
  });
  await fetch(`${open.clientUrl}/v1/services`);
  const listed = async () =>
    (await cluster.request<ClientList>(asking, "GET", "/v1/clients?without=token")).body;
  await expect.poll(listed).toMatchObject({ clients: [{ members: ["n2"] }], withoutToken: { clients: 1 } });
});
