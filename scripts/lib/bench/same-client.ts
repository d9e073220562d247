// Rollcall beside the real etcd, ZooKeeper and Consul, or beside an earlier release. The load is written in Go, as their
// clients are, and uses both cores.

import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import manifest from "../../../package.json" with { type: "json" };
import { grpcPortOffset } from "../../../src/protocols/nacos/grpc/server.ts";
import { releaseNames, releases } from "../../../test/release/releases.ts";
import { freePortRun } from "../../../test/support/machine/free-ports.ts";
import { exitStatus } from "./verdict.ts";

type Options = Readonly<Record<string, string | undefined>>;

const project = join(import.meta.dirname, "../../..");
const sources = join(import.meta.dirname, "same-client");

/** The same client library on the real server and on Rollcall's port for it. */
export function sameClient({ protocol = "etcd", etcd = "etcd", ...options }: Options): Promise<void> {
  const { rounds = "3", seconds = "5", requests } = options;
  const peer = protocol === "zookeeper" || protocol === "consul" ? protocol : "etcd";
  const work = [protocol, `-rounds=${rounds}`, `-seconds=${seconds}`, ...(requests?.split(",") ?? [])];
  return withLoad((load, base) => {
    console.log(`Beside ${peer} ${versionOf(peer, etcd)}`);
    runLoad(join(sources, "run"), [load, base, ...work], { ETCD: etcd, PACKAGE_BIN: build() });
  });
}

export function failover(options: Options): Promise<void> {
  return onEachSystem(["failover"], options);
}

export function footprint(options: Options): Promise<void> {
  const { seconds = "10", minutes = "3", count = "10000" } = options;
  const times = [`-rest=${seconds}s`, `-long-rest=${minutes}m`];
  return onEachSystem(["footprint", ...times, `-instances=${count}`], options);
}

/** Runs a command of the load on one system after the other, so that each has the machine to itself. */
function onEachSystem(command: readonly string[], options: Options): Promise<void> {
  const { etcd = "etcd", rounds = "5", commit, requests } = options;
  const systems = requests?.split(",") ?? ["rollcall", "etcd", "zookeeper", "consul"];
  const titles = systems.map(
    (system) => `${system} ${(system === "rollcall" ? commit : undefined) ?? versionOf(system, etcd)}`,
  );
  const environment = { ETCD: etcd, PACKAGE_BIN: systems.includes("rollcall") ? programOf(commit) : "" };
  const work = [...command, `-rounds=${rounds}`, `-member=${sources}/member`];
  return withLoad((load, base, folder) => {
    for (const [i, system] of systems.entries()) {
      console.log(`\n${titles[i]}, three members`);
      runLoad(load, [...work, `-base=${base}`, `-folder=${folder}`, system], environment);
    }
  });
}

/** The real server of each protocol, where three of its members run on a small machine. */
const peers: Readonly<Record<string, readonly string[]>> = {
  native: [],
  etcd: ["etcd"],
  zookeeper: ["zookeeper"],
  consul: ["consul"],
  nacos: [],
  eureka: [],
};

/** Consul's servers are also the agents of all instances here. With 10,000 a run did not end within five minutes. */
const consulInstancesMax = 2_000;

/** One cluster after the other, so that each has the machine to itself. */
export function fleet({ etcd = "etcd", ...options }: Options): Promise<void> {
  const { seconds = "30", count = "10000", watchers = "1000", requests } = options;
  const runs = (requests?.split(",") ?? Object.keys(peers)).flatMap((protocol) => {
    if (!Object.hasOwn(peers, protocol))
      throw new Error(`${protocol} is not one of ${Object.keys(peers).join(", ")}.`);
    const isAlone = protocol === "consul" && Number(count) > consulInstancesMax;
    if (isAlone) console.log(`The real Consul runs only with --count ${consulInstancesMax} or less.`);
    return ["rollcall", ...(isAlone ? [] : peers[protocol]!)].map((server) => ({ server, protocol }));
  });
  for (const server of new Set(runs.map((run) => run.server)))
    console.log(`${server} ${versionOf(server, etcd)}`);
  const environment = { ETCD: etcd, PACKAGE_BIN: build() };
  const work = [
    `-length=${seconds}s`,
    `-instances=${count}`,
    `-watchers=${watchers}`,
    `-member=${sources}/member`,
  ];
  return withLoad((load, base, folder) => {
    console.log(`
${count} instances, ${watchers} watchers, five changes a second. CPU, memory and syncs are for one of three members.
CPU a renewal is the whole CPU of all three. Syncs include those of other programs on the disk.

protocol   server     renewals/s       CPU   CPU a renewal    memory  syncs/s   delay of a change: median, p99`);
    const args = ["fleet", ...work, `-base=${base}`, `-folder=${folder}`];
    for (const { server, protocol } of runs) runLoad(load, [...args, server, protocol], environment);
  });
}

