import { expect, onTestFinished, test, vi } from "vitest";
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
