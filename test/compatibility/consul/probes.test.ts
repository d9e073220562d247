/** Consul and Rollcall probe the same odd servers, and must give each the same status. */

import { expect, test } from "vitest";
import { certificatesFor } from "../../support/machine/certificates.ts";
import { needsSecondLoopback } from "../../support/needs.ts";
import { oddTargets, targetsOnSecondLoopback } from "../../support/targets/odd-targets.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { startServers } from "../clients.ts";
import { startConsul } from "../links/servers.ts";

/** The status of each check after its first probe, by its name. */
async function statusesAt(address: string, checks: readonly object[]): Promise<Record<string, string>> {
  const headers = { "X-Consul-Token": "admin" };
  for (const [i, Check] of checks.entries()) {
    const request = { method: "PUT", headers, body: JSON.stringify({ Name: "web", ID: `w${i}`, Check }) };
    const response = await fetch(`http://${address}/v1/agent/service/register`, request);
    expect(response.status, await response.text()).toBe(200);
  }
  let found: { Name: string; Status: string; Output: string }[] = [];
  const areProbed = async (): Promise<boolean> => {
    found = Object.values(
      (await (await fetch(`http://${address}/v1/agent/checks`, { headers })).json()) as object,
    );
    return found.length === checks.length && found.every(({ Output }) => Output !== "");
  };
  await waitFor(areProbed, { what: `${address} has probed every target`, everyMs: 200, withinMs: 60_000 });
  return Object.fromEntries(found.map(({ Name, Status }) => [Name, Status]));
}

test("odd targets get the status that Consul gives them", async (context) => {
  await needsSecondLoopback(context);
  const consul = await startConsul(context);
  const { addresses } = await startServers("consul-listen");
  const certificate = certificatesFor("target").of("target");
  const targets = Object.entries({ ...oddTargets, ...targetsOnSecondLoopback });
  const checks = await Promise.all(
    targets.map(async ([Name, [, start]]) => ({ Name, Interval: "2s", ...(await start(certificate)) })),
  );
  const theirs = await statusesAt(consul.at, checks);
  expect(theirs).toEqual(Object.fromEntries(targets.map(([name, [status]]) => [name, status])));
  expect(await statusesAt(addresses[0]!, checks)).toEqual(theirs);
});
