// A rolling upgrade from 1.2.0, whose members take a doubled slash in a Consul key as it is written.

import { expect, test } from "vitest";
import { run } from "../../release/members.ts";
import { releases, unpackRelease } from "../../release/releases.ts";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { needsCommits } from "../../support/needs.ts";

const commit = releases["1.2.0"];

test("a lock with a doubled slash has one holder during and after the upgrade", async (context) => {
  needsCommits(context, commit);
  const { program } = await unpackRelease(commit);
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const ports = await freePorts(3);
  const start = (i: number, release?: string): void =>
    run(cluster.members[i]!, release, { "consul-listen": `127.0.0.1:${ports[i]}` });
  const ask = async (i: number, method: string, path: string): Promise<unknown> =>
    (await fetch(`http://127.0.0.1:${ports[i]}/v1/${path}`, { method })).json();
  const lock = async (i: number, key: string): Promise<unknown> => {
    const { ID } = (await ask(i, "PUT", "session/create")) as { ID: string };
    return ask(i, "PUT", `kv/${key}?acquire=${ID}`);
  };
  // A member learns of another's release when they connect.
  let tries = 0;
  const newKey = async (): Promise<unknown> => {
    const folder = `try${(tries += 1)}`;
    await ask(0, "PUT", `kv/${folder}//key`);
    return ask(0, "GET", `kv/${folder}/?keys`);
  };
  for (const i of [0, 1, 2]) start(i, i === 2 ? program : undefined);
  await cluster.ready();
  await expect.poll(newKey).toEqual([expect.stringMatching(/^try\d+\/\/key$/)]);
  await ask(0, "PUT", "kv/single/lock");
  expect([await lock(0, "single//lock"), await lock(2, "single//lock")]).toEqual([true, false]);
  await ask(0, "PUT", "kv/during//lock");
  expect([await lock(0, "during//lock"), await lock(2, "during//lock")]).toEqual([true, false]);

  await cluster.members[2]!.kill("SIGTERM");
  start(2);
  await cluster.ready();
  expect(await lock(2, "during//lock")).toBe(false);
  await expect.poll(newKey, { timeout: 30_000 }).toEqual([expect.stringMatching(/^try\d+\/key$/)]);
  expect([await lock(0, "after//lock"), await lock(1, "after/lock"), await lock(2, "after//lock")]).toEqual([
    true,
    false,
    false,
  ]);
});
