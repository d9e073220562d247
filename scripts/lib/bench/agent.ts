// What an agent costs its machine: ours from the built package and Consul's, at the same time and with the same folder.

import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import manifest from "../../../package.json" with { type: "json" };
import { freePorts } from "../../../test/support/machine/free-ports.ts";
import { waitFor } from "../../../test/support/time/wait-for.ts";
import { startWithGateways } from "./cluster.ts";
import { reportLimit } from "./verdict.ts";

const project = join(import.meta.dirname, "../../..");

export async function agent({
  count = "20",
  seconds = "120",
}: Readonly<Record<string, string | undefined>>): Promise<void> {
  const consul = execFileSync("sh", ["-c", "command -v consul"], { encoding: "utf8" }).trim();
  execFileSync("npm", ["run", "build"], { cwd: project, stdio: "pipe" });
  const folder = mkdtempSync(join(tmpdir(), "rollcall-bench-"));
  const [target, rpc, serverGossip, gossip, theirHttp, theirDns, ourHttp, ourDns] = await freePorts(8);
  const provider = createServer((_, response) => response.end("ok")).listen(target, "127.0.0.1");
  const check = { http: `http://127.0.0.1:${target}/`, interval: "10s" };
  const services = Array.from({ length: Number(count) }, (_, i) => ({
    name: `s${i}`,
    port: 1_000 + i,
    check,
  }));
  writeFileSync(join(folder, "services.json"), JSON.stringify({ services }));

  const children: ChildProcess[] = [];
  // Each runs its own copy of the program, as on a machine of its own. Otherwise it would share memory with the servers.
  const run = (name: string, program: string, ...args: string[]): number => {
    copyFileSync(program, join(folder, name));
    const all = [...args, `--node=${name}`, `--data-dir=${name}-data`, "--advertise=127.0.0.1"];
    children.push(
      spawn(join(folder, name), all, { cwd: folder, env: {}, stdio: ["ignore", "ignore", "inherit"] }),
    );
    return children.at(-1)!.pid!;
  };
  const runConsul = (name: string, flags: string): number =>
    run(name, consul, "agent", "-bind=127.0.0.1", "-hcl=disable_update_check=true", ...flags.split(" "));
  const { cluster, ports } = await startWithGateways(["consul"]);
  try {
    runConsul(
      "server",
      `-server -bootstrap -server-port=${rpc} -serf-lan-port=${serverGossip} -serf-wan-port=-1 -http-port=-1 -dns-port=-1`,
    );
    const servers = ports.map((one) => `127.0.0.1:${one.consul}`).join();
    const ourFlags = `agent --config-dir=. --server=${servers} --http-port=${ourHttp} --dns-port=${ourDns}`;
    const pids = [
      runConsul(
        "consul",
        `-config-dir=. -retry-join=127.0.0.1:${serverGossip} -retry-interval=1s -serf-lan-port=${gossip} -http-port=${theirHttp} -dns-port=${theirDns}`,
      ),
      run("rollcall", process.execPath, join(project, manifest.bin.rollcall), ...ourFlags.split(" ")),
    ];
    const allPass = () =>
      Promise.all([theirHttp, ourHttp].map((port) => untilPassing(port!, services.length)));
    await allPass();
    await sleep(Number(seconds) * 1_000);
    const [theirs, ours] = await Promise.all(pids.map((pid) => measure(pid, Number(seconds))));
    await allPass();
    console.table({ Consul: theirs, Rollcall: ours });
    const ratio = ours!.pssMiB / theirs!.pssMiB;
    console.log(`${ratio.toFixed(2)} times Consul's memory`);
    if (ratio > 2) reportLimit("the agent needs over twice Consul's memory");
    if (ours!.percentOfCore > 1) reportLimit("the agent needs over 1 % of a core");
  } finally {
    await Promise.all(children.filter((child) => child.kill("SIGKILL")).map((child) => once(child, "exit")));
    provider.close();
    rmSync(folder, { recursive: true, force: true });
    await cluster.end();
  }
}

async function untilPassing(port: number, count: number): Promise<void> {
  const isPassing = async (): Promise<boolean> => {
    const response = await fetch(`http://127.0.0.1:${port}/v1/health/state/passing`);
    const checks = (await response.json()) as readonly { readonly ServiceID: string }[];
    return checks.filter(({ ServiceID }) => ServiceID !== "").length === count;
  };
  await waitFor(isPassing, { what: `all checks pass at port ${port}`, everyMs: 1_000 });
}

async function measure(pid: number, seconds: number) {
  // User and system time, in hundredths of a second.
  const ticks = (): number => {
    const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
    return Number(fields[11]) + Number(fields[12]);
  };
  const before = ticks();
  await sleep(seconds * 1_000);
  const memory = readFileSync(`/proc/${pid}/smaps_rollup`, "utf8");
  const mib = (name: string): number =>
    Math.round(Number(new RegExp(`${name}: +(\\d+)`).exec(memory)![1]) / 1024);
  return {
    pssMiB: mib("Pss"),
    anonymousMiB: mib("Anonymous"),
    percentOfCore: Number(((ticks() - before) / seconds).toFixed(2)),
  };
}
