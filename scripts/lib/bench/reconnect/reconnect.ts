// Many subscribers at the leader, which is then killed: how long until all of them are current at the other members.
// Each service gets a new instance just after the kill. A subscriber is current when it has a list with that instance.

import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { Registry } from "../../../../src/client/registry.ts";
import { waitFor } from "../../../../test/support/time/wait-for.ts";
import { throttle } from "../../throttle.ts";
import { startWithGateways } from "../cluster.ts";
import { Latencies } from "../latencies.ts";
import type { Ports } from "../protocols/clients.ts";
import { inSeconds, print } from "../report.ts";
import { cpuMsOf } from "../rounds.ts";
import { LimitReached, reportLimit, reportWrong } from "../verdict.ts";
import { kinds, newHost, type Kind, type Subscriber } from "./subscribers.ts";

/** As many instances provide each service, and as many subscribers follow it. */
const perService = 20;
/** How many connect at a time before the kill. */
const connecting = 100;
const aimMs = 10_000;

export async function reconnect(options: Readonly<Record<string, string | undefined>>): Promise<void> {
  const count = Number(options["clients"] ?? 10_000);
  const seconds = Number(options["seconds"] ?? 40);
  const cpuShare = Number(options["cpu"] ?? 1);
  if (!(cpuShare > 0 && cpuShare <= 1)) throw new Error("--cpu must be above 0, and at most 1.");
  for (const name of options["requests"]?.split(",") ?? Object.keys(kinds)) {
    const kind = kinds[name];
    if (kind === undefined) throw new Error(`${name} is not one of ${Object.keys(kinds).join(", ")}`);
    console.log(`${count} ${kind.description}`);
    await measure(kind, count, kind.provides ? seconds : 0, cpuShare);
  }
}

