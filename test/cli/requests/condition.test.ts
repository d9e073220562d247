import { expect, test } from "vitest";
import { clientsCheckName } from "../../../src/api/diagnosis/member.ts";
import type { ReadinessCheck } from "../../../src/api/types.ts";
import { rollcall } from "../commands.ts";
import { fakeApi, nobody } from "../fake-api.ts";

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

/** Only one address works from here. `second`: how the response to the second request differs from n1's first. */
async function canStopThroughOneAddress(second: object) {
  const closed = await nobody();
  const members = ["n1", "n2", "n3"].map((id) => ({ id, voter: true, reachable: true, clientUrl: closed }));
  const picture = { clusterId: "c1", member: "n1", leader: "n1", term: 1, quorum: 2, members };
  const { url } = await fakeApi((_question, times) => ({
    body: { ...picture, weaknesses: [], checks: [], ...(times > 0 && second) },
  }));
  return rollcall("check", "can-stop", "n1", "-s", url, "-o", "json");
}

const sound = (member: string) => ({ member, findings: { checks: [], weaknesses: [] } });

test("can-stop warns of a member that it could not ask", async () => {
  const { status, printed } = await canStopThroughOneAddress({ asked: [sound("n2")] });
  expect([status, JSON.parse(printed)]).toMatchObject([
    0,
    { warnings: [expect.stringContaining("Not asked: n3.")] },
  ]);
});

test.each(["status", "doctor", "check can-stop n1"])(
  "%s names the release of a member before 1.4.0",
  async (words) => {
    const { url } = await fakeApi(() => ({
      body: { member: "n1", members: [{ id: "n1", version: "1.3.0", clientUrl: url }] },
    }));
    const { status, noted } = await rollcall(...words.split(" "), "-s", url);
    expect([status, noted]).toEqual([
      1,
      expect.stringContaining(
        "it runs Rollcall 1.3.0, and this command needs 1.4.0 or later, so upgrade it to 1.4.0 first",
      ),
    ]);
  },
);

test("can-stop refuses if a member does not respond through another one", async () => {
  const asked = [sound("n2"), { member: "n3", findings: null }];
  expect((await canStopThroughOneAddress({ asked })).status).toBe(1);
});

test("behind a load balancer, can-stop counts the member that takes its second request", async () => {
  const fromN2 = { member: "n2", asked: [sound("n3")] };
  const agreed = await canStopThroughOneAddress(fromN2);
  expect(agreed).toMatchObject({ status: 0, printed: expect.not.stringContaining("Not asked") });
  const weaknesses = [{ member: "n2", peer: null, cause: "disk", detail: "the disk of n2 has failed" }];
  expect((await canStopThroughOneAddress({ ...fromN2, weaknesses })).status).toBe(1);
});
