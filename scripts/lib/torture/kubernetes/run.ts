/** `./scripts/torture kubernetes`: takes the chart through its first month, and prints what each step cost the clients. */

import type { ExecFileException } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { startClients } from "./clients.ts";
import { Namespace } from "./namespace.ts";
import { Release, type Plan } from "./release.ts";
import { brokenLimits, linesOf } from "./report.ts";
import { fromPrevious, say, steps } from "./steps.ts";

const help = `Usage: ./scripts/torture kubernetes --context NAME --image IMAGE [--old-image IMAGE]
                                    [--steps STEP,...] [--members 3|5] [--count N] [--set NAME=VALUE]...

Installs the chart in a new namespace, takes it through its first month, and removes the namespace. Meanwhile a pod runs
Consul, Nacos, etcd, ZooKeeper, Node and DNS clients through the Services, and sends HTTP requests without retries.
Needs kubectl, helm, git and openssl.

  --context NAME     the context in your kubeconfig. There is no default
  --image IMAGE      the image of this checkout, with its tag. The cluster must get it without a pull secret
  --old-image IMAGE  the image of the previous release, on which the month begins
  --steps STEP,...   all by default. Always in this order:
${Object.entries(steps)
  .map(([name, { title, cost }]) => `      ${name.padEnd(13)}${title}. May cost ${cost}`)
  .join("\n")}
  --members 3|5      at the installation; 3 by default. With 5, there is no step grow
  --count N          how many upgrades, and how many rounds of evictions; 1 by default
  --set NAME=VALUE   a value for the installation, such as sharedMachines=true on a cluster with fewer than five nodes

Exits with status 1 if a client does not recover, doctor finds a problem after a step, or a step costs more than it may:

  nothing       no HTTP request fails, no client's writes pause for over a second, and no provider leaves
  requests      no acknowledged write is lost, and a provider leaves only if it gave up its own lease
  recent state  no write of an earlier step is lost

Writes also pause while a node has no free CPU, and the members may then log "short of CPU". Five members and the clients
need most of two cores, so run nothing else on such a node.`;

/** Longer than the clients' leases and a usual DNS cache, so that late effects count for the step that caused them. */
const aftermathMs = 35_000;

/** Resolves with the exit status. */
export async function firstMonth(args: readonly string[]): Promise<number> {
  if (args.includes("--help")) {
    console.log(help);
    return 0;
  }
  let order: Order;
  try {
    order = parse(args);
  } catch (error) {
    console.error(`${messageOf(error)}\nSee ./scripts/torture kubernetes --help`);
    return 2;
  }
  return (await inNamespace(order).catch(printError)) ? 0 : 1;
}

interface Order extends Plan {
  readonly context: string;
  readonly names: readonly string[];
}

function parse(args: readonly string[]): Order {
  const text = { type: "string" } as const;
  const { values } = parseArgs({
    args: [...args],
    options: {
      context: text,
      image: text,
      "old-image": text,
      steps: text,
      members: text,
      count: text,
      set: { ...text, multiple: true },
    },
  });
  const { context = "", image = "", "old-image": oldImage = "", set = [] } = values;
  const [members, count] = [Number(values.members ?? 3), Number(values.count ?? 1)];
  const possible = Object.keys(steps).filter((name) => name !== "grow" || members === 3);
  const chosen = values.steps?.split(",") ?? possible;
  const beginsOld = chosen.includes(fromPrevious);
  // kubectl takes an empty context for the current one.
  if (context === "") throw new Error("Name the cluster with --context.");
  if (image === "") throw new Error("Name the image with --image.");
  if (beginsOld && oldImage === "") throw new Error(`The step ${fromPrevious} needs --old-image.`);
  if (members !== 3 && members !== 5) throw new Error("--members must be 3 or 5.");
  if (!Number.isInteger(count) || count < 1) throw new Error("--count must be a whole number from 1.");
  if (chosen.some((name) => !possible.includes(name)))
    throw new Error(`--steps takes ${possible.join(", ")}.`);
  const names = possible.filter((name) => chosen.includes(name));
  return { context, names, image, oldImage: beginsOld ? oldImage : undefined, members, count, values: set };
}

async function inNamespace(order: Order): Promise<boolean> {
  const interrupted = Promise.race(["SIGINT", "SIGTERM", "SIGHUP"].map((signal) => once(process, signal)));
  const namespace = new Namespace(order.context);
  await namespace.kubectl("create", "namespace", namespace.name);
  const secrets = mkdtempSync(join(tmpdir(), "rollcall-torture-"));
  const logs = mkdtempSync(join(tmpdir(), `${namespace.name}-`));
  console.log(`kubernetes: namespace ${namespace.name} in ${order.context}. Times are in UTC.`);
  console.log(`The members' logs and the full reports are in ${logs}`);
  try {
    namespace.keepLogs(logs);
    const played = play(new Release(namespace, secrets, order), order.names, logs);
    return await Promise.race([played, interrupted.then(() => false)]);
  } catch (error) {
    printError(error);
    writeFileSync(join(logs, "pods.txt"), await namespace.kubectl("describe", "pods"));
    return false;
  } finally {
    rmSync(secrets, { recursive: true, force: true });
    console.log(`Removing the namespace ${namespace.name}`);
    await namespace.remove();
  }
}

async function play(release: Release, names: readonly string[], logs: string): Promise<boolean> {
  console.log(`\nInstall ${release.members} members of ${release.plan.oldImage ?? release.plan.image}`);
  await release.install();
  const endStep = await startClients(release);
  await release.untilHealthy();
  const { unsettled } = await endStep(0);
  if (unsettled.length > 0) throw new Error(`The clients did not start: ${unsettled.join("; ")}`);
  say("all clients work");
  let passed = 0;
  for (const name of names) {
    const { title, cost, run } = steps[name]!;
    console.log(`\n${title} (${name})`);
    await run(release);
    await release.untilHealthy();
    say(`${release.members} voters are ready`);
    const report = await endStep(aftermathMs);
    writeFileSync(join(logs, `${name}.json`), JSON.stringify(report, null, 2));
    const broken = [...brokenLimits(report, cost), ...(await complaintsOfDoctor(release))];
    for (const line of [...linesOf(report), ...broken.map((limit) => `FAILED: ${limit}`)])
      console.log(`  ${line}`);
    if (broken.length === 0) passed += 1;
  }
  console.log(`\n${passed} of ${names.length} steps passed in ${Math.round(process.uptime())} s`);
  return passed === names.length;
}

function complaintsOfDoctor(release: Release): Promise<readonly string[]> {
  return release.plugin("run", "doctor").then(
    () => [],
    (error: unknown) => [`${messageOf(error)}\n${(error as ExecFileException).stdout?.toString() ?? ""}`],
  );
}

function printError(error: unknown): false {
  console.error(messageOf(error));
  return false;
}

function messageOf(error: unknown): string {
  const { message, cause } = error as Error;
  return cause === undefined ? message.trim() : `${message}\n${messageOf(cause)}`;
}
