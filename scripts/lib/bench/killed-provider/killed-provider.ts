// How long consumers go on calling a provider whose process was killed. Providers are at the first of three members,
// and consumers at the second. Each service also has a provider that lives, which must stay listed.

import { spawn, type ChildProcess } from "node:child_process";
import { once, setMaxListeners } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../../../test/support/time/wait-for.ts";
import { startWithGateways } from "../cluster.ts";
import { Latencies } from "../latencies.ts";
import { gateways, type Ports } from "../protocols/clients.ts";
import { reportWrong } from "../verdict.ts";
import * as consumers from "./consumers.ts";
import { serviceOf, type providers } from "./providers.ts";

type Row = readonly [
  title: string,
  provider: keyof typeof providers,
  consume: consumers.Consume,
  settings: string,
];

const rows: readonly Row[] = [
  [
    "our API, avoided",
    "presence",
    consumers.native("avoided"),
    "Node client: a presence connection, and a watch",
  ],
  ["our API, removed", "presence", consumers.native("listed"), "the same"],
  ["our API, no presence", "lease", consumers.native("avoided"), "TTL 30 s, renewed every 10 s; a watch"],
  ["xDS", "presence", consumers.xds, "provider with the Node client; a stream"],
  [
    "DNS",
    "presence",
    consumers.dns,
    "provider with the Node client; SRV records, asked for after their TTL of 1 s",
  ],
  ["Nacos", "nacos", consumers.nacos, "Nacos 2 client: a gRPC connection; pushes"],
  ["etcd", "etcd", consumers.etcd, "go-zero: TTL 10 s, renewed every 3.3 s; a watch"],
  [
    "Consul",
    "consul",
    consumers.consul,
    "Spring Cloud Consul: an HTTP check every 10 s; a blocking query with passing",
  ],
  [
    "ZooKeeper",
    "zookeeper",
    consumers.zookeeper,
    "Curator: session timeout 60 s, a ping every 10 s; a watch",
  ],
  [
    "Eureka",
    "eureka",
    consumers.eureka,
    "Spring Cloud Netflix: lease 90 s, renewed every 30 s; a poll every 30 s",
  ],
];

/** So the kills fall on different moments between two renewals or checks, in each protocol. */
const killEveryMs = 7_000;

export async function killedProvider(options: Readonly<Record<string, string | undefined>>): Promise<void> {
  const rounds = Array.from({ length: Number(options["rounds"] ?? 5) }, (_, i) => String(i));
  const { cluster, ports } = await startWithGateways(gateways);
  const children: ChildProcess[] = [];
  const ending = new AbortController();
  setMaxListeners(0, ending.signal);
  const start = async (provided: readonly string[]): Promise<Provider> => {
    const args = [join(import.meta.dirname, "provider.ts"), JSON.stringify(ports[0]), ...provided];
    const child = spawn(process.execPath, args, { stdio: ["pipe", "pipe", "inherit"] });
    children.push(child);
    const [printed] = (await once(child.stdout, "data", { signal: AbortSignal.timeout(60_000) })) as [Buffer];
    return { child, port: Number(printed), killedAtMs: null };
  };
  try {
    const living = await start(rounds);
    const doomed = await Promise.all(rounds.map((round) => start([round])));
    const all = rows.map((row) =>
      rounds.map((round, i) => new Consumer(row, ports[1]!, round, [living, doomed[i]!], ending.signal)),
    );
    await waitFor(() => all.flat().every(({ hasBoth }) => hasBoth), {
      what: "all consumers list their providers",
    });
    for (const provider of doomed) {
      provider.killedAtMs = performance.now();
      provider.child.kill("SIGKILL");
      await sleep(killEveryMs);
    }
    // A consumer that keeps the provider is reported below.
    const isOver = (): boolean =>
      all.flat().every(({ stayedMs, mistake }) => stayedMs !== null || mistake !== null);
    await waitFor(isOver, { what: "all have dropped it", withinMs: 180_000 }).catch(() => {});
    print(all, rounds.length);
  } finally {
    ending.abort();
    for (const child of children) child.kill("SIGKILL");
    await cluster.end();
  }
}

interface Provider {
  readonly child: ChildProcess;
  readonly port: number;
  killedAtMs: number | null;
}

class Consumer {
  hasBoth = false;
  /** From the kill until the first list without the provider. */
  stayedMs: number | null = null;
  mistake: string | null = null;

  constructor(
    [, provider, consume]: Row,
    at: Ports,
    round: string,
    [living, doomed]: readonly [Provider, Provider],
    signal: AbortSignal,
  ) {
    const listed = (ports: readonly number[]): void => {
      const [hasLiving, hasDoomed] = [ports.includes(living.port), ports.includes(doomed.port)];
      this.hasBoth ||= hasLiving && hasDoomed;
      if (!this.hasBoth) return;
      if (!hasLiving || (!hasDoomed && doomed.killedAtMs === null))
        this.mistake ??= "a living provider was missing";
      else if (!hasDoomed) this.stayedMs ??= performance.now() - doomed.killedAtMs!;
      else if (this.stayedMs !== null) this.mistake ??= "the killed provider came back";
    };
    consume(at, serviceOf(provider, round), listed, signal).catch(
      (error: unknown) => (this.mistake ??= String(error)),
    );
  }
}

function print(all: readonly (readonly Consumer[])[], kills: number): void {
  console.log(
    `Seconds from SIGKILL of a provider until a consumer at another member drops it, ${kills} kills`,
  );
  console.log(`${"".padEnd(22)}  median shortest  longest  settings`);
  for (const [i, [title, , , settings]] of rows.entries()) {
    const times = new Latencies();
    for (const { stayedMs } of all[i]!) times.add(stayedMs ?? Infinity);
    const figures = [0.5, 0, 1].map((share) => (times.percentile(share) / 1_000).toFixed(2).padStart(8));
    console.log(`${title.padEnd(22)}${figures.join(" ")}  ${settings}`);
    for (const { stayedMs, mistake } of all[i]!)
      if (mistake !== null || stayedMs === null) reportWrong(mistake ?? "the killed provider stayed");
  }
}
