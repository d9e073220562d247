// HAProxy, nginx, Envoy and Traefik in front of a service, with the files and commands of the manual.

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { freePortRun } from "../../support/machine/free-ports.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { needs } from "../../support/needs.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { startServers, type Servers } from "../clients.ts";

const page = readFileSync(new URL("../../../src/manual/haproxy-nginx-envoy.md", import.meta.url), "utf8");
const providerFile = fileURLToPath(new URL("./provider.ts", import.meta.url));

/** `flags` keep the program in the foreground, and away from the files of the machine. */
const balancers = [
  { name: "HAProxy", listen: "dns-listen", flags: "-db" },
  {
    name: "nginx",
    listen: null,
    flags: "-e stderr -g 'daemon off; master_process off; pid nginx.pid;' -p .",
  },
  { name: "Envoy", listen: "xds-listen", flags: "--concurrency 1 --disable-hot-restart" },
  { name: "Traefik", listen: null, flags: "--global.checkNewVersion=false" },
] as const;
type Balancer = (typeof balancers)[number];

const nginxFiles = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
  (one) => `${one}_temp_path ${one};`,
);

/** Only addresses, folders and the token differ from the page. Resolves with the balancer's URL. */
async function startBalancer(
  { name, listen, flags }: Balancer,
  { cluster, addresses }: Servers,
): Promise<string> {
  const [port, proxyPort] = [await freePortRun([0]), await freePortRun([0])];
  const text = page
    .replaceAll(/(:|listen |0\.0\.0\.0, port_value: )8000\b|\b9001\b/g, (_, before?: string) => {
      if (before === undefined) return String(proxyPort);
      return before.startsWith("0")
        ? `127.0.0.1, port_value: ${port}`
        : `${before.replace(":", "")}127.0.0.1:${port}`;
    })
    .replaceAll(/10\.0\.0\.(\d)(:|, port_value: )(?:8600|7443)/g, (_, n: string, between: string) =>
      addresses[Number(n) - 1]!.replace(":", between),
    )
    .replace("token: TOKEN", "token: consumer")
    .replace("/var/lib/rollcall-proxy", join(cluster.folder, "lists"))
    .replace("\nhttp {", `\nhttp { access_log off; ${nginxFiles.join(" ")}`);
  if (listen === null) {
    const proxy = /^rollcall proxy .*/m.exec(text)![0];
    const started = new ShellProcess(`./scripts/${proxy} --server ${addresses.join(",")} --token consumer`);
    await started.printed("shop http://");
  }
  const section = text.slice(text.indexOf(`\n## ${name}\n`));
  const [, file, content, command] = /this as `(.+?)`:\n\n```\w+\n(.*?)```\n\n```sh\n(.*?)\n/s.exec(section)!;
  writeFileSync(join(cluster.folder, file!), content!);
  writeFileSync(join(cluster.folder, "start.sh"), `cd ${cluster.folder}; exec ${command} ${flags}`);
  new ShellProcess(`bash ${cluster.folder}/start.sh`);
  return `http://127.0.0.1:${port}`;
}

/** The name of the provider that has responded, or `failed`. It is a POST, which nobody may send twice. */
async function call(url: string): Promise<string> {
  const response = await fetch(url, { method: "POST", body: "order" }).catch(() => null);
  const text = await response?.text();
  return response?.ok === true ? text! : "failed";
}

async function count(url: string, calls: number): Promise<Record<string, number>> {
  const counts: Record<string, number> = {};
  for (let i = 0; i < calls; i += 1) {
    const name = await call(url);
    counts[name] = (counts[name] ?? 0) + 1;
  }
  return counts;
}

/** Calls without a pause while `step` runs, and 100 times after it. Resolves with all who have responded. */
async function during(url: string, step: () => Promise<unknown>): Promise<string[]> {
  const names = new Set<string>();
  let left = Infinity;
  onTestFinished(() => void (left = 0));
  const calling = async (): Promise<void> => {
    while ((left -= 1) > 0) names.add(await call(url));
  };
  await Promise.all([calling(), calling(), step().then(() => (left = 100))]);
  return [...names].toSorted();
}

