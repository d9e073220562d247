// Rollcall beside the real etcd, ZooKeeper and Consul. The load is written in Go, as their clients are, and uses both
// cores.

import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import manifest from "../../../package.json" with { type: "json" };
import { freePortRun } from "../../../test/support/free-ports.ts";

type Options = Readonly<Record<string, string | undefined>>;

const project = join(import.meta.dirname, "../../..");
const sources = join(import.meta.dirname, "same-client");

/** The same client library on the real server and on Rollcall's port for it. */
export function sameClient({ protocol = "etcd", etcd = "etcd", ...options }: Options): Promise<boolean> {
  const { rounds = "3", seconds = "5", requests } = options;
  const peer = protocol === "zookeeper" || protocol === "consul" ? protocol : "etcd";
  const work = [protocol, `-rounds=${rounds}`, `-seconds=${seconds}`, ...(requests?.split(",") ?? [])];
  return withLoad((load, base) => {
    console.log(`Beside ${peer} ${versionOf(peer, etcd)}`);
    return succeeds(join(sources, "run"), [load, base, ...work], { ETCD: etcd, PACKAGE_BIN: build() });
  });
}

/** One system after the other, so that each has the machine to itself. */
export function footprint({ etcd = "etcd", ...options }: Options): Promise<boolean> {
  const { rounds = "5", seconds = "10", count = "10000", requests } = options;
  const systems = requests?.split(",") ?? ["rollcall", "etcd", "zookeeper", "consul"];
  const titles = systems.map((system) => `${system} ${versionOf(system, etcd)}`);
  const environment = { ETCD: etcd, PACKAGE_BIN: build() };
  const work = [`-kills=${rounds}`, `-rest=${seconds}s`, `-instances=${count}`, `-member=${sources}/member`];
  return withLoad((load, base, folder) =>
    systems.every((system, i) => {
      console.log(`\n${titles[i]}, three members`);
      return succeeds(
        load,
        ["footprint", ...work, `-base=${base}`, `-folder=${folder}`, system],
        environment,
      );
    }),
  );
}

/** Returns the command of the built package. */
function build(): string {
  execFileSync("npm", ["run", "build"], { cwd: project, stdio: "pipe" });
  return join(project, manifest.bin.rollcall);
}

/** `run` gets the compiled load, a port after which 18 are free, and a temporary folder. */
async function withLoad(run: (load: string, base: string, folder: string) => boolean): Promise<boolean> {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-bench-"));
  try {
    const load = join(folder, "load");
    execFileSync("go", ["build", "-o", load, "."], { cwd: sources, stdio: "inherit" });
    const base = await freePortRun(Array.from({ length: 19 }, (_, i) => i));
    return run(load, String(base), folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function succeeds(program: string, args: readonly string[], environment: Options): boolean {
  // An installed package has no compile cache, unless it sets one up itself.
  const env = { ...process.env, NODE_COMPILE_CACHE: undefined, ...environment };
  return spawnSync(program, args, { stdio: "inherit", env }).status === 0;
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
