// A rolling upgrade from 1.0.0, whose members count another key of an instance after a restart than before it.

import { expect, test } from "vitest";
import { run, untilUpgraded } from "../../release/members.ts";
import { releases, unpackRelease } from "../../release/releases.ts";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { needsCommits } from "../../support/needs.ts";

const commit = releases["1.0.0"];
const base64 = (text: string): string => Buffer.from(text).toString("base64");
const keyOf = (prefix: string, service: string): string => base64(`${prefix}/${service}/127.0.0.1:1`);

test("providers with two keys withdraw one during and after the upgrade, and no member differs", async (context) => {
  needsCommits(context, commit);
  const { program } = await unpackRelease(commit);
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const [n1, n2, n3] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
  const [port] = await freePorts(1);
  const flagsOf = (member: MemberProcess) => (member === n1 ? { "etcd-listen": `127.0.0.1:${port}` } : {});
  const restart = async (member: MemberProcess, release?: string): Promise<void> => {
    await member.kill("SIGTERM");
    run(member, release, flagsOf(member));
    await cluster.ready();
  };
  const etcd = async (path: string, body: object): Promise<unknown> => {
    const response = await fetch(`http://127.0.0.1:${port}/v3/${path}`, {
      method: "POST",
      body: JSON.stringify(body),
    });
    expect(response.status).toBe(200);
    return response.json();
  };
  /** The count at each member, once their hashes are equal. Rejects if a member has exited. */
  const instancesOf = async (service: string): Promise<number[]> => {
    await cluster.sameState();
    const path = `/v1/services/${service}/instances`;
    const lists = cluster.members.map((member) =>
      cluster.request<{ instances: unknown[] }>(member, "GET", path),
    );
    return (await Promise.all(lists)).map(({ body }) => body.instances.length);
  };
  for (const member of cluster.members) run(member, program, flagsOf(member));
  await cluster.ready();
  await etcd("lease/grant", { ID: 7, TTL: 600 });
  const value = base64('{"Addr":"127.0.0.1:1","Metadata":null}');
  for (const service of ["during", "after"])
    for (const prefix of ["stable", "canary"])
      await etcd("kv/put", { key: keyOf(prefix, service), value, lease: 7 });
  expect(await instancesOf("during")).toEqual([1, 1, 1]);

  // n1 counts the canary keys, which were written last. n2 loads the keys by name, and then counts the stable keys.
  await restart(n2, program);
  await restart(n3);
  const during = { key: keyOf("canary", "during") };
  await expect
    .poll(() => etcd("kv/range", during))
    .toMatchObject({ kvs: [{ version: "2", value, lease: "7" }] });
  await etcd("kv/deleterange", during);
  expect(await instancesOf("during")).toEqual([0, 0, 0]);

  await restart(n2);
  await restart(n1);
  await untilUpgraded(cluster);
  await etcd("kv/deleterange", { key: keyOf("canary", "after") });
  expect(await instancesOf("after")).toEqual([1, 1, 1]);
  await restart(n3);
  await etcd("kv/deleterange", { key: keyOf("stable", "after") });
  expect(await instancesOf("after")).toEqual([0, 0, 0]);
});
