// Links and their commands. The measured member is the home of a link, or its other registry. A second member, which is
// not measured, is at the other end.

import { startWithGateways } from "../cluster.ts";
import { entryBytes, type Case, type Ports } from "./case.ts";
import { send } from "./http-cases.ts";
import type { LargeMember } from "./large-member.ts";
import { runHere } from "./run-here.ts";
import { StartedCommand } from "./started-command.ts";

type Registry = Pick<Ports, "http" | "consul" | "etcd" | "zookeeper" | "nacos">;

interface Ends {
  readonly home: Registry;
  readonly other: Registry;
  readonly folder: string;
  /** Starts the link `old`, and resolves with the number of its copies when it has nothing left to write. */
  readonly link: (options: string) => Promise<number>;
}

interface Step {
  /** Begins with the command. */
  readonly name: string;
  readonly prepare?: (ends: Ends) => Promise<unknown>;
  /** Resolves with the number of instances and keys that it has handled. */
  readonly run: (ends: Ends) => Promise<number>;
}

/** Each step goes on from the result of the one before. The last one leaves no copies in the measured member. */
interface Story {
  readonly measured: "home" | "other";
  readonly steps: readonly Step[];
}

const movedPrefix = "moved/";
/** Consul's limit. */
const transactionOperations = 64;

const url = (kind: keyof Registry, at: Registry): string => `${kind}://127.0.0.1:${at[kind]}`;

const withKeys = (kind: keyof Registry, { home, other }: Ends, prefix: string): string =>
  `${url(kind, other)} --gateway ${url(kind, home)} --keys ${prefix}`;

/** Rejects unless the output matches. Returns the first group as a number, or else 1. */
async function command({ home, folder }: Ends, line: string, expected: RegExp): Promise<number> {
  const { status, output } = await runHere(`links ${line}`, url("http", home), folder);
  const found = expected.exec(output);
  // `status` exits with 1 while providers are left at the other registry.
  if (found === null || status > Number(line.startsWith("status")))
    throw new Error(`status ${status}: ${output.slice(-150)}`);
  return Number(found[1]?.replaceAll(",", "") ?? 1);
}

/** A refusal is a step too, so most steps must be copies. */
async function dryRun(ends: Ends, options: string): Promise<number> {
  const line = `links run old ${options} --dry-run --output json`;
  const { status, output } = await runHere(line, url("http", ends.home), ends.folder);
  if (status !== 0) throw new Error(`status ${status}: ${output}`);
  const { steps } = JSON.parse(output) as { readonly steps: readonly { readonly action: string }[] };
  const copies = steps.filter(({ action }) => action === "create").length;
  if (copies <= steps.length / 2) throw new Error(`only ${copies} of ${steps.length} steps are copies`);
  return copies;
}

const removed = /was removed, with ([1-9]\d*) cop/;
const startMove = (ends: Ends): Promise<number> => ends.link(withKeys("consul", ends, movedPrefix));
const deleteMoved = ({ home }: Ends) => send(home.consul, "DELETE", `/v1/kv/${movedPrefix}?recurse`);

function move(): Story {
  let copies = 0;
  /** Each run of the link adds a flow. */
  const copy = async (ends: Ends, options: string): Promise<number> => {
    const before = copies;
    copies = await ends.link(options);
    if (copies <= before) throw new Error("nothing was copied");
    return copies - before;
  };
  const steps: Step[] = [
    { name: "run --dry-run", run: (ends) => dryRun(ends, withKeys("consul", ends, movedPrefix)) },
    { name: "run, instances in", run: (ends) => copy(ends, `${url("consul", ends.other)} --direction in`) },
    { name: "run, instances out", run: (ends) => copy(ends, url("consul", ends.other)) },
    { name: "run, keys in", run: (ends) => copy(ends, withKeys("consul", ends, movedPrefix)) },
    { name: "status", prepare: startMove, run: (ends) => command(ends, "status old", /instances in/) },
    { name: "acknowledge", prepare: startMove, run: (ends) => command(ends, "acknowledge old", /old has/) },
    {
      name: "reverse",
      prepare: startMove,
      run: (ends) => command(ends, "reverse old", /now copied from this cluster/).then(() => copies),
    },
    {
      name: "settle",
      prepare: deleteMoved,
      run: async (ends) => {
        const line = `settle old ${movedPrefix} --prefix --keep there`;
        return command(ends, line, /keys in\s+create/).then(() => copies);
      },
    },
    { name: "remove", prepare: deleteMoved, run: (ends) => command(ends, "remove old", removed) },
    { name: "allow", run: (ends) => command(ends, "allow old", /can run again/) },
  ];
  return { measured: "home", steps };
}