/** HAProxy's default keeps its servers for 30 s, and the proxy ends the calls of an unlisted instance after as long. */
const outageMs = 45_000;

test.for(balancers)(
  "$name follows a split, and fails no call in a drain, after a crash or while all members are down",
  { timeout: 300_000 },
  async (balancer, context) => {
    needs(context, balancer.name.toLowerCase());
    const servers = await startServers(balancer.listen, {
      flags: { "dns-reads": "services:shop" },
      tokens: { consumer: { read: ["services:shop"] } },
    });
    const { cluster } = servers;
    const operate = async (line: string): Promise<string> => {
      const members = cluster.members.map(({ clientUrl }) => clientUrl).join(",");
      const command = new ShellProcess(`./scripts/rollcall --server ${members} --token admin ${line}`);
      expect(await command.ended(), command.output).toBe(0);
      return command.output;
    };
    const provide = async (name: string, version: string): Promise<ShellProcess> => {
      const port = await freePortRun([0]);
      const provider = new ShellProcess(`node ${providerFile} ${name} ${port}`);
      await provider.printed("listening");
      await operate(`register shop ${name} --host 127.0.0.1 --port ${port} --version ${version} --ttl 10m`);
      return provider;
    };
    const crash = (provider: ShellProcess): Promise<unknown> => {
      provider.signal("SIGKILL");
      return provider.ended();
    };

    const [a, b, c] = [await provide("a", "v1"), await provide("b", "v1"), await provide("c", "v1")];
    await provide("d", "v1");
    const url = await startBalancer(balancer, servers);
    const reaches = (name: string) =>
      waitFor(async () => (await call(url)) === name, { what: `${name} is called`, everyMs: 1 });
    for (const name of "abcd") await reaches(name);

    await operate("split shop v2=0 --create");
    const deploy = async (): Promise<void> => {
      await provide("canary", "v2");
      // A balancer that calls this one has heard of the canary too.
      await provide("e", "v1");
      await reaches("e");
    };
    expect(await during(url, deploy)).toEqual(["a", "b", "c", "d", "e"]);
    expect(await count(url, 2_000)).not.toHaveProperty("canary");

    const said = await operate("split shop v2=20");
    expect(said.includes("These consumers"), said).toBe(balancer.name === "HAProxy");
    await reaches("canary");
    const shared = await count(url, 2_000);
    console.log(`${balancer.name} at 20%:`, shared);
    expect(shared).not.toHaveProperty("failed");
    expect(Math.abs(shared["canary"]! - 400)).toBeLessThan(80);

    const rollBack = async (): Promise<void> => {
      await operate("split shop v2=0");
      await waitFor(async () => !("canary" in (await count(url, 100))), { what: "the canary gets no calls" });
    };
    expect(await during(url, rollBack)).not.toContain("failed");
    expect(await count(url, 2_000)).not.toHaveProperty("canary");

    const drain = async (): Promise<void> => {
      const slow: Promise<string>[] = [];
      const isRunning = (): boolean => {
        slow.push(call(`${url}/slow`));
        return a.output.includes("slow call");
      };
      await waitFor(isRunning, { what: "a has a running call" });
      await operate("drain shop/a");
      const [later, running] = await Promise.all([count(url, 100), Promise.all(slow)]);
      expect(later).not.toHaveProperty("a");
      expect(running).not.toContain("failed");
      await crash(a);
    };
    expect(await during(url, drain)).not.toContain("failed");

    await crash(b);
    expect(await count(url, 200)).not.toHaveProperty("failed");

    await Promise.all(cluster.members.map((member) => member.kill()));
    const end = performance.now() + outageMs;
    const heard = new Set<string>();
    await waitFor(async () => heard.add(await call(url)) && performance.now() > end, {
      what: "the outage ends",
    });
    expect(heard).not.toContain("failed");
    await crash(c);
    expect(await count(url, 200)).not.toHaveProperty("failed");
  },
);
