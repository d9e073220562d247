// What each request and each command costs a member: at a usual size, at ten times that size, and many at once. The cases
// come from the tables of routes and commands, so a new one is measured, or the benchmark fails.

import { setTimeout as sleep } from "node:timers/promises";
import { reportLimit } from "../verdict.ts";
import { agentCases } from "./agent-cases.ts";
import { kinds, type Case, type Ports } from "./case.ts";
import { commandCases } from "./command-cases.ts";
import { grpcCases } from "./grpc-cases.ts";
import { httpCases, send } from "./http-cases.ts";
import { withMember, type LargeMember, type Turns } from "./large-member.ts";
import { linkCases } from "./link-cases.ts";
import { isMeasured } from "./not-measured.ts";
import { service, shapes } from "./shapes.ts";
import { socketCases } from "./socket-cases.ts";

type Options = Readonly<Record<string, string | undefined>>;

/** A tenth of the shortest election timeout. */
const turnMsMax = 100;

/** Below this processor time, the noise of a measurement is larger than its growth. */
const noticeableMs = 10;

/** A cost may grow this many times faster than its response. Hash tables and the heap get slower with their size. */
const growthMax = 3;

interface Cost extends Turns {
  readonly bytes: number;
}

interface Row extends Pick<Case, "name" | "kind"> {
  readonly usual: Cost;
  readonly large: Cost;
  /** For each request. Null for a case that runs alone. */
  readonly atOnce: Cost | null;
  /** Null for a write, and if the team's token may not read this. */
  readonly ofTeam: Cost | null;
}

export async function wide(options: Options): Promise<void> {
  const { count = "25000", clients = "64", rounds = "3", requests = "", shape: wanted = "mixed" } = options;
  const shape = shapes.find(({ name }) => name.startsWith(wanted));
  if (shape === undefined)
    throw new Error(`${wanted} is not one of ${shapes.map(({ name }) => name).join(", ")}`);
  const chosen = async (member: LargeMember, ports: Ports): Promise<readonly Case[]> =>
    [
      ...(await httpCases(ports)),
      ...grpcCases(ports),
      ...socketCases(ports),
      ...commandCases(ports, member.folder),
      ...(await agentCases(member)),
      ...linkCases(member),
    ]
      .filter(({ name }) => new RegExp(requests).test(name) && isMeasured(name))
      .toSorted((left, right) => rankOf(left) - rankOf(right));
  const refused = new Map<string, string>();
  const alone = (one: Case, member: LargeMember): Promise<Cost | null> =>
    cheapest(one, member, ["read", "write"].includes(one.kind) ? Number(rounds) : 1).catch((error: Error) => {
      refused.set(one.name, error.message.replaceAll(/\s+/g, " ").slice(0, 200));
      return null;
    });

  const usualCosts: (Cost | null)[] = [];
  await withMember(shape, Math.ceil(Number(count) / 10), async (member) => {
    for (const one of await chosen(member, member.ports)) usualCosts.push(await alone(one, member));
  });
  const rows: Row[] = [];
  console.log(heading(count, clients));
  await withMember(shape, Number(count), async (member) => {
    const forTeam = await chosen(member, member.teamPorts);
    for (const [i, one] of (await chosen(member, member.ports)).entries()) {
      const [usual = null, large] = [usualCosts[i], await alone(one, member)];
      if (usual === null || large === null) continue;
      const isShared = one.kind !== "removal" && one.isAlone !== true;
      const atOnce = isShared ? await together(one, member, Number(clients)) : null;
      const asTeam = { ...one, run: forTeam[i]!.run };
      const ofTeam = one.kind === "read" ? await cheapest(asTeam, member, 2).catch(() => null) : null;
      rows.push({ name: one.name, kind: one.kind, usual, large, atOnce, ofTeam });
      console.log(lineOf(rows.at(-1)!));
    }
  });
  conclude(rows);
  if (refused.size === 0) return;
  const lines = [...refused].map(([name, why]) => `\n  ${name}: ${why}`).join("");
  throw new Error(
    `These were refused. Give each a variant that works, or a reason in not-measured.ts:${lines}`,
  );
}