/** The member is only read, and a dry run reads as a first copy does. It cannot stand for Kubernetes. */
function dryRuns(): Story {
  const options: Readonly<Record<string, (ends: Ends) => string>> = {
    consul: (ends) => withKeys("consul", ends, "all/"),
    eureka: ({ other }) => `eureka://127.0.0.1:${other.http}`,
    nacos: (ends) => withKeys("nacos", ends, "all/"),
    etcd: (ends) => withKeys("etcd", ends, "all/"),
    zookeeper: (ends) => withKeys("zookeeper", ends, "/all"),
  };
  const steps = Object.entries(options).map(([kind, of]): Step => ({
    name: `run --dry-run, ${kind}`,
    run: (ends) => dryRun(ends, `${of(ends)} --direction in`),
  }));
  return { measured: "other", steps };
}

function region(): Story {
  const run = ({ link, other }: Ends) => link(`rollcall://127.0.0.1:${other.http}`);
  return { measured: "other", steps: [{ name: "run, region", run }] };
}

function leftBehind(): Story {
  let mark = "";
  const steps: Step[] = [
    { name: "run, consul in", run: ({ link, other }) => link(`${url("consul", other)} --direction in`) },
    { name: "run, consul out", run: ({ link, other }) => link(url("consul", other)) },
    {
      name: "clean",
      // The copies of the earlier link stay, and a link with another mark finds them.
      prepare: async (ends) => {
        const response = await fetch(`${url("http", ends.home)}/v1/services?limit=1`);
        await response.arrayBuffer();
        mark = `old@${response.headers.get("Rollcall-Cluster")}`;
        await command(ends, "remove old --here-only", removed);
        const line = `links run new ${url("consul", ends.other)} --service none --server ${url("http", ends.home)}`;
        const next = new StartedCommand(line, ends.folder);
        await next.logged(/working/).finally(() => next.stop());
      },
      run: (ends) => command(ends, `clean new ${mark}`, /^(\d+) cop/),
    },
  ];
  return { measured: "other", steps };
}

const stories = [dryRuns, region, leftBehind, move];

/** The commands that have a case here. Any other command of links gets its example, and is refused. */
export const linkCommands = stories.flatMap((story) =>
  story().steps.map(({ name }) => `links ${/^\w+/.exec(name)![0]}`),
);

export function linkCases(member: LargeMember): Case[] {
  return stories.flatMap((story) => casesOf(story(), member));
}

function casesOf({ measured, steps }: Story, member: LargeMember): Case[] {
  const { ports, folder } = member;
  let second: Awaited<ReturnType<typeof startSecond>>;
  let ends: Ends;
  let running: StartedCommand | undefined;
  let begun = 0;
  const link = async (options: string): Promise<number> => {
    running = new StartedCommand(`links run old ${options} --server ${url("http", ends.home)}`, folder);
    // Other cases leave a few instances that the other registry cannot hold as they are.
    const line = await running.logged(/"(?:in sync|incomplete)"/);
    const { copies, skipped } = JSON.parse(line) as Readonly<Record<"copies" | "skipped", number>>;
    if (copies <= 10 * skipped) throw new Error(`${copies} copies, and ${skipped} skipped`);
    return copies;
  };
  const stopLink = async (): Promise<void> => {
    await running?.stop();
    running = undefined;
  };
  return steps.map((step, i) => ({
    name: `rollcall links ${step.name} (as ${measured === "home" ? "home" : "the other registry"})`,
    kind: "process",
    isAlone: true,
    prepare: async () => {
      second ??= await startSecond(member);
      const [home, other] = measured === "home" ? [ports, second.ports] : [second.ports, ports];
      ends = { home, other, folder, link };
      // `--requests` may have left these out.
      for (const earlier of steps.slice(begun, i)) {
        await earlier.prepare?.(ends);
        await earlier.run(ends);
        await stopLink();
      }
      begun = i + 1;
      await step.prepare?.(ends);
    },
    run: async () => entryBytes * (await step.run(ends)),
    finish: async () => {
      await stopLink();
      if (step === steps.at(-1)) await second.end();
    },
  }));
}

/** It has `count` instances and as many keys. The measured member has none of their names. */
async function startSecond({ count, endings }: LargeMember) {
  const { cluster, ports } = await startWithGateways(["consul", "etcd", "zookeeper", "nacos"], 1);
  const end = (): Promise<void> => cluster.end();
  endings.defer(end);
  const own = ports[0] as Registry;
  for (let first = 0; first < count; first += transactionOperations) {
    const numbers = Array.from(
      { length: Math.min(transactionOperations, count - first) },
      (_, i) => first + i,
    );
    const operations = numbers.map((i) => {
      const [service, host] = [`moved-${Math.floor(i / 10)}`, `127.8.${i % 199}.${i % 10}`];
      return { op: "register", service, id: `a${i}`, host, port: 1, ttlMs: 86_400_000 };
    });
    const keys = numbers.map((i) => ({ KV: { Verb: "set", Key: `${movedPrefix}${i}`, Value: "MQ==" } }));
    await send(own.http, "POST", "/v1/batch", { body: { operations } });
    await send(own.consul, "PUT", "/v1/txn", { body: keys });
  }
  return { ports: own, end };
}
