import { expect, onTestFinished, test, vi } from "vitest";
import { ownAddress } from "../../../src/client/provider/own-address.ts";
import { Registry } from "../../../src/client/registry.ts";
import { versionBefore } from "../../../src/state/common/versions.ts";
import { rollcall } from "../commands.ts";
import { fakeApi } from "../fake-api.ts";
import { servedMember } from "../served-member.ts";

const address = ["--host", "10.0.0.1", "--port", "80"];

test("history without a service tells who left, of all services", async () => {
  const { url } = await servedMember();
  for (const name of ["web/a1", "pay/b1", "pay/b2"]) await rollcall("register", name, ...address, "-s", url);
  await rollcall("deregister", "web/a1", "-s", url);
  await rollcall("deregister", "pay/b2", "-s", url);
  const { printed } = await rollcall("history", "--type", "deregistered", "--since", "2020-01-01", "-s", url);
  expect(printed).toMatch(/\tderegistered\tpay\/b2\t.*\n.*\tderegistered\tweb\/a1\t/);
  expect(printed).not.toContain("b1");
  const ofOne = await rollcall("history", "pay", "--type", "deregistered", "-s", url);
  expect(ofOne.printed).toMatch(/\tderegistered\tb2\t/);
});

test("--since reads page after page, and stops at the first event that is older", async () => {
  const hour = (count: number): string => new Date(Date.now() - count * 3_600_000).toISOString();
  const event = (revision: number, at: string): object => ({
    revision,
    at,
    type: "expired",
    service: "web",
    id: "a",
  });
  const { url, asked } = await fakeApi((question) =>
    question.includes("cursor=8")
      ? { body: { events: [event(7, hour(3)), event(6, hour(9))], next: "6" } }
      : { body: { events: [event(9, hour(1)), event(8, hour(2))], next: "8" } },
  );
  const { printed } = await rollcall("history", "--since", "5h", "-o", "json", "-s", url);
  const { events } = JSON.parse(printed) as { readonly events: readonly { readonly revision: number }[] };
  expect(events.map(({ revision }) => revision)).toEqual([9, 8, 7]);
  expect(asked).toHaveLength(2);
});

test.each([["yesterday"], ["2026-13-01"]])("--since %s is wrong usage", async (text) => {
  const { status, noted } = await rollcall("history", "--since", text);
  expect(status).toBe(2);
  expect(noted).toContain("It must be a time such as");
});

test("--since takes a time as it is printed, and without a zone it is UTC", async () => {
  vi.stubEnv("TZ", "Asia/Tokyo");
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(new Date(0).getTimezoneOffset()).not.toBe(0);
  const events = ["2026-12-24T22:30:00Z", "2026-12-24T21:30:00Z"].map((at, index) => ({
    revision: 9 - index,
    at,
    type: "expired",
    service: "web",
    id: "a",
  }));
  const { url } = await fakeApi(() => ({ body: { events } }));
  for (const since of [
    "2026-12-24T22:00Z",
    "2026-12-24T22:00",
    "2026-12-24 22:00",
    "2026-12-25T07:00+09:00",
  ]) {
    const { printed } = await rollcall("history", "--since", since, "-o", "json", "-s", url);
    expect(JSON.parse(printed)).toMatchObject({ events: [{ revision: 9 }] });
  }
});

test("history and explain say where an instance ran, and why it left", async () => {
  const { url } = await servedMember();
  await rollcall("register", "web/a1", ...address, "--version", "v2", "-s", url);
  const leave = (reason: string) =>
    fetch(`${url}/v1/services/web/instances/a1`, {
      method: "DELETE",
      headers: { "rollcall-reason": reason },
    });
  expect((await leave("a".repeat(257))).status).toBe(400);
  await leave("disk%20is 100% full");
  expect((await rollcall("history", "web", "-s", url)).printed).toMatch(
    /\tderegistered\ta1\tdisk is 100% full\t.*\t10\.0\.0\.1:80\tv2\n/,
  );
  expect((await rollcall("explain", "web", "-s", url)).printed).toContain(
    "disk is 100% full; it ran at 10.0.0.1:80 with version v2",
  );
});

test("the history names the host and the version of each past leader", async () => {
  const { url } = await servedMember();
  await using registry = new Registry({ servers: url, deregisterOnExit: false, timeoutMs: 60_000 });
  for (const version of ["v1", "v2"]) await registry.lead("job", () => {}, { version });
  const { printed } = await rollcall("history", "job:leader", "--type", "deregistered", "-s", url);
  const host = await ownAddress([url]);
  expect(printed.match(/\S+\tv\d$/gm)).toEqual([`${host}\tv2`, `${host}\tv1`]);
});

test("beside a member of 1.4.0, an instance that gives a reason leaves, and the history stays as it was", async () => {
  const { url, member } = await servedMember();
  member.commandVersion = versionBefore("reasonsToLeave");
  await using registry = new Registry({ servers: url, deregisterOnExit: false, timeoutMs: 60_000 });
  const self = await registry.register({ service: "web", id: "a1", host: "10.0.0.1" });
  expect(await self.close({ reason: "moved" })).toBe(true);
  const { printed } = await rollcall("history", "web", "-s", url);
  expect(printed).toContain("deregistered");
  expect(printed).not.toMatch(/moved|10\.0\.0\.1/);
});
