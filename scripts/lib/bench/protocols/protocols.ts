// Whether a request of any protocol costs more in a larger registry: the processor time of the members for each request,
// beside more and more instances and keys that have nothing to do with it.

import { waitFor } from "../../../../test/support/time/wait-for.ts";
import { startWithGateways } from "../cluster.ts";
import { cpuMsOf } from "../rounds.ts";
import { registerMany } from "../scale/register-many.ts";
import { reportLimit } from "../verdict.ts";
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

/** As many clients work at once. Each service has one instance of each. */
const clientCount = 8;
/** In each round. */
const servicesMax = 100;
/** How much more a request may cost in the largest registry than in the smallest. */
const growthMax = 2;

/** Milliseconds of processor time for each request, by the name of the row. */
type Costs = Map<string, number>;

export async function protocols(options: Readonly<Record<string, string | undefined>>): Promise<void> {
  const names = options["requests"]?.split(",") ?? Object.keys(clients);
  const unknown = names.find((name) => !(name in clients));
  if (unknown !== undefined) throw new Error(`${unknown} is not one of ${Object.keys(clients).join(", ")}`);
  const rounds = Number(options["rounds"] ?? 3);
  const members = Number(options["members"] ?? 1);
  const sizes = [100, 10, 1].map((divisor) => Math.ceil(Number(options["count"] ?? 100_000) / divisor));
  // A slow kind of request stops after this long, so that a scan does not hold up the run.
  const phaseMsMax = 1_000 * Number(options["seconds"] ?? 2);
  const { cluster, ports: all } = await startWithGateways(gateways, members);
  try {
    const { clientUrl } = cluster.members[0]!;
    const pids = cluster.members.map(({ pid }) => pid);
    const ports = all[0]!;
    const columns: Costs[] = [];
    for (const [i, size] of sizes.entries()) {
      const pool = new Pool(clientUrl, 1);
      await registerMany(pool, { count: size, perService: 10, ttlMs: 3_600_000 });
      pool.close();
      await putKeys(ports, sizes[i - 1] ?? 0, size);
      const held = options["shape"] === "held" ? await openHold(clientUrl, size) : null;
      const costs: Costs = new Map();
      // The cheapest round counts: the others may build an index, or meet a snapshot. Cold code would hide any growth,
      // so the first size has more rounds.
      for (let round = 0; round < rounds + (i === 0 ? 2 : 0); round += 1)
        for (const name of names)
          for (const [row, ms] of await measure(
            { pids, ports, phaseMsMax, held },
            name,
            `${name}-${i}-${round}`,
          ))
            costs.set(row, Math.min(ms, costs.get(row) ?? ms));
      if (held !== null && !(await isHeld(clientUrl, held)))
        throw new Error(`the hold of ${held} ended early`);
      columns.push(costs);
    }
    report(sizes, columns);
  } finally {
    await cluster.end();
  }
}

interface Setup {
  readonly pids: readonly number[];
  readonly ports: Ports;
  readonly phaseMsMax: number;
  /** A service with held instances. */
  readonly held: string | null;
}

/** Lets all instances of a new service expire, so that mass-expiry protection keeps half. Returns its name. */
async function openHold(clientUrl: string, size: number): Promise<string> {
  const [pool, prefix] = [new Pool(clientUrl, 1), `held${size}`];
  const count = Math.ceil(size / 10);
  await registerMany(pool, { count, perService: count, ttlMs: 5_000, prefix });
  pool.close();
  await waitFor(() => isHeld(clientUrl, `${prefix}-0`), { what: "a service is held" });
  return `${prefix}-0`;
}

async function isHeld(clientUrl: string, service: string): Promise<boolean> {
  const response = await fetch(`${clientUrl}/v1/services/${service}/instances?limit=1`);
  return ((await response.json()) as { readonly protected: boolean }).protected;
}

/** The names of the services begin with `prefix`, which no other round uses. */
async function measure(
  { pids, ports, phaseMsMax, held }: Setup,
  name: string,
  prefix: string,
): Promise<Costs> {
  const all = await Promise.all(Array.from({ length: clientCount }, async () => clients[name]!(ports)));
  const native = nativeClient(ports);
  const costs: Costs = new Map();
  /** How many providers each client has registered. */
  const counts = all.map(() => servicesMax);
  const phase = async (
    row: string | null,
    request: (client: Client, provider: Provider) => Promise<unknown>,
  ): Promise<number[]> => {
    const [cpuMs, endMs] = [cpuMsOf(pids), performance.now() + phaseMsMax];
    const done = await Promise.all(
      all.map(async (client, i) => {
        let n = 0;
        for (; n < counts[i]! && (n === 0 || performance.now() < endMs); n += 1)
          await request(client, { service: `${prefix}-${n}`, id: `${prefix}-${n}-${i}`, port: 1 + i });
        return n;
      }),
    );
    if (row !== null) costs.set(`${name} ${row}`, (cpuMsOf(pids) - cpuMs) / done.reduce((sum, n) => sum + n));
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
  if (held !== null && name === "native")
    await phase("register and remove in a held service", async (client, one) => {
      const provider = { ...one, service: held };
      await client.register!(provider);
      await client.remove!(provider);
    });
  for (const client of all) client.close?.();
  return costs;
}

function report(sizes: readonly number[], columns: readonly Costs[]): void {
  const line = (row: string, cells: readonly string[]): string =>
    row.padEnd(46) + cells.map((cell) => cell.padStart(10)).join("");
  console.log("CPU of all members per request, ms, beside this many unrelated instances and as many keys:");
  console.log(line("", [...sizes.map(String), "growth"]));
  for (const row of columns[0]!.keys()) {
    const costs = columns.map((column) => column.get(row)!);
    const ratio = costs.at(-1)! / costs[0]!;
    const cells = [...costs.map((ms) => ms.toFixed(2)), `× ${ratio.toFixed(1)}`];
    console.log(line(row, cells));
    if (ratio > growthMax) reportLimit(`the cost of "${row}" grows by more than × ${growthMax}`);
  }
}
