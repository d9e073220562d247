import { expect, test } from "vitest";
import { clientsCheckName } from "../../../src/api/diagnosis/member.ts";
import type { ReadinessCheck } from "../../../src/api/types.ts";
import { rollcall } from "../commands.ts";
import { fakeApi } from "../fake-api.ts";

/** Three sound members. Returns the address of their leader. */
async function aCluster(checksOfN2: readonly ReadinessCheck[]): Promise<string> {
  const ids = ["n1", "n2", "n3"];
  const urls: string[] = [];
  const picture = (member: string) => ({
    clusterId: "c1",
    member,
    leader: "n1",
    term: 1,
    quorum: 2,
    weaknesses: [],
    members: ids.map((id, i) => ({ id, voter: true, reachable: true, clientUrl: urls[i] })),
    checks: member === "n2" ? checksOfN2 : [],
  });
  for (const id of ids) urls.push((await fakeApi(() => ({ body: picture(id) }))).url);
  return urls[0]!;
}

test("can-stop refuses for the other members while a restarted one waits for the clients", async () => {
  const waiting = await aCluster([{ name: clientsCheckName, ok: false, detail: "it waits" }]);
  const refused = await rollcall("check", "can-stop", "n3", "-s", waiting);
  expect(refused.status).toBe(1);
  expect(refused.noted).toContain("Clients are still connecting after the restart of n2.");
  expect((await rollcall("check", "can-stop", "n2", "-s", waiting)).status).toBe(0);
  expect((await rollcall("check", "can-stop", "n3", "-s", await aCluster([]))).status).toBe(0);
});
