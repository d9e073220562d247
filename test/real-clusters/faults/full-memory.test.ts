// A real member with a small heap, and a program that never stops registering.

import { expect, test } from "vitest";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { rollcall } from "../../support/machine/command.ts";
import { waitFor } from "../../support/time/wait-for.ts";

test("a runaway program is refused before the smallest voter runs out of memory, and doctor names it", async () => {
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const [n1, n3] = [cluster.member("n1"), cluster.member("n3")];
  n3.settings = { ...n3.settings, environment: { NODE_OPTIONS: "--max-old-space-size=256" } };
  for (const member of cluster.members) member.start();
  await cluster.ready();
  const instance = { host: "10.0.0.1", port: 80, ttlMs: 3_600_000 };
  const ask = async (method: string, path: string, body?: unknown): Promise<number> =>
    (await cluster.request(n1, method, `/v1/services/${path}`, body)).status;
  expect(await ask("PUT", "pay/instances/a", instance)).toBe(201);

  let sent = 0;
  const flood = async (): Promise<number> => {
    sent += 1;
    // Small on the wire, and about 50 KB in the heap.
    const metadata = Object.fromEntries(Array.from({ length: 500 }, (_, i) => [`k${i}`, `${sent}.${i}`]));
    return ask("PUT", `runaway/instances/i${sent}`, { ...instance, metadata });
  };
  // 6,000 of them would be more than the heap of n3.
  while ((await Promise.all([flood(), flood(), flood(), flood()])).every((status) => status !== 507))
    expect(sent).toBeLessThan(6_000);

  expect(await ask("POST", "pay/instances/a/renew", {})).toBe(200);
  const doctor = await rollcall(["doctor", "--server", n1.clientUrl]);
  expect(doctor.stdout).toMatch(
    /n3 has filled .* of its heap .* The largest users: \d+ instances of runaway/,
  );
  expect(cluster.running).toHaveLength(3);

  expect((await rollcall(["deregister", "runaway", "--all", "--yes", "--server", n1.clientUrl])).status).toBe(
    0,
  );
  await waitFor(async () => (await ask("PUT", "pay/instances/b", instance)) === 201, {
    what: "there is room again",
  });
}, 240_000);
