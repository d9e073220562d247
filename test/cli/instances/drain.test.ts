// How `drain` waits for consumers that poll.

import { expect, test } from "vitest";
import { defaultConfig } from "../../../src/base/config/options.ts";
import { RollcallError } from "../../../src/base/lib/errors.ts";
import { gatewayRoutes } from "../../../src/member/gateways.ts";
import { rollcall } from "../commands.ts";
import { servedMember } from "../served-member.ts";

/** web/a1, which a Eureka client has fetched. */
async function polled(userAgent = "Java-EurekaClient/v2.0.3") {
  const { url, member } = await servedMember({ gateways: await gatewayRoutes(defaultConfig()) });
  await rollcall("register", "web", "a1", "--host", "10.0.0.1", "--port", "80", "--ttl", "10m", "-s", url);
  const poll = async (path: string): Promise<string> =>
    (await fetch(`${url}/eureka/${path}`, { headers: { "user-agent": userAgent } })).text();
  await poll("apps");
  return { url, member, poll };
}

test("it shows whom it waits for, and ends when that consumer has fetched the changes", async () => {
  const { url, member, poll } = await polled();
  const clients = member.clients.bind(member);
  let asked = 0;
  member.clients = async (query) => {
    asked += 1;
    if (asked === 3) await poll("apps/delta");
    return clients(query);
  };
  const { status, printed, noted } = await rollcall("drain", "web/a1", "-s", url);
  expect(noted).toMatch(/^Waiting up to \d+.* for 1 consumer to poll web again: eureka at 127\.0\.0\.1/m);
  expect([status, printed]).toEqual([0, "web/a1 is draining, and all consumers know (revision 2).\n"]);
});

test.each([[["web/a1"]], [["--host", "10.0.0.1", "--yes"]]])(
  "drain %j fails at its deadline, and names the consumer that has not read",
  async (which) => {
    const { url } = await polled();
    const { status, noted } = await rollcall("drain", ...which, "--wait", "200ms", "-s", url);
    expect(status).toBe(1);
    expect(noted).toContain("1 consumer has not read web again: eureka at 127.0.0.1 (last read");
  },
);

test.each([
  ["is draining already", "drain web/a1 --wait 1ms"],
  ["an override has taken out", "override web/a1 --status down --reason disk"],
])("drain --host also waits for the consumers of an instance that %s", async (_what, line) => {
  const { url, poll } = await polled();
  await rollcall(...line.split(" "), "-s", url);
  await rollcall(..."register jobs j1 --host 10.0.0.1 --port 81 --ttl 10m".split(" "), "-s", url);
  const drain = () => rollcall("drain", "--host", "10.0.0.1", "--yes", "--wait", "1ms", "-s", url);
  expect(await drain()).toMatchObject({
    status: 1,
    noted: expect.stringContaining("has not read web again"),
  });
  await poll("apps");
  expect(await drain()).toMatchObject({ status: 0, noted: expect.stringContaining("All consumers know.") });
});

test("it does not wait for a single curl, and does not say that all know", async () => {
  const { url } = await polled("curl/8.5.0");
  const { status, printed, noted } = await rollcall("drain", "web/a1", "-s", url);
  expect([status, printed]).toEqual([0, "web/a1 is draining (revision 2).\n"]);
  expect(noted).toContain("1 consumer has not read web again, and does not seem to poll: eureka at");
});

test("drain --host fails if it cannot look at the consumers of an instance that is out already", async () => {
  const { url, member } = await polled();
  await rollcall(..."override web/a1 --status down --reason disk".split(" "), "-s", url);
  member.clients = () => Promise.reject(new RollcallError("forbidden", "No look at the clients."));
  const ended = await rollcall("drain", "--host", "10.0.0.1", "--yes", "-s", url);
  expect(ended).toMatchObject({
    status: 1,
    noted: expect.stringContaining("It is not known whether consumers"),
  });
});

test("a drain that does not say when it ends first says that a restart does not end it", async () => {
  const { url } = await polled();
  const noted = async (...flags: string[]) =>
    (await rollcall("drain", "web/a1", "--wait", "1ms", ...flags, "-s", url)).noted;
  expect(await noted()).toMatch(/^A restart does not end a drain/);
  expect(await noted("--until", "restart")).not.toContain("A restart does not end");
});