/** The working copy beside the last release, or beside another commit. */
export function release({ rounds = "7", seconds = "1", requests, commit }: Options): Promise<void> {
  const last = releaseNames.at(-1)!;
  const builds = [buildCommit(commit ?? releases[last]), build()];
  const work = [`-rounds=${rounds}`, `-seconds=${seconds}`, `-member=${sources}/member`];
  return withLoad((load, base, folder) => {
    console.log(
      `The working copy divided by ${commit ?? last}: the median of ${rounds} pairs of rounds, and its quartiles`,
    );
    const rows = requests?.split(",") ?? [];
    runLoad(load, ["release", ...work, `-base=${base}`, `-folder=${folder}`, ...builds, ...rows], {});
  });
}

/** The command of the package that is built from this commit, or else from the working copy. */
export function programOf(commit: string | undefined): string {
  return commit === undefined ? build() : buildCommit(commit);
}

/** Returns the command of the built package. */
function build(folder = project): string {
  execFileSync("npm", ["run", "build"], { cwd: folder, stdio: "pipe" });
  return join(folder, manifest.bin.rollcall);
}

/** As `build`. The result is kept for the next run. */
function buildCommit(name: string): string {
  const git = (...args: string[]): Buffer => execFileSync("git", args, { cwd: project, maxBuffer: Infinity });
  const commit = git("rev-parse", "--verify", "--end-of-options", `${name}^{commit}`).toString().trim();
  // Not below node_modules, where Node runs no TypeScript.
  const kept = join(homedir(), ".cache/rollcall-bench", commit);
  if (!existsSync(kept)) {
    console.log(`Building ${name} in ${kept} ...`);
    const cwd = `${kept}.partial`;
    mkdirSync(cwd, { recursive: true });
    execFileSync("tar", ["x"], { cwd, input: git("archive", commit) });
    execFileSync("npm", ["ci", "--ignore-scripts", "--no-audit", "--prefer-offline"], { cwd, stdio: "pipe" });
    build(cwd);
    renameSync(cwd, kept);
  }
  return join(kept, manifest.bin.rollcall);
}

/** `run` gets the compiled load, a port after which 30 are free, and a temporary folder. */
async function withLoad(run: (load: string, base: string, folder: string) => void): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-bench-"));
  try {
    const load = join(folder, "load");
    execFileSync("go", ["build", "-o", load, "."], { cwd: sources, stdio: "inherit" });
    const ofNacos = [7, 8, 9].map((offset) => offset + grpcPortOffset);
    const base = await freePortRun([...Array.from({ length: 31 }, (_, i) => i), ...ofNacos]);
    run(load, String(base), folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** The load has the same exit statuses as this program, and prints its own reasons. */
function runLoad(program: string, args: readonly string[], environment: Options): void {
  // An installed package has no compile cache, unless it sets one up itself.
  const env = { ...process.env, NODE_COMPILE_CACHE: undefined, ...environment };
  const { status } = spawnSync(program, args, { stdio: "inherit", env });
  if (status === exitStatus.wrong) process.exitCode = status;
  else if (status !== 0) throw new Error("the load could not finish its measurement. Its reason is above.");
}

function versionOf(system: string, etcd: string): string {
  if (system === "rollcall") return `${manifest.version} on Node ${process.versions.node}`;
  const commands: Readonly<Record<string, readonly [string, ...string[]]>> = {
    etcd: [etcd, "--version"],
    zookeeper: [
      "java",
      "-cp",
      "/usr/share/java/zookeeper.jar",
      "org.apache.zookeeper.version.VersionInfoMain",
    ],
    consul: ["consul", "version"],
  };
  if (commands[system] === undefined)
    throw new Error(`${system} is not rollcall, etcd, zookeeper or consul.`);
  const [program, ...args] = commands[system];
  const printed = execFileSync(program, args, { encoding: "utf8" });
  return /\d+\.\d+\.\d+/.exec(printed)?.[0] ?? printed.trim();
}