/** Eureka's delta comes first, because it lists the instances only for three minutes. */
function rankOf({ name, kind }: Case): number {
  return name.includes("/delta") ? -1 : kinds.indexOf(kind);
}

/** The first rounds also compile the code, and any round may collect the garbage of earlier requests. */
async function cheapest(one: Case, member: LargeMember, rounds: number): Promise<Cost> {
  const costs: Cost[] = [];
  while (costs.length < rounds) costs.push(await measure(one, member));
  return costs.reduce((least, cost) => (cost.totalMs < least.totalMs ? cost : least));
}

/** Some may be refused, such as all but one removal of the same thing. */
async function together(one: Case, member: LargeMember, clients: number): Promise<Cost> {
  const run = async (): Promise<number> => {
    await Promise.allSettled(Array.from({ length: clients }, () => one.run()));
    return 0;
  };
  const cost = await measure({ ...one, run }, member);
  return { ...cost, totalMs: cost.totalMs / clients };
}

let changes = 0;

async function measure(one: Case, member: LargeMember): Promise<Cost> {
  const cost = await costOf(one, member).catch(async (error: unknown) => {
    // The first failure says more.
    await one.finish?.().catch(() => {});
    throw error;
  });
  await one.finish?.();
  return cost;
}

async function costOf({ prepare, run }: Case, { ports, turnsSince }: LargeMember): Promise<Cost> {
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
  for (let revision = await revisionAt(ports); revision - seen > 500; revision = await revisionAt(ports)) {
    seen = revision;
    await sleep(500);
  }
  return { bytes, ...(await turnsSince()) };
}

async function revisionAt({ http }: Ports): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${http}/v1/services/${service}/settings`);
  await response.arrayBuffer();
  return Number(response.headers.get("Rollcall-Revision"));
}

function columns(cells: readonly string[]): string {
  return cells.map((cell) => cell.padStart(9)).join("");
}

function heading(count: string, clients: string): string {
  return [
    `Processor time of the member's main thread in ms, with a tenth of ${count} instances and with all of them.`,
    `"turn" is the longest turn of the event loop. "each" is one of ${clients} requests at once. "team" has a limited token.`,
    columns(["usual", "large", "turn", "each", "turn", "team", "usual kB", "large kB"]),
  ].join("\n");
}

function lineOf({ name, usual, large, atOnce, ofTeam }: Row): string {
  const times = [
    usual.totalMs,
    large.totalMs,
    large.longestMs,
    atOnce?.totalMs,
    atOnce?.longestMs,
    ofTeam?.totalMs,
  ];
  const sizes = [usual, large].map(({ bytes }) => (bytes / 1_000).toFixed(0));
  return `${columns([...times.map((ms) => ms?.toFixed(1) ?? ""), ...sizes])}   ${name}`;
}

function conclude(rows: readonly Row[]): void {
  const report = (what: string, isOver: (row: Row) => boolean): void => {
    const over = rows.filter(isOver);
    if (over.length > 0) reportLimit(`${over.length} ${what}:\n${over.map(lineOf).join("\n")}`);
  };
  console.log(`${rows.length} requests and commands were measured.`);
  report(`hold the event loop for over ${turnMsMax} ms`, ({ large, atOnce, ofTeam }) =>
    [large, atOnce, ofTeam].some((cost) => cost !== null && cost.longestMs > turnMsMax),
  );
  report("grow faster than their responses", ({ kind, usual, large }) => {
    // The response of a removal does not show how much it has removed.
    if (kind === "removal") return false;
    const allowed = growthMax * Math.max(1, large.bytes / Math.max(1, usual.bytes));
    return large.totalMs > noticeableMs && large.totalMs > allowed * usual.totalMs;
  });
}