/** `seconds`: how long after the kill the result is checked, at the earliest. */
async function measure(kind: Kind, count: number, seconds: number, cpuShare: number): Promise<void> {
  const { cluster, ports } = await startWithGateways(kind.gateways);
  const subscribers: Subscriber[] = [];
  const status = await fetch(`${cluster.members[0]!.clientUrl}/v1/cluster`);
  const { leader } = (await status.json()) as { readonly leader: string };
  const victim = cluster.members.findIndex(({ id }) => id === leader);
  const survivors = cluster.members.filter((_, i) => i !== victim);
  const registry = new Registry({ servers: survivors.map(({ clientUrl }) => clientUrl) });
  const ending = new AbortController();
  let endThrottle: (() => Promise<void>) | undefined;
  try {
    const services = Math.ceil(count / perService);
    const providers = Array.from({ length: count }, (_, i) => ({
      service: `service${Math.floor(i / perService)}`,
      host: `10.0.${i >> 8}.${i & 255}`,
    }));
    const hosts = Map.groupBy(providers, ({ service }) => service);
    const followed = (i: number): string => `service${i % services}`;
    const wrongLists = (...more: string[]): number =>
      subscribers.filter((one, i) => {
        const wanted = [...hosts.get(followed(i))!.map(({ host }) => host), ...more];
        return one.hosts().toSorted().join() !== wanted.toSorted().join();
      }).length;

    let killedAt: Ports | null = null;
    const failures = new Map<string, number>();
    const failed = (why: string, member: Ports): void => {
      if (member !== killedAt) failures.set(why, (failures.get(why) ?? 0) + 1);
    };
    if (!kind.provides) await register(registry, providers);
    const begunMs = performance.now();
    const connectSome = async (): Promise<void> => {
      while (subscribers.length < count) {
        const i = subscribers.length;
        const members: Ports[] = [ports[victim]!, ports[(victim + 1 + (i % 2)) % 3]!];
        members.push(ports.find((one) => !members.includes(one))!);
        const subscriber = kind.create({ members, followed: followed(i), ...providers[i]!, failed });
        subscribers.push(subscriber);
        await subscriber.start();
        if (i % connecting === 0 && subscribers.some(({ moves }) => moves > 0))
          throw new LimitReached(
            `the member is overloaded by ${i} clients before the kill. Use fewer --clients, or an idle machine.`,
          );
      }
    };
    await Promise.all(Array.from({ length: connecting }, connectSome));
    print("to connect, 100 at a time", `${inSeconds(performance.now() - begunMs)}`);
    await waitFor(() => wrongLists() === 0, { what: "all have their first lists", everyMs: 1_000 });

    const removals = countRemovals(registry, count, ending.signal);
    await sleep(2_000);
    const pids = survivors.map(({ pid }) => pid);
    const before = { members: cpuMsOf(pids), own: cpuMsOf([process.pid]) };
    if (cpuShare < 1) endThrottle = await throttle(pids, cpuShare);
    const killedMs = performance.now();
    killedAt = ports[victim]!;
    await cluster.members[victim]!.kill();
    await register(
      registry,
      [...hosts.keys()].map((service) => ({ service, host: newHost })),
    );
    const changedMs = performance.now() - killedMs;
    const isBack = (one: Subscriber): boolean => one.currentAtMs !== null && one.isProviding;
    // The checks below report a timeout.
    await waitFor(() => subscribers.every(isBack), {
      what: "all are back",
      withinMs: 120_000 / cpuShare,
      everyMs: 100,
    }).catch(() => {});
    const backMs = subscribers.every(isBack) ? performance.now() - killedMs : Infinity;
    const cpu = { members: cpuMsOf(pids) - before.members, own: cpuMsOf([process.pid]) - before.own };
    const times = new Latencies();
    for (const { currentAtMs } of subscribers) times.add((currentAtMs ?? Infinity) - killedMs);
    print("new instances registered", `after ${inSeconds(changedMs)}`);
    const [half, all] = [times.percentile(0.5), times.percentile(1)];
    print("current again", `all after ${inSeconds(all)}, half after ${inSeconds(half)}`);
    if (kind.provides) print("registered again too", `all after ${inSeconds(backMs)}`);
    print(
      "processor time until then",
      `${inSeconds(cpu.members)} of both members, ${inSeconds(cpu.own)} of the clients`,
    );

    await sleep(Math.max(0, killedMs + seconds * 1_000 - performance.now()));
    const wrong = wrongLists(newHost);
    print("wrong lists", wrong);
    print("living instances removed", removals.count);
    print("failed requests", [...failures].map(([why, often]) => `${often} ${why}`).join(", ") || 0);
    if (all > aimMs) reportLimit(`some were not current within ${inSeconds(aimMs)}`);
    if (failures.size > 0) reportLimit("clients had to repeat requests");
    // A list lacks the providers that are still on their way.
    if (!subscribers.every(isBack)) reportLimit("some clients are not back yet");
    else if (wrong > 0) reportWrong("some lists are wrong although all clients are back");
    if (removals.count !== 0) reportWrong("living instances were removed, or their watch failed");
  } finally {
    await endThrottle?.();
    ending.abort();
    for (const subscriber of subscribers) subscriber.close();
    await registry.close();
    await cluster.end();
  }
}

async function register(
  registry: Registry,
  all: readonly { service: string; host: string }[],
): Promise<void> {
  for (let from = 0; from < all.length; from += 1_000) {
    const operations = all
      .slice(from, from + 1_000)
      .map((one) => ({ op: "register", ...one, id: one.host, port: 80, ttlMs: 3_600_000 }));
    await registry.call({
      method: "POST",
      path: "/v1/batch",
      body: { operations },
      idempotencyKey: randomUUID(),
      timeoutMs: 60_000,
      attemptTimeoutMs: 30_000,
    });
  }
}

/** Counts until `signal` aborts. A snapshot counts the instances that it lacks. NaN if the watch has failed. */
function countRemovals(
  registry: Registry,
  instances: number,
  signal: AbortSignal,
): { readonly count: number } {
  const removals = { count: 0 };
  const count = async (): Promise<void> => {
    for await (const event of registry.watch({ signal })) {
      if (event.type === "delete") removals.count += 1;
      if (event.type !== "snapshot") continue;
      const old = Object.values(event.services)
        .flat()
        .filter(({ host }) => host !== newHost);
      removals.count += instances - old.length;
    }
  };
  count().catch(() => (removals.count = Number.NaN));
  return removals;
}
