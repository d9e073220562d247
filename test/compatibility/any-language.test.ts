// Runs the programs of the page "From any language" as they stand there, with the page's commands.

import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, type TestContext } from "vitest";
import type { Json } from "../../src/api/types.ts";
import type { TestCluster } from "../support/clusters/cluster.ts";
import type { MemberProcess } from "../support/clusters/member-process.ts";
import { needs } from "../support/needs.ts";
import { ShellProcess } from "../support/machine/shell-process.ts";
import { waitFor } from "../support/time/wait-for.ts";
import { startServers } from "./clients.ts";

const page = readFileSync(new URL("../../src/manual/any-language.md", import.meta.url), "utf8");

/** Both names must be escaped in a path. */
const own = "shop/web +1%?";
const followed = "shop/pay +2%#";
const instancesOf = (service: string): string => `/v1/services/${encodeURIComponent(service)}/instances`;

/** The TTL of the programs. */
const ttlMs = 10_000;

/** Saves and builds the program. Returns the page's command that starts it, without its arguments. */
function save(context: TestContext, language: string): { folder: string; command: string } {
  const section = page.slice(page.indexOf(`\n## ${language}\n`));
  const [, file = "", commands = "", source = ""] =
    /Save it as `(.+?)`, and run `(.+?) web 127\.0\.0\.1 8080 web`.*?^```\w+\n(.*?)^```$/ms.exec(section) ??
    [];
  needs(context, commands.split(" ")[0]!);
  const folder = mkdtempSync(join(tmpdir(), "rollcall-language-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, file), source);
  const steps = commands.split(" && ");
  for (const step of steps.slice(0, -1))
    execFileSync("bash", ["-c", step], { cwd: folder, stdio: "inherit" });
  return { folder, command: steps.at(-1)! };
}

/** Three members with tokens, and the program, which has registered. It talks to the first member. */
async function start(context: TestContext, language: string) {
  const { folder, command } = save(context, language);
  const tokens = { program: { write: [`services:${own}`], read: [`services:${followed}`] } };
  const { cluster, addresses } = await startServers(null, { tokens });
  const [first, second, third] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
  // A hold would keep a program listed that has not found another member.
  expect((await cluster.request(first, "POST", "/v1/holds/off")).status).toBe(200);
  // Each form that the command line takes.
  const servers = `${first.clientUrl},${addresses[1]}, ${third.clientUrl}/`;
  const program = new ShellProcess(
    `env -C ${folder} ROLLCALL_SERVER='${servers}' ROLLCALL_TOKEN=program ${command} '${own}' 127.0.0.1 8080 '${followed}'`,
  );
  const instance = await registered(cluster, third);
  return { cluster, first, second, third, program, instance };
}

/** The instances of the program's own service. */
async function listed(cluster: TestCluster, member: MemberProcess) {
  const path = `${instancesOf(own)}?consistency=linearizable`;
  const { status, body } = await cluster.request<Json<"discovered">>(member, "GET", path);
  expect(status).toBe(200);
  return [...body.instances];
}

const registered = (cluster: TestCluster, member: MemberProcess) =>
  waitFor(async () => (await listed(cluster, member))[0], { what: "the program is registered" });

/** Registers an instance of the followed service, also during an election. */
async function provide(cluster: TestCluster, member: MemberProcess, port: number, leaseMs = 600_000) {
  const body = { host: "127.0.0.1", port, ttlMs: leaseMs };
  await waitFor(
    async () => (await cluster.request(member, "PUT", `${instancesOf(followed)}/${port}`, body)).status < 300,
    { what: `the instance at port ${port} is registered` },
  );
}

const listOf = (...ports: readonly number[]): string =>
  `${followed}: [${ports.map((port) => `127.0.0.1:${port}`).join(", ")}]`;

describe.for(["Python", "Go", "Java"])("the program in %s", (language) => {
  test("finds itself in a cluster without tokens, as the page says", async (context) => {
    const { folder, command } = save(context, language);
    const { addresses } = await startServers(null, { withoutTokens: "a first cluster has none" });
    const program = new ShellProcess(
      `env -C ${folder} -u ROLLCALL_TOKEN ROLLCALL_SERVER=${addresses.join(",")} ${command} web 127.0.0.1 8080 web`,
    );
    const shown = "web: [127.0.0.1:8080]";
    expect(page).toContain(shown);
    await program.printed(shown);
  });

  test.for(["dead", "frozen"])(
    "stays registered, follows a service and deregisters at SIGTERM while its member is %s",
    async (fault, context) => {
      const { cluster, first, third, program, instance } = await start(context, language);
      expect(instance).toMatchObject({ host: "127.0.0.1", port: 8080, ttlMs });
      await provide(cluster, third, 1);
      await program.printed(listOf(1));

      if (fault === "dead") await first.kill();
      else first.pause();
      // The clients of a failed member get twice their TTL. This lease ends later.
      await provide(cluster, third, 2, 2.5 * ttlMs);
      await program.printed(listOf(1, 2));
      await program.printed(listOf(1), program.output.length);
      // It has the same incarnation, so it has never left.
      expect(await listed(cluster, third)).toEqual([instance]);

      program.signal("SIGTERM");
      await program.ended();
      expect(await listed(cluster, third)).toEqual([]);
    },
  );

  test("registers again after its lease has expired, and deregisters at Ctrl-C", async (context) => {
    const { cluster, third, program, instance } = await start(context, language);
    program.signal("SIGSTOP");
    await waitFor(async () => (await listed(cluster, third)).length === 0, { what: "the lease expires" });
    program.signal("SIGCONT");
    expect((await registered(cluster, third)).incarnation).toBeGreaterThan(instance.incarnation);

    program.signal("SIGINT");
    await program.ended();
    expect(await listed(cluster, third)).toEqual([]);
  });

  test("keeps its list while members are cut off, dead or behind, and goes on when they return", async (context) => {
    const { cluster, first, second, third, program } = await start(context, language);
    const prints = (text: string): Promise<void> => program.printed(text, program.output.length);
    await provide(cluster, second, 1);
    await program.printed(listOf(1));
    await second.kill("SIGTERM");
    await provide(cluster, first, 2);
    await program.printed(listOf(1, 2));

    await third.kill();
    await prints("too_stale");

    await first.kill();
    const [diedAt, before] = [performance.now(), program.output.length];
    const failures = (): number => program.output.slice(before).split("keeping 2 addresses").length - 1;
    await waitFor(() => failures() >= 4, { what: "four rounds of requests fail" });
    expect(performance.now() - diedAt, "it pauses between rounds").toBeGreaterThan(2_000);

    second.start();
    await prints("revision_not_reached");
    const older = await cluster.request(second, "GET", instancesOf(followed));
    expect(older.body).toMatchObject({ instances: [{ port: 1 }] });

    first.start();
    await provide(cluster, second, 3);
    await program.printed(listOf(1, 2, 3));
    const lists = program.output.split("\n").filter((line) => line.startsWith(followed));
    expect(lists).toEqual([listOf(1), listOf(1, 2), listOf(1, 2, 3)]);
    await registered(cluster, second);
  });
});
