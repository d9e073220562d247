// The rolling restart of src/manual/restart.md, with TLS and tokens, under a fleet of programs. None of them may notice it.

import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { rollcall } from "../../../../test/support/machine/command.ts";
import { NeverError, waitFor } from "../../../../test/support/time/wait-for.ts";
import { startWithGateways, type BenchCluster } from "../cluster.ts";
import { inSeconds, print } from "../report.ts";
import { cpuMsOf, endedChildrenCpuMs } from "../rounds.ts";
import { reportLimit, reportWrong } from "../verdict.ts";
import { etcd } from "./etcd-program.ts";
import { Fleet, perService } from "./fleet.ts";
import { nacos } from "./nacos-program.ts";
import { native } from "./node-program.ts";
import type { Kind } from "./program.ts";
import { zookeeper } from "./zookeeper-program.ts";

const kinds: Readonly<Record<string, Kind>> = { native, etcd, zookeeper, nacos };

const restMs = 5_000;
const setUpMsMax = 300_000;
const currentWithinMs = 30_000;
/** Beyond this event-loop lag, the programs no longer keep the timing of real ones. */
const lagMsMax = 1_000;

export async function restart(options: Readonly<Record<string, string | undefined>>): Promise<void> {
  const count = Number(options["clients"] ?? 2_000);
  const followed = Number(options["count"] ?? 5);
  if (!(followed >= 1 && count >= followed * perService))
    throw new Error(`--count must be at least 1, and --clients at least ${perService} times as much.`);
  const seconds = options["seconds"] === undefined ? undefined : Number(options["seconds"]);
  if (Number.isNaN(seconds))
    throw new Error(`--seconds must be a number, such as 30, and not ${options["seconds"]}.`);
  for (const name of options["requests"]?.split(",") ?? Object.keys(kinds)) {
    const kind = kinds[name];
    if (kind === undefined) throw new Error(`${name} is not one of ${Object.keys(kinds).join(", ")}`);
    console.log(`${count} ${kind.description}, each with an instance and ${followed} lists`);
    const afterMs = seconds === undefined ? kind.leaseMs + 5_000 : seconds * 1_000;
    await measure(kind, count, followed, afterMs);
  }
}

/** `afterMs`: how long the programs run after the restart, so that a lease without renewals can expire. */
async function measure(kind: Kind, count: number, followed: number, afterMs: number): Promise<void> {
  const { cluster, ports } = await startWithGateways(kind.gateways, 3, { isSecured: true });
  const fleet = new Fleet(kind, ports, cluster.credentials().token, Math.ceil(count / perService));
  const membersCpuMs = (): number => cpuMsOf(cluster.members.map(({ pid }) => pid));
  try {
    const setUpMs = performance.now();
    if (!(await becomesCurrent(fleet, fleet.add(count, followed), setUpMsMax)))
      throw new Error(`the programs did not get their first lists within ${inSeconds(setUpMsMax)}`);
    print("set up", `in ${inSeconds(performance.now() - setUpMs)}`);
    await sleep(restMs);
    if (hasNoticed(fleet)) {
      printTroubles(fleet);
      throw new Error(
        "programs were in trouble before the restart. Use fewer --clients, or an idle machine.",
      );
    }

    const lag = monitorEventLoopDelay();
    lag.enable();
    const before = { atMs: performance.now(), members: membersCpuMs(), own: cpuMsOf([process.pid]) };
    const endedCpuMs = await restartMembers(cluster);
    print("restart", inSeconds(performance.now() - before.atMs));
    await sleep(afterMs);
    lag.disable();
    const members = inSeconds(endedCpuMs + membersCpuMs() - before.members);
    const own = inSeconds(cpuMsOf([process.pid]) - before.own);
    print(
      "processor time",
      `${members} of all members, ${own} of the clients, in ${inSeconds(performance.now() - before.atMs)}`,
    );
    print("longest lag of the clients", inSeconds(lag.max / 1e6));

    // Only a list that is still followed gets the new provider of its service.
    const isCurrent = await becomesCurrent(fleet, fleet.add(fleet.services, 0), currentWithinMs);
    printTroubles(fleet);
    print("lists that are not current", `${fleet.wrongLists()} of ${count * followed}`);
    if (lag.max / 1e6 > lagMsMax) reportLimit("the clients' process was short of processor time");
    if (hasNoticed(fleet) || !isCurrent) reportWrong("programs noticed the restart");
    else console.log("  passed: no program noticed the restart");
  } finally {
    await fleet.close();
    await cluster.end();
  }
}

/** Returns the processor time of the processes that it has stopped, milliseconds. */
async function restartMembers(cluster: BenchCluster): Promise<number> {
  const { token, caFile } = cluster.credentials();
  const servers = cluster.members.map(({ clientUrl }) => clientUrl).join();
  const environment = { ROLLCALL_SERVER: servers, ROLLCALL_TOKEN: token, ROLLCALL_CA_FILE: caFile };
  const wait = async (...args: readonly string[]): Promise<void> => {
    const { status, stdout, stderr } = await rollcall(["wait", ...args], environment);
    if (status !== 0) throw new NeverError(`rollcall wait ${args.join(" ")} failed: ${stdout}${stderr}`);
  };
  const timed = async (step: Promise<unknown>): Promise<string> => {
    const begunMs = performance.now();
    await step;
    return inSeconds(performance.now() - begunMs);
  };
  let cpuMs = 0;
  for (const member of cluster.members) {
    const canStop = await timed(wait("can-stop", member.id));
    const childrenMs = endedChildrenCpuMs();
    const stop = await timed(member.kill("SIGTERM"));
    cpuMs += endedChildrenCpuMs() - childrenMs;
    const { code, signal } = await member.ended();
    if (code !== 0) reportWrong(`${member.id} stopped with ${code ?? signal}`);
    member.start();
    const ready = await timed(wait("ready", "--server", member.clientUrl));
    print(member.id, `can-stop ${canStop}, stop ${stop}, start until ready ${ready}`);
  }
  return cpuMs;
}

/** Whether programs that are being added have started, and all lists are current, within the time. */
async function becomesCurrent(fleet: Fleet, adding: Promise<void>, withinMs: number): Promise<boolean> {
  const endMs = performance.now() + withinMs;
  if (!(await Promise.race([adding.then(() => true), sleep(withinMs, false, { ref: false })]))) return false;
  const options = { what: "all lists are current", withinMs: endMs - performance.now(), everyMs: 200 };
  return waitFor(() => fleet.wrongLists() === 0, options).catch(() => false);
}

function hasNoticed({ troubles, left }: Fleet): boolean {
  return left.hosts.size > 0 || Object.values(troubles).some((reasons) => reasons.length > 0);
}

function printTroubles({ troubles, left }: Fleet): void {
  for (const [what, reasons] of Object.entries(troubles))
    print(
      what,
      reasons.length === 0 ? 0 : `${reasons.length}: ${[...new Set(reasons)].slice(0, 3).join("; ")}`,
    );
  print(
    "living instances that left",
    left.hosts.size === 0 ? 0 : `${left.hosts.size}, from ${left.lists.size} lists`,
  );
}
