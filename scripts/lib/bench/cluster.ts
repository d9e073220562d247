// Three members for one measurement, in a temporary folder and with default options.

import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { setDefaultCACertificates } from "node:tls";
import { makeCertificates } from "../../../src/cli/access/certificates.ts";
import { grpcPortOffset } from "../../../src/protocols/nacos/grpc/server.ts";
import { freePortRun, freePorts } from "../../../test/support/machine/free-ports.ts";
import { MemberProcess } from "../../../test/support/clusters/member-process.ts";
import { waitFor } from "../../../test/support/time/wait-for.ts";
import type { Gateway, Ports } from "./protocols/clients.ts";

export class BenchCluster {
  readonly members: readonly MemberProcess[];
  readonly #folder: string;

  private constructor(members: readonly MemberProcess[], folder: string) {
    this.members = members;
    this.#folder = folder;
  }

  /**
   * `core`: the core that all members share. Null for any core. `flags`: more options of all members. `flagsOf`:
   * more options of one member, by its index. `program`: the command of a built package, in place of the sources.
   * `isSecured`: with TLS on all ports, and tokens. This process then trusts only the CA of this cluster.
   */
  static async start({
    core = null,
    members: count = 3,
    flags = {},
    flagsOf = () => ({}),
    program,
    isSecured = false,
  }: {
    readonly core?: number | null;
    readonly members?: number;
    readonly flags?: Readonly<Record<string, string>>;
    readonly flagsOf?: (index: number) => Readonly<Record<string, string>>;
    readonly program?: string;
    readonly isSecured?: boolean;
  } = {}): Promise<BenchCluster> {
    const folder = mkdtempSync(join(tmpdir(), "rollcall-bench-"));
    const ports = await freePorts(2 * count);
    const numbers = Array.from({ length: count }, (_, i) => i);
    const scheme = isSecured ? "https" : "http";
    const securityFlags = isSecured
      ? secure(
          folder,
          numbers.map((i) => `n${i + 1}`),
        )
      : [];
    const list = numbers.map((i) => `n${i + 1}=${scheme}://127.0.0.1:${ports[i + count]}`).join(",");
    const members = numbers.map(
      (i) =>
        new MemberProcess({
          id: `n${i + 1}`,
          dataFolder: join(folder, `n${i + 1}`),
          clientUrl: `${scheme}://127.0.0.1:${ports[i]}`,
          peerPort: ports[i + count] ?? 0,
          flags: { members: list, ...securityFlags[i], ...flags, ...flagsOf(i) },
          ...(program !== undefined && { program }),
        }),
    );
    const cluster = new BenchCluster(members, folder);
    for (const member of members) {
      member.start();
      if (core !== null) pin(member.pid, core);
    }
    try {
      await cluster.ready();
    } catch (error) {
      await cluster.end();
      throw error;
    }
    return cluster;
  }

  /** What the clients of a secured cluster need. The token has all rights. */
  credentials(): { readonly token: string; readonly caFile: string } {
    const token = readFileSync(join(this.#folder, "client.token"), "utf8").trim();
    return { token, caFile: join(this.#folder, "ca.crt") };
  }

  ready(): Promise<void> {
    return untilReady(this.members);
  }

  end(): Promise<void> {
    return endMembers(this.members).finally(() => rmSync(this.#folder, { recursive: true, force: true }));
  }
}

/** Makes certificates and a token, as `rollcall certificates` does. Returns the options of each member. */
function secure(folder: string, ids: readonly string[]): Record<string, string>[] {
  const file = (name: string): string => join(folder, name);
  makeCertificates(
    folder,
    ids.map((id) => ({ id, hosts: [] })),
  );
  setDefaultCACertificates([readFileSync(file("ca.crt"), "utf8")]);
  return ids.map((id) => ({
    "auth-tokens-file": file("tokens.json"),
    "tls-cert-file": file(`${id}.crt`),
    "tls-key-file": file(`${id}.key`),
    "peer-tls-cert-file": file(`${id}.crt`),
    "peer-tls-key-file": file(`${id}.key`),
    "peer-tls-ca-file": file("ca.crt"),
  }));
}

/** Rejects if one of them has crashed. That replaces the error of a request which the crash has broken. */
export async function endMembers(
  members: readonly MemberProcess[],
  signal: "SIGKILL" | "SIGTERM" = "SIGKILL",
): Promise<void> {
  // The connections of a process break a moment before its exit is reported.
  await sleep(500);
  await Promise.all(members.filter(({ isRunning }) => isRunning).map((member) => member.kill(signal)));
  for (const member of members) member.mustNotHaveCrashed();
}

/** Every member opens the ports of these gateways. `ports` has an entry for each member. */
export async function startWithGateways(
  gateways: readonly Gateway[],
  members = 3,
  { isSecured = false } = {},
): Promise<{ readonly cluster: BenchCluster; readonly ports: readonly Ports[] }> {
  const own: (readonly [Gateway, number])[][] = [];
  while (own.length < members) {
    const first = await freePortRun([...gateways.keys(), gateways.indexOf("nacos") + grpcPortOffset]);
    own.push(gateways.map((name, i) => [name, first + i]));
  }
  const flagsOf = (i: number): Record<string, string> =>
    Object.fromEntries(own[i]!.map(([name, port]) => [`${name}-listen`, `127.0.0.1:${port}`]));
  const cluster = await BenchCluster.start({ members, flagsOf, isSecured });
  const ports = cluster.members.map(
    ({ clientUrl }, i) =>
      ({ ...Object.fromEntries(own[i]!), http: Number(new URL(clientUrl).port) }) as Ports,
  );
  return { cluster, ports };
}

export async function untilReady(members: readonly MemberProcess[], withinMs = 30_000): Promise<void> {
  const isReady = async (member: MemberProcess): Promise<boolean> => {
    member.mustNotHaveCrashed();
    return (await fetch(`${member.clientUrl}/readyz`)).ok;
  };
  await waitFor(async () => (await Promise.all(members.map(isReady))).every(Boolean), {
    what: "all members are ready",
    withinMs,
  });
}

/** Binds a process with all its threads to one core. */
export function pin(pid: number, core: number): void {
  execFileSync("taskset", ["-acp", String(core), String(pid)], { stdio: "ignore" });
}

/** The resident memory of a process. */
export function residentBytes(pid: number): number {
  const kilobytes = /VmRSS:\s+(\d+) kB/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
  return Number(kilobytes ?? 0) * 1024;
}

export function toMiB(bytes: number): number {
  return Math.round(bytes / 1024 / 1024);
}

/** The sum of a metric over its labels. */
export async function metric(member: MemberProcess, name: string): Promise<number> {
  const text = await (await fetch(`${member.clientUrl}/metrics`)).text();
  const lines = text.split("\n").filter((line) => line.startsWith(`${name}{`) || line.startsWith(`${name} `));
  return lines.reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(" ") + 1)), 0);
}

export async function sumOf(members: readonly MemberProcess[], name: string): Promise<number> {
  const values = await Promise.all(members.map((member) => metric(member, name)));
  return values.reduce((sum, value) => sum + value, 0);
}
