// Checks, tokens, quotas and links through a rolling upgrade.

import { beforeEach, expect, test } from "vitest";
import { linksNamespace } from "../../../src/base/lib/link-marks.ts";
import { tokenFlags } from "../../compatibility/clients.ts";
import { linkGrants, startRollcall } from "../../links/move.ts";
import { protocols } from "../../links/protocols.ts";
import { run, untilUpgraded } from "../../release/members.ts";
import { previousRelease, releases, unpackRelease } from "../../release/releases.ts";
import { CheckTargets } from "../../support/targets/check-targets.ts";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { compileCache, type MemberProcess } from "../../support/clusters/member-process.ts";
import { needsCommits } from "../../support/needs.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";

let program: string;
beforeEach(async (context) => {
  needsCommits(context, releases[previousRelease]);
  ({ program } = await unpackRelease(releases[previousRelease]));
}, 300_000);

const instance = { host: "127.0.0.1", port: 1, ttlMs: 3_600_000 };

test("checks, tokens, quotas, audit entries and a link of the previous release still work after a rolling upgrade", async () => {
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const tokens = cluster.useTokens();
  for (const member of cluster.members) run(member, program, tokens);
  const [targets, west] = await Promise.all([CheckTargets.start(1), startRollcall(), cluster.ready()]);
  const [n1] = cluster.members as [MemberProcess];
  const write = async (method: string, path: string, body?: object): Promise<Record<string, unknown>> => {
    const response = await cluster.request(n1, method, path, body);
    expect(response.status, JSON.stringify(response.body)).toBeLessThan(300);
    return response.body;
  };
  const statusOfChecked = async (): Promise<unknown> =>
    (await write("GET", "/v1/services/checked/instances/a"))["instance"];
  const registerAsShop = async (id: string, secret: unknown): Promise<number> => {
    const headers = { authorization: `Bearer ${String(secret)}` };
    return (await cluster.request(n1, "PUT", `/v1/services/shop/instances/${id}`, instance, headers)).status;
  };

  const checks = [{ kind: "http", intervalMs: 1_000, timeoutMs: 10_000, headers: { "x-key": "k" } }];
  await write("PUT", "/v1/services/checked/instances/a", {
    ...instance,
    port: targets.ports[0],
    checks,
    heartbeats: false,
  });
  const { token: first } = await write("POST", "/v1/tokens", {
    name: "shop",
    grants: { write: ["services:shop"] },
  });
  const { token: second } = await write("POST", "/v1/tokens/shop/rotate");
  await write("PUT", "/v1/quotas/token/shop", { instances: 2 });
  expect(await registerAsShop("a", first)).toBe(201);
  await west.cluster.request(west.cluster.members[0]!, "PUT", "/v1/services/remote/instances/a", instance);
  const servers = cluster.members.map(({ clientUrl }) => clientUrl).join(",");
  const link = new ShellProcess(
    `env ROLLCALL_TOKEN=${cluster.token} ${process.execPath} ${program} link run west rollcall://${west.at} --server ${servers}`,
  );
  const copies = async (): Promise<unknown> =>
    (await write("GET", "/v1/namespaces/default@west/services/remote/instances"))["instances"];
  await expect.poll(copies).toHaveLength(1);
  await expect.poll(statusOfChecked).toMatchObject({ status: "up" });

  const readAll = async (member: MemberProcess): Promise<object> => {
    const read = async (path: string): Promise<Record<string, unknown>> =>
      (await cluster.request(member, "GET", path)).body;
    const { instance: record } = await read(
      `/v1/namespaces/${linksNamespace}/services/west/instances/settings`,
    );
    return {
      checked: await read("/v1/services/checked/history"),
      tokens: await read("/v1/tokens"),
      quotas: await read("/v1/quotas"),
      audit: await read("/v1/audit"),
      link: (record as { readonly metadata: object }).metadata,
    };
  };
  // A link adds the hosts of the other registry to its record a moment after it begins to copy.
  await expect.poll(() => readAll(n1)).not.toMatchObject({ link: { hosts: "" } });
  const stored = await readAll(n1);
  expect(stored).toMatchObject({
    audit: { entries: { length: 3 } },
    quotas: { quotas: [{ used: { instances: 1 } }] },
  });

  for (const member of cluster.members) {
    await member.kill("SIGTERM");
    run(member);
    await cluster.ready();
    await cluster.sameState();
    expect(await readAll(member), `what ${member.id} has`).toMatchObject(stored);
  }
  await untilUpgraded(cluster);
  await cluster.sameState();
  expect(await readAll(n1)).toMatchObject(stored);

  expect([await registerAsShop("b", first), await registerAsShop("b", second)]).toEqual([201, 200]);
  expect(await registerAsShop("c", second), "the quota").toBe(507);
  targets.respond = () => 503;
  await expect.poll(statusOfChecked).toMatchObject({ status: "down" });
  await west.cluster.request(west.cluster.members[0]!, "PUT", "/v1/services/remote/instances/b", instance);
  await expect.poll(copies, { message: link.command }).toHaveLength(2);
});

