// A real member whose state differs from the majority's, from its exit to its replacement.

import { symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { rollcall } from "../../cli/commands.ts";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { waitFor } from "../../support/time/wait-for.ts";

const instances = "/v1/services/web/instances";

/** The member stores another id than the log has. */
const plantedBug = `import { Machine } from "${new URL("../../../src/state/machine/machine.ts", import.meta.url).href}";
  const { apply } = Machine.prototype;
  Machine.prototype.apply = function (batch, time) {
    for (const { command } of batch.envelopes) if (command.id === "right") command.id = "wrong";
    return apply.call(this, batch, time);
  };`;

async function withBugAtOneMember() {
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const [odd, other] = [cluster.member("n1"), cluster.member("n2")];
  const { settings } = odd;
  const bug = join(cluster.folder, "bug.mjs");
  writeFileSync(bug, plantedBug);
  odd.settings = { ...settings, environment: { NODE_OPTIONS: `--import ${bug}` } };
  for (const member of cluster.members) member.start();
  await cluster.ready();
  const statuses = (): Promise<number[]> =>
    Promise.all(
      [instances, "/text/web", "/eureka/apps", "/v1/cluster/backup", "/livez"].map(
        async (path) => (await cluster.request(odd, "GET", path)).status,
      ),
    );

  const diverge = async (): Promise<void> => {
    await cluster.request(other, "PUT", `${instances}/right`, { host: "10.0.0.1", port: 80, ttlMs: 600_000 });
    await waitFor(() => odd.log.includes("differs from the majority's"), { what: "n1 notices" });
  };
  return { cluster, odd, settings, statuses, diverge };
}

test("a member that has found its state wrong serves nothing, however it is restarted, until the command that it names has replaced it", async () => {
  const { cluster, odd, settings, statuses, diverge } = await withBugAtOneMember();
  await diverge();
  expect(await odd.ended()).toMatchObject({ code: 1 });
  const [command = ""] = /members replace n1 --server [\w:/.,]+/.exec(odd.log) ?? [];

  // The founder of a cluster that has grown lists only itself, and a restored member lists nobody.
  const { members = "", ...flags } = settings.flags;
  const kept = join(settings.dataFolder, "wrong-state.1");
  for (const list of [{ members }, { members: members.split(",")[0]! }, {}]) {
    if (odd.isRunning) await odd.kill();
    odd.settings = { ...settings, flags: { ...flags, ...list } };
    odd.start();
    const readiness = async () => (await cluster.request<string>(odd, "GET", "/readyz")).body;
    await waitFor(async () => (await readiness()).includes("members replace n1"), { what: "n1 waits" });
    expect(await readiness()).toContain(kept);
    expect(await statuses()).toEqual([503, 503, 503, 503, 200]);
  }

  expect(await rollcall(...command.split(" "))).toMatchObject({ status: 0 });
  await odd.kill();
  odd.start();
  await cluster.ready();
  await cluster.sameState();
  expect((await cluster.request(odd, "GET", instances)).body).toMatchObject({ instances: [{ id: "right" }] });
  expect((await rollcall("inspect", kept)).printed).toContain("damage: its state differed");
});

test("a member that cannot mark its folder refuses every request and stays up, so that no supervisor restarts it", async () => {
  const { cluster, odd, settings, statuses, diverge } = await withBugAtOneMember();
  symlinkSync(join(cluster.folder, "missing/file"), join(settings.dataFolder, "wrong-state.json"));
  await diverge();
  expect(await statuses()).toEqual([503, 503, 503, 503, 200]);
  await waitFor(() => odd.log.includes("fatal error"), { what: "n1 would exit" });
  expect(await statuses()).toEqual([503, 503, 503, 503, 200]);
  expect(odd.log).toContain("could not mark the data folder");
});
