// Many clients of Nacos 2 on one member. Each has its own connection, provides an instance, and follows a service.
// While nothing changes they only send their health checks; then instances change, and all subscribers are notified.

import { setTimeout as sleep } from "node:timers/promises";
import { grpcPortOffset } from "../../../src/protocols/nacos/grpc/server.ts";
import { freePortRun } from "../../../test/support/machine/free-ports.ts";
import { BenchCluster, residentBytes, toMiB } from "./cluster.ts";
import { checkEveryMs, NacosConnection, requests } from "./nacos-connection.ts";
import { cpuMsOf } from "./rounds.ts";
import { reportLimit } from "./verdict.ts";

/** As many clients provide each service, and as many follow it. */
const perService = 20;
/** How many connect at a time. */
const connecting = 100;
const changeEveryMs = 100;

/** While all connect, an overloaded member refuses a few requests. Real clients repeat them. */
const failedPartMax = 0.001;

export async function nacos(options: Readonly<Record<string, string | undefined>>): Promise<void> {
  const count = Number(options["clients"] ?? 10_000);
  const seconds = Number(options["seconds"] ?? 20);
  const port = await freePortRun([0, grpcPortOffset]);
  const flags = { "nacos-listen": `127.0.0.1:${port}` };
  const cluster = await BenchCluster.start({ members: 1, flags });
  try {
    await run(cluster.members[0]!.pid, port + grpcPortOffset, count, seconds);
  } finally {
    await cluster.end();
  }
}

async function run(pid: number, port: number, count: number, seconds: number): Promise<void> {
  const cpuPercent = async (work: () => Promise<unknown>): Promise<number> => {
    const [cpuMs, atMs] = [cpuMsOf([pid]), performance.now()];
    await work();
    return ((cpuMsOf([pid]) - cpuMs) / (performance.now() - atMs)) * 100;
  };
  const before = residentBytes(pid);
  const clients: Client[] = [];
  const begunMs = performance.now();
  const connectSome = async (): Promise<void> => {
    while (clients.length < count) {
      const number = clients.length;
      const client = new Client(port);
      clients.push(client);
      await client.provide(serviceOf(number, count), number, 0);
      await client.follow(serviceOf(number + 1, count));
    }
  };
  await Promise.all(Array.from({ length: connecting }, connectSome));
  const connectedMs = performance.now() - begunMs;
  await sleep(checkEveryMs);
  const quiet = await cpuPercent(() => sleep(seconds * 1_000));
  const memory = residentBytes(pid);
  for (const client of clients) client.pushes = 0;
  const changes = (seconds * 1_000) / changeEveryMs;
  const busy = await cpuPercent(async () => {
    for (let turn = 1; turn <= changes; turn += 1) {
      const number = turn % count;
      await clients[number]!.provide(serviceOf(number, count), number, turn);
      await sleep(changeEveryMs);
    }
  });
  const sum = (of: (client: Client) => number): number => clients.reduce((all, one) => all + of(one), 0);
  const [failed, pushes] = [sum((one) => one.failed), sum((one) => one.pushes)];
  for (const client of clients) client.close();
  console.log(
    `${count} clients of Nacos provide an instance each at one member, and follow a service with ${perService}`,
  );
  console.log(
    `  memory         ${toMiB(memory)} MiB, ${toMiB(before)} MiB without them: ${((memory - before) / 1_024 / count).toFixed(0)} KiB each`,
  );
  console.log(`  CPU            ${quiet.toFixed(0)} % of a core while nothing changes`);
  console.log(`                 ${busy.toFixed(0)} % with ${changes} changes and ${pushes} lists sent`);
  console.log(`  to connect all ${(connectedMs / 1_000).toFixed(1)} s`);
  console.log(`  failed         ${failed} requests`);
  if (failed > count * failedPartMax)
    reportLimit(`the member cannot serve ${count} clients without failures`);
}

function serviceOf(number: number, count: number): string {
  return `service${number % Math.ceil(count / perService)}`;
}

class Client {
  pushes = 0;
  failed = 0;
  readonly #connection: NacosConnection;
  readonly #timer = setInterval(() => void this.#ask(requests.healthCheck), checkEveryMs);

  constructor(port: number) {
    this.#connection = new NacosConnection(port, {
      pushed: () => (this.pushes += 1),
      broke: () => (this.failed += 1),
    });
    this.#connection.setUp();
  }

  provide(service: string, number: number, version: number): Promise<void> {
    const ip = `10.0.${number >> 8}.${number & 255}`;
    return this.#ask(requests.register(service, { ip, port: 80, metadata: { version: String(version) } }));
  }

  follow(service: string): Promise<void> {
    return this.#ask(requests.subscribe(service));
  }

  close(): void {
    clearInterval(this.#timer);
    this.#connection.close();
  }

  async #ask(request: Buffer): Promise<void> {
    if ((await this.#connection.ask(request)) !== null) this.failed += 1;
  }
}
