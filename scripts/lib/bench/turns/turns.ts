// How long each request holds the event loop of a large member. The requests come from the route tables of all
// protocols, so a new route is either measured or listed as not measured.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { grpcPortOffset } from "../../../../src/protocols/nacos/grpc/server.ts";
import { freePortRun, freePorts } from "../../../../test/support/machine/free-ports.ts";
import { bigMember } from "../big-member.ts";
import { endMembers, untilReady } from "../cluster.ts";
import { reportLimit } from "../verdict.ts";
import type { Case, Ports } from "./case.ts";
import { grpcCases } from "./grpc-cases.ts";
import { httpCases, send } from "./http-cases.ts";
import { service, shapes, type Shape } from "./shapes.ts";
import { socketCases } from "./socket-cases.ts";

type Options = Readonly<Record<string, string | undefined>>;

/** A tenth of the shortest election timeout. */
const turnMsMax = 100;

/** The processor time of an idle member in two seconds, with a margin. */
const idleMsMax = 200;

/** The turns of the main thread since the last request. */
interface Turns {
  /** Without the pauses of the garbage collector, which depend on the heap and not on the request. */
  readonly longestMs: number;
  readonly withGcMs: number;
  readonly totalMs: number;
}

interface Row extends Turns {
  readonly name: string;
  readonly shape: string;
  readonly bytes: number;
}

export async function turns({ count = "100000", requests = "", shape: wanted = "" }: Options): Promise<void> {
  const rows: Row[] = [];
  const refused = new Map<string, string>();
  for (const shape of shapes.filter(({ name }) => name.includes(wanted))) {
    await withMember(shape, Number(count), async (ports, turnsSince) => {
      const all = [...(await httpCases(ports)), ...grpcCases(ports), ...socketCases(ports)];
      const chosen = all.filter(({ name }) => new RegExp(requests).test(name));
      for (const one of chosen.toSorted((left, right) => rankOf(left) - rankOf(right))) {
        try {
          rows.push({ name: one.name, shape: shape.name, ...(await measure(one, ports, turnsSince)) });
          // A whole run takes many minutes.
          if (rows.at(-1)!.longestMs > turnMsMax / 2) console.error(lineOf(rows.at(-1)!));
        } catch (error) {
          refused.set(one.name, (error as Error).message);
        }
      }
    });
  }
  rows.sort((left, right) => right.longestMs - left.longestMs);
  const over = rows.filter(({ longestMs }) => longestMs > turnMsMax).length;
  console.log(`${refused.size} requests were not measured:`);
  for (const [why, all] of Map.groupBy(refused, ([, message]) =>
    message.replaceAll(/\s+/g, " ").slice(0, 60),
  ))
    console.log(`  ${why}\n${all.map(([name]) => `      ${name}`).join("\n")}`);
  console.log(`${rows.length} requests were measured with ${count} instances. The worst:`);
  console.log("  longest turn    with GC  all turns   response");
  for (const row of rows.slice(0, Math.max(10, over))) console.log(lineOf(row));
  if (over > 0) reportLimit(`${over} requests hold the event loop for over ${turnMsMax} ms`);
}

/** Eureka's delta comes first, because it lists the instances only for three minutes. */
function rankOf({ name, isRead }: Case): number {
  return name.includes("/delta") ? 0 : isRead ? 1 : 2;
}

function lineOf({ name, shape, longestMs, withGcMs, totalMs, bytes }: Row): string {
  const figures = [
    ...[longestMs, withGcMs, totalMs].map((ms) => `${ms.toFixed(0)} ms`),
    `${(bytes / 1e6).toFixed(1)} MB`,
  ];
  return `  ${figures.map((figure) => figure.padStart(11)).join("")}   ${name} (${shape})`;
}

let changes = 0;

async function measure({ prepare, run }: Case, ports: Ports, turnsSince: () => Promise<Turns>) {
  await prepare?.();
  // In a living fleet something has always changed, so no response comes whole from a cache.
  changes += 1;
  const path = `/v1/services/${service}/instances/changing-`;
  await send(ports.http, "PUT", `${path}${changes}`, {
    body: { host: "127.9.9.7", port: 1, ttlMs: 86_400_000 },
  });
  await send(ports.http, "DELETE", `${path}${changes - 1}`, { status: 404 });
  let seen = await revisionAt(ports);
  await turnsSince();
  const bytes = await run();
  // A command that changes many instances leaves work for later entries.
  for (let revision = await revisionAt(ports); revision - seen > 100; revision = await revisionAt(ports)) {
    seen = revision;
    await sleep(3_000);
  }
  return { bytes, ...(await turnsSince()) };
}

async function revisionAt({ http }: Ports): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${http}/v1/services/${service}/settings`);
  await response.arrayBuffer();
  return Number(response.headers.get("Rollcall-Revision"));
}

async function withMember(
  shape: Shape,
  count: number,
  work: (ports: Ports, turnsSince: () => Promise<Turns>) => Promise<void>,
): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), "rollcall-bench-"));
  const member = await bigMember({ root, instances: count, commands: shape.commands(count) });
  const [own = 0, consul = 0, etcd = 0, zookeeper = 0, xds = 0, dns = 0] = await freePorts(6);
  const ofGateways = { consul, etcd, zookeeper, xds, dns, nacos: await freePortRun([0, grpcPortOffset]) };
  const program = fileURLToPath(new URL("measured-member.ts", import.meta.url));
  member.settings = { ...member.settings, program, environment: { TURNS_PORT: String(own) } };
  const listen = Object.entries(ofGateways).map(
    ([name, port]) => [`${name}-listen`, `127.0.0.1:${port}`] as const,
  );
  // Nothing runs at the addresses of the instances, so checks must not connect to them.
  member.start({ ...Object.fromEntries(listen), "check-networks": "127.0.0.1/32" });
  try {
    await untilReady([member], 200_000);
    const ports = { ...ofGateways, http: Number(new URL(member.clientUrl).port) };
    const turnsSince = async (): Promise<Turns> =>
      (await (await fetch(`http://127.0.0.1:${own}`)).json()) as Turns;
    // After its start a member collects its garbage, and the leader builds the index of Consul's services.
    for (let busyMs = Infinity; busyMs > idleMsMax;) {
      await turnsSince();
      await sleep(2_000);
      busyMs = (await turnsSince()).totalMs;
    }
    await work(ports, turnsSince);
  } finally {
    await endMembers([member]).finally(() => rmSync(root, { recursive: true, force: true }));
  }
}