test.for([
  { kind: "etcd", prefix: "web.rpc/" },
  { kind: "zookeeper", prefix: "/dubbo" },
] as const)(
  "links of the previous release and of today take over each other's copies from $kind, before and after the member's upgrade",
  async ({ kind, prefix }) => {
    const programs = { previous: program, today: "src/cli/main.ts" };
    const protocol = protocols[kind];
    const keys = protocol.keys!;
    const cluster = await TestCluster.prepare({ size: 1, flags: steadyLeader });
    const member = cluster.member("n1");
    const gateway = `127.0.0.1:${(await freePorts(1))[0]}`;
    const tokens = tokenFlags(cluster, { link: linkGrants(...protocol.resources, "keys:rollcall-links/") });
    run(member, program, { ...tokens, [`${kind}-listen`]: gateway });
    const [{ at: there }] = await Promise.all([startRollcall(kind), cluster.ready()]);
    const here = `admin@${gateway}`;
    const contents = async (at: string): Promise<object> => ({
      providers: await protocol.consume(at),
      ...Object.fromEntries(
        await Promise.all(
          ["kept", "changed", "deleted", "differs", "own"].map(async (key) => [
            key,
            await keys.read(at, key),
          ]),
        ),
      ),
    });
    await protocol.provide(there, 1);
    await protocol.provide(here, 2);
    for (const key of ["kept", "differs"]) await keys.write(there, key, "there");
    for (const key of ["own", "differs"]) await keys.write(here, key, "here");

    const takeTurn = async (release: keyof typeof programs, turn: string): Promise<void> => {
      const mustHave = async (providers: readonly number[], deleted: string | null): Promise<void> => {
        const shared = { providers, kept: "there", changed: turn, deleted };
        await expect
          .poll(() => Promise.all([there, here].map(contents)), { message: turn })
          .toEqual([
            { ...shared, differs: "there", own: null },
            { ...shared, differs: "here", own: "here" },
          ]);
      };
      // Only the records of the previous process allow this one to replace the copy of `changed`.
      for (const key of ["changed", "deleted"]) await keys.write(there, key, turn);
      const deregister = await protocol.provide(there, 3);
      const link = new ShellProcess(
        `env NODE_COMPILE_CACHE=${compileCache} ${process.execPath} ${programs[release]} link run old ${kind}://${there} --gateway ${kind}://${gateway} --prefix ${prefix} --keys ${keys.prefix} --server ${member.clientUrl} --token link`,
      );
      await mustHave([1, 2, 3], turn);
      await deregister();
      await keys.write(there, "deleted", null);
      await mustHave([1, 2], null);
      link.signal("SIGTERM");
      expect(await link.ended(), turn).toBe(0);
    };
    await takeTurn("previous", "all of the previous release");
    await takeTurn("today", "the link is upgraded");
    await member.kill("SIGTERM");
    run(member);
    await cluster.ready();
    await takeTurn("previous", "the member is upgraded, and the link is rolled back");
    await takeTurn("today", "all of today");
  },
);
