// Callers that know nothing of Rollcall get the calls of the Node client through `rollcall run --call`.

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { certificatesFor } from "../../support/machine/certificates.ts";
import { freePortRun } from "../../support/machine/free-ports.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { needs } from "../../support/needs.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { build, tokenFlags } from "../clients.ts";

const tokens = { provider: { write: ["services:orders"] }, consumer: { read: ["services:orders"] } };
const page = readFileSync(new URL("../../../src/manual/proxy.md", import.meta.url), "utf8");

/** Three members with TLS and tokens. */
async function startMembers() {
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const { file } = certificatesFor(...cluster.members.map(({ id }) => id));
  const flags = tokenFlags(cluster, tokens);
  for (const member of cluster.members)
    member.start({
      ...flags,
      "tls-cert-file": file(`${member.id}.crt`),
      "tls-key-file": file(`${member.id}.key`),
    });
  const servers = cluster.members.map(({ clientUrl }) => clientUrl.replace("http:", "https:")).join(",");
  const start = (token: string, line: string): ShellProcess =>
    new ShellProcess(
      `./scripts/rollcall --server ${servers} --ca-file ${file("ca.crt")} --token ${token} ${line}`,
    );
  const operate = async (line: string): Promise<void> => {
    const command = start("admin", line);
    expect(await command.ended(), command.output).toBe(0);
  };
  await operate("wait ready");
  return { cluster, start, operate };
}

/** With the lines of the manual. */
function nginxIn(folder: string, port: number, proxyPort: number): string {
  const location = /```nginx\n(.*?)```/s.exec(page)![1]!.replace("9001", String(proxyPort));
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((one) => `${one}_temp_path ${one};`);
  const http = `access_log off; ${paths.join(" ")} server { listen 127.0.0.1:${port}; ${location} }`;
  writeFileSync(
    join(folder, "nginx.conf"),
    `daemon off; master_process off; pid nginx.pid; events {} http { ${http} }`,
  );
  return `nginx -p ${folder} -c nginx.conf -e stderr`;
}

test("Python, Go, grpc-go and nginx follow a split, and lose at most one call to a dead or frozen provider", async (context) => {
  needs(context, "nginx");
  const [python, go] = [build(context, "proxy/python"), build(context, "proxy/go")];
  const { cluster, start, operate } = await startMembers();
  const provide = async (name: string, version: string) => {
    const port = await freePortRun([0]);
    const listing = `--service orders --id ${name} --host 127.0.0.1 --port ${port} --version ${version}`;
    const run = start("provider", `run ${listing} -- ${go} provide ${name} ${port}`);
    await run.printed("Registered");
    return { run, pid: Number(/pid (\d+)/.exec(run.output)![1]) };
  };

  const first = await provide("first", "v1");
  const [nginxPort, proxyPort] = [await freePortRun([0]), await freePortRun([0])];
  start("consumer", `run --call orders=${proxyPort} -- ${nginxIn(cluster.folder, nginxPort, proxyPort)}`);
  const callers = {
    urllib: start("consumer", `run --call orders -- ${python} urllib`),
    requests: start("consumer", `run --call orders -- ${python} requests`),
    "net/http": start("consumer", `run --call orders -- ${go} http`),
    "grpc-go": start("consumer", `run --call orders -- ${go} grpc`),
    nginx: new ShellProcess(`env ORDERS_URL=http://127.0.0.1:${nginxPort}/orders/ ${go} http`),
  };
  const all = Object.entries(callers);
  const allHear = (name: string) => Promise.all(all.map(([, one]) => one.printed(`answer from ${name}\n`)));
  await allHear("first");

  /** Counts each caller's lines with this text, from the beginning of `step` until 300 calls after its end. */
  const count = async (title: string, text: string, step: () => unknown): Promise<number[]> => {
    const ends = () => all.map(([, { output }]) => output.length);
    const callsSince = (starts: readonly number[]) =>
      all.map(([, { output }], i) => output.slice(starts[i]).match(/^(?:answer from|failed:) .*/gm) ?? []);
    const begun = ends();
    await step();
    const ended = ends();
    await waitFor(() => callsSince(ended).every(({ length }) => length >= 300), { what: "300 calls" });
    const calls = callsSince(begun);
    const counts = calls.map((lines) => lines.filter((line) => line.includes(text)).length);
    console.log(
      `${title}:`,
      all.map(([name], i) => `${name} ${counts[i]} of ${calls[i]!.length}`).join(", "),
    );
    return counts;
  };
  const failures = async (title: string, step: () => unknown): Promise<number> =>
    Math.max(...(await count(title, "failed:", step)));

  await operate("split orders v2=0 --create");
  const atZero = await count("canary at 0 %", "canary", () => provide("canary", "v2"));
  expect(Math.max(...atZero)).toBe(0);
  await operate("split orders v2=10");
  const atTen = await count("canary at 10 %", "canary", () => {});
  expect(Math.min(...atTen)).toBeGreaterThan(10);
  expect(Math.max(...atTen)).toBeLessThan(60);
  await operate("split orders v2=0");

  /** Each fault hits a provider that every caller uses. */
  const joinedBy = async (name: string) => {
    const provider = await provide(name, "v1");
    await allHear(name);
    return provider;
  };
  const second = await joinedBy("second");
  const stop = (): Promise<unknown> => {
    first.run.signal("SIGTERM");
    return first.run.ended();
  };
  expect(await failures("a provider stops", stop)).toBe(0);

  const third = await joinedBy("third");
  // Without `run`, nothing deregisters it.
  const kill = (): void => {
    second.run.signal("SIGKILL");
    process.kill(second.pid, "SIGKILL");
  };
  expect(await failures("a provider is killed", kill)).toBeLessThanOrEqual(1);

  await joinedBy("fourth");
  onTestFinished(() => void process.kill(third.pid, "SIGKILL"));
  expect(await failures("a provider freezes", () => process.kill(third.pid, "SIGSTOP"))).toBeLessThanOrEqual(
    1,
  );
  // A caller that has avoided it as slow would lose its one call in the next step.
  process.kill(third.pid, "SIGCONT");

  const outage = () => Promise.all(cluster.members.map((member) => member.kill()));
  expect(await failures("all members are down", outage)).toBe(0);
});
