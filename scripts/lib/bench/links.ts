// A link that copies many instances from a second cluster: the first copy, the delay of one change, and its cost while
// nothing changes.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Registry } from "../../../src/client/registry.ts";
import { freePorts } from "../../../test/support/machine/free-ports.ts";
import { BenchCluster, toMiB } from "./cluster.ts";
import { cpuMsOf } from "./rounds.ts";
import { reportLimit, reportWrong } from "./verdict.ts";

const entryPoint = fileURLToPath(new URL("../../../src/cli/main.ts", import.meta.url));
const limits = { firstCopyMs: 30_000, memoryBytes: 300e6, changeMs: 1_000 };
const services = 200;
const changes = 20;

export async function links({
  count = "10000",
  seconds = "10",
  requests = "consul,rollcall",
}: Readonly<Record<string, string | undefined>>): Promise<void> {
  for (const kind of requests.split(",")) {
    const [port] = await freePorts(1);
    const source = await BenchCluster.start({ members: 1, flags: { "consul-listen": `127.0.0.1:${port}` } });
    const home = await BenchCluster.start({ members: 3 });
    const url =
      kind === "consul" ? `consul://127.0.0.1:${port}` : source.members[0]!.clientUrl.replace("http", kind);
    try {
      await measure(source, home, url, Number(count), Number(seconds) * 1_000);
    } finally {
      await Promise.all([source.end(), home.end()]);
    }
  }
}

async function measure(
  source: BenchCluster,
  home: BenchCluster,
  url: string,
  count: number,
  idleMs: number,
): Promise<void> {
  const serversOf = ({ members }: BenchCluster): string =>
    members.map(({ clientUrl }) => clientUrl).join(",");
  const [there, here] = [source, home].map(
    (cluster) => new Registry({ servers: serversOf(cluster), timeoutMs: 30_000 }),
  ) as [Registry, Registry];
  const register = (numbers: readonly number[], status: string) => {
    const operations = numbers.map((i) => ({
      op: "register",
      service: `service-${i % services}`,
      id: `instance-${i}`,
      host: `10.0.${(i >> 8) & 255}.${i & 255}`,
      port: 8080 + (i >> 16),
      tags: ["blue", "http"],
      metadata: { team: "payments", commit: "0123456789abcdef" },
      status,
      ttlMs: 3_600_000,
    }));
    return there.call({ method: "POST", path: "/v1/batch", body: { operations }, attemptTimeoutMs: 30_000 });
  };
  for (let first = 0; first < count; first += 1_000)
    await register(
      Array.from({ length: Math.min(1_000, count - first) }, (_, i) => first + i),
      "up",
    );

  const events = here.watch({
    namespace: url.startsWith("rollcall") ? "default@old" : "default",
    signal: AbortSignal.timeout(300_000),
  });
  const puts = async (wanted: number): Promise<void> => {
    for (let seen = 0; seen < wanted;) if ((await events.next()).value?.type === "put") seen += 1;
  };
  await events.next();
  const startedAt = performance.now();
  const args = [entryPoint, "link", "run", "old", url, "--server", serversOf(home)];
  const link = spawn(process.execPath, args, { stdio: ["ignore", "ignore", "inherit"] });
  try {
    await puts(count);
    const firstCopyMs = performance.now() - startedAt;
    const delays: number[] = [];
    for (let i = 0; i < changes; i += 1) {
      await sleep(500);
      const sentAt = performance.now();
      await register([i], "down");
      await puts(1);
      delays.push(performance.now() - sentAt);
    }
    delays.sort((left, right) => left - right);

    // The link's last report comes a moment after its last write.
    await sleep(3_000);
    const revisions = (): Promise<number[]> =>
      Promise.all(
        [here, there].map(
          async (one) => (await one.discover("none", { consistency: "linearizable" })).source.revision,
        ),
      );
    const [before, cpuBeforeMs] = [await revisions(), cpuMsOf([link.pid!])];
    await sleep(idleMs);
    const idleRevisions = (await revisions()).reduce((sum, revision, i) => sum + revision - before[i]!, 0);
    const idlePercent = ((cpuMsOf([link.pid!]) - cpuBeforeMs) / idleMs) * 100;
    const memoryBytes =
      Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${link.pid}/status`, "utf8"))?.[1]) * 1024;
    const [medianMs, longestMs] = [delays[changes / 2]!, delays.at(-1)!];
    console.log(
      `${url.split(":", 1)[0]}: ${count} instances copied in ${(firstCopyMs / 1_000).toFixed(1)} s, with ${toMiB(memoryBytes)} MiB at most. ` +
        `A change arrives after ${Math.round(medianMs)} ms, at worst ${Math.round(longestMs)} ms. ` +
        `Idle: ${idleRevisions} new revisions, ${idlePercent.toFixed(1)} % of a core.`,
    );
    if (firstCopyMs > limits.firstCopyMs) reportLimit(`the first copy took over ${limits.firstCopyMs} ms`);
    if (memoryBytes > limits.memoryBytes)
      reportLimit(`the link needed over ${toMiB(limits.memoryBytes)} MiB`);
    if (longestMs > limits.changeMs) reportLimit(`a change took over ${limits.changeMs} ms`);
    if (idleRevisions > 0) reportWrong("the link wrote although nothing changed");
  } finally {
    if (link.kill("SIGKILL")) await once(link, "exit");
    await Promise.all([there.close(), here.close()]);
  }
}
