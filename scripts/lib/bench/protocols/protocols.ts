// Whether a request of any protocol costs more in a larger registry: the processor time of one member for each request,
// beside more and more instances and keys that have nothing to do with it.

import { grpcPortOffset } from "../../../../src/protocols/nacos/server.ts";
import { freePortRun } from "../../../../test/support/free-ports.ts";
import { BenchCluster } from "../cluster.ts";
import { cpuMsOf } from "../rounds.ts";
import { registerMany } from "../scale/register-many.ts";
import { Pool } from "../wire-client.ts";
import {
  clients,
  gateways,
  nativeClient,
  putKeys,
  type Client,
  type Ports,
  type Provider,
} from "./clients.ts";

const sizes = [1_000, 10_000, 100_000];
/** As many clients work at once. Each service has one instance of each. */
const clientCount = 8;
/** In each round. */
const servicesMax = 100;
/** A slow kind of request stops after this long, so that a scan does not hold up the run. */
const phaseMsMax = 2_000;
/** How much more a request may cost in the largest registry than in the smallest. */
const growthMax = 2;

/** Milliseconds of processor time for each request, by the name of the row. */
type Costs = Map<string, number>;

export async function protocols(options: Readonly<Record<string, string | undefined>>): Promise<boolean> {
  const names = options["requests"]?.split(",") ?? Object.keys(clients);
  const unknown = names.find((name) => !(name in clients));
  if (unknown !== undefined) throw new Error(`${unknown} is not one of ${Object.keys(clients).join(", ")}`);
  const rounds = Number(options["rounds"] ?? 3);
  const first = await freePortRun([...gateways.keys(), gateways.indexOf("nacos") + grpcPortOffset]);
  const own = gateways.map((name, i) => [name, first + i] as const);
  const flags = Object.fromEntries(own.map(([name, port]) => [`${name}-listen`, `127.0.0.1:${port}`]));
  const cluster = await BenchCluster.start({ members: 1, flags });
  try {
    const { pid, clientUrl } = cluster.members[0]!;
    const ports = { ...Object.fromEntries(own), http: Number(new URL(clientUrl).port) } as Ports;
    const columns: Costs[] = [];
    for (const [i, size] of sizes.entries()) {
      const pool = new Pool(clientUrl, 1);
      await registerMany(pool, { count: size, perService: 10, ttlMs: 3_600_000 });
      pool.close();
      await putKeys(ports, sizes[i - 1] ?? 0, size);
      const costs: Costs = new Map();
      // The cheapest round counts: the others may build an index, or meet a snapshot. Cold code would hide any growth,
      // so the first size has more rounds.
      for (let round = 0; round < rounds + (i === 0 ? 2 : 0); round += 1)
        for (const name of names)
          for (const [row, ms] of await measure(pid, ports, name, `${name}-${i}-${round}`))
            costs.set(row, Math.min(ms, costs.get(row) ?? ms));
      columns.push(costs);
    }
    return report(columns);
  } finally {
    await cluster.end();
  }
}

/** `prefix`: of the names of services that no other round uses. */
async function measure(pid: number, ports: Ports, name: string, prefix: string): Promise<Costs> {
  const all = await Promise.all(Array.from({ length: clientCount }, async () => clients[name]!(ports)));
  const native = nativeClient(ports);
  const costs: Costs = new Map();
  /** How many providers each client has registered. */
  const counts = all.map(() => servicesMax);
  const phase = async (
    row: string | null,
    request: (client: Client, provider: Provider) => Promise<unknown>,
  ): Promise<number[]> => {
    const [cpuMs, endMs] = [cpuMsOf([pid]), performance.now() + phaseMsMax];
    const done = await Promise.all(
      all.map(async (client, i) => {
        let n = 0;
        for (; n < counts[i]! && (n === 0 || performance.now() < endMs); n += 1)
          await request(client, { service: `${prefix}-${n}`, id: `${prefix}-${n}-${i}`, port: 1 + i });
        return n;
      }),
    );
    if (row !== null)
      costs.set(`${name} ${row}`, (cpuMsOf([pid]) - cpuMs) / done.reduce((sum, n) => sum + n));
    return done;
  };
  const { register, renew, remove } = all[0]!;
  const registered = await phase(register ? "register" : null, (client, one) =>
    (client.register ?? native.register)(one),
  );
  counts.splice(0, clientCount, ...registered);
  if (renew) await phase("renew", (client, one) => client.renew!(one));
  await phase("discover", (client, one) => client.discover(one));
  // A cache for the whole registry would hide a scan. The cost includes that of the other change.
  await phase("discover after a change", async (client, one) => {
    await native.register({
      service: "changing",
      id: String(one.port),
      port: Math.floor(performance.now()) % 65_536,
    });
    await client.discover(one);
  });
  if (remove) await phase("remove", (client, one) => client.remove!(one));
  if (!register) await phase(null, (_, one) => native.remove(one));
  for (const client of all) client.close?.();
  return costs;
}

function report(columns: readonly Costs[]): boolean {
  const line = (row: string, cells: readonly string[]): string =>
    row.padEnd(42) + cells.map((cell) => cell.padStart(10)).join("");
  console.log("CPU of one member per request, ms, beside this many unrelated instances and as many keys:");
  console.log(line("", [...sizes.map(String), "growth"]));
  const ratios = [...columns[0]!.keys()].map((row) => {
    const costs = columns.map((column) => column.get(row)!);
    const ratio = costs.at(-1)! / costs[0]!;
    const cells = [...costs.map((ms) => ms.toFixed(2)), `× ${ratio.toFixed(1)}`];
    console.log(line(row, cells) + (ratio > growthMax ? "  too high" : ""));
    return ratio;
  });
  return ratios.every((ratio) => ratio <= growthMax);
}
