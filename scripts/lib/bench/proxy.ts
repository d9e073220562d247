// What a call costs in the built package's proxy, in Traefik and in nginx. All pass h2load's calls to servers in this process.

import { openFilesMax } from "../../../src/member/open-files.ts";
import { execFile, execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once, type EventEmitter } from "node:events";
import { mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, get, request, type IncomingMessage } from "node:http";
import { connect, createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { promisify } from "node:util";
import manifest from "../../../package.json" with { type: "json" };
import { TestRegistry } from "../../../src/client/testing.ts";
import { freePorts } from "../../../test/support/machine/free-ports.ts";
import { waitFor } from "../../../test/support/time/wait-for.ts";
import { cpuMsOf } from "./rounds.ts";
import { reportLimit, reportWrong } from "./verdict.ts";

const project = join(import.meta.dirname, "../../..");
const [small, large] = [Buffer.alloc(1_024, "x"), Buffer.alloc(1_024 * 1_024, "x")];

/** The ports for HTTP/1.1 and for gRPC. */
type Ports = readonly [http: number, grpc: number];

const works = {
  "GET of 1 KB": { port: 0, calls: 20_000, path: "/small", flags: ["--h1"] },
  "POST of 1 KB": { port: 0, calls: 20_000, path: "/small", flags: ["--h1", "-d", "small"] },
  "GET of 1 MB": { port: 0, calls: 1_000, path: "/large", flags: ["--h1"] },
  "gRPC of 1 KB": {
    port: 1,
    calls: 10_000,
    path: "/shop.Orders/Place",
    flags: ["-d", "small", "-H", "content-type: application/grpc", "-H", "te: trailers"],
  },
} as const;

export async function proxy({
  rounds = "5",
  count = "10000",
}: Readonly<Record<string, string | undefined>>): Promise<void> {
  execFileSync("npm", ["run", "build"], { cwd: project, stdio: "pipe" });
  using folder = mkdtempDisposableSync(join(tmpdir(), "rollcall-bench-"));
  await using stack = new AsyncDisposableStack();
  const [direct, ours, ofTraefik, ofNginx] = pairs(await freePorts(8));
  serveInstances(direct!, stack);
  writeFileSync(join(folder.path, "small"), small);
  const registry = stack.adopt(await TestRegistry.start(), (one) => one.stop());
  for (const [i, service] of ["http", "grpc"].entries()) registry.put(service, "a", { port: direct![i]! });

  const startAll = async (running: AsyncDisposableStack) => {
    const run = async (ports: Ports, program: string, ...args: string[]) => {
      const child = spawn(program, args, { cwd: folder.path, stdio: ["ignore", "ignore", "inherit"] });
      running.defer(() => stop(child));
      const isUp = async (): Promise<boolean> =>
        (await fetch(`http://127.0.0.1:${ports[0]}/small`).catch(() => null))?.ok === true;
      await waitFor(isUp, { what: `${program} passes a call` });
      return { ports, pid: child.pid! };
    };
    const ourFlags = ["proxy", `http=${ours![0]}`, `grpc=${ours![1]}`, "--server", registry.urls[0]!];
    return {
      Rollcall: await run(ours!, process.execPath, join(project, manifest.bin.rollcall), ...ourFlags),
      Traefik: await run(ofTraefik!, "traefik", ...traefikFlags(folder.path, ofTraefik!, direct!)),
      nginx: await run(ofNginx!, "nginx", ...nginxFlags(folder.path, ofNginx!, direct!)),
    };
  };

  for (const [name, { port, calls, path, flags }] of Object.entries(works)) {
    // New processes, so that the memory is that of this work.
    await using running = new AsyncDisposableStack();
    const proxies = await startAll(running);
    const load = (ports: Ports, clients: number, total: number): Promise<number> =>
      h2load(
        folder.path,
        [...flags, "-c", `${clients}`, "-n", `${total}`, `http://127.0.0.1:${ports[port]}${path}`],
        total,
      );
    const samples = Object.entries(proxies).map(([system, one]) => ({
      system,
      ...one,
      cpu: [] as number[],
      added: [] as number[],
    }));
    // The first round warms up.
    for (let round = 0; round <= Number(rounds); round += 1)
      for (const { ports, pid, cpu, added } of samples) {
        const beforeMs = cpuMsOf([pid]);
        await load(ports, 16, calls);
        cpu[round] = ((cpuMsOf([pid]) - beforeMs) * 1_000) / calls;
        added[round] = (await load(ports, 1, calls / 10)) - (await load(direct!, 1, calls / 10));
      }
    const rows = samples.map(({ system, pid, cpu, added }) => {
      const row = {
        "CPU µs": median(cpu.slice(1)),
        "added µs": median(added.slice(1)),
        "resident MiB": memoryMiB(pid, "VmRSS"),
      };
      return [system, row] as const;
    });
    console.log(`${name}: a call's processor time with 16 callers, and its added latency with one`);
    console.table(Object.fromEntries(rows));
    const [own, theirs] = rows.map(([, row]) => row);
    if (name.endsWith("1 KB") && own!["CPU µs"] > theirs!["CPU µs"])
      reportLimit(`${name} needs more CPU than in Traefik`);
    if (own!["resident MiB"] >= theirs!["resident MiB"])
      reportLimit(`${name} needs no less memory than in Traefik`);
  }
  await measureBounds((await startAll(stack)).Rollcall, Number(count));
}

/** The most memory that Rollcall's proxy has had, after each of its heaviest uses. */
async function measureBounds(
  { ports, pid }: { readonly ports: Ports; readonly pid: number },
  streams: number,
): Promise<void> {
  const report = (what: string): void =>
    console.log(`${what}: at most ${memoryMiB(pid, "VmHWM")} MiB so far`);
  const url = `http://127.0.0.1:${ports[0]}`;
  const upload = request(`${url}/echo`, { method: "POST" });
  const sent = pipeline(Readable.from(Array.from({ length: 5_000 }, () => large)), upload);
  const [echoed] = (await once(upload, "response")) as [IncomingMessage];
  let bytes = 0;
  for await (const chunk of echoed as AsyncIterable<Buffer>) bytes += chunk.length;
  await sent;
  if (bytes !== 5_000 * large.length) reportWrong(`${bytes} bytes of a body of 5 GB have come back`);
  report("A body of 5 GB, there and back");

  const session = connect(`http://127.0.0.1:${ports[1]}`, { maxSessionMemory: 1_000 });
  const headers = { ":method": "POST", ":path": "/open", "content-type": "application/grpc" };
  await openMany(streams, () => session.request(headers));
  report(`${streams} open streams of gRPC`);
  session.destroy();
  // Each takes two files of the proxy, and two of this process.
  const connections = Math.min(streams, (openFilesMax() - 1_000) >> 1);
  const events = await openMany(connections, () => get(`${url}/open`, { agent: false }));
  report(`${connections} open streams of server-sent events`);
  for (const one of events) one.destroy();
}

async function openMany<Stream extends EventEmitter>(
  count: number,
  open: () => Stream,
): Promise<readonly Stream[]> {
  const all: Stream[] = [];
  while (all.length < count) {
    const batch = Array.from({ length: Math.min(100, count - all.length) }, () =>
      open().on("error", () => {}),
    );
    const responses = await Promise.all(batch.map((one) => once(one, "response")));
    if (responses.some(([first]) => (first.statusCode ?? first[":status"]) !== 200 || "grpc-status" in first))
      reportWrong(`a stream was refused beside ${all.length} others`);
    all.push(...batch);
  }
  return all;
}

function serveInstances([httpPort, grpcPort]: Ports, stack: AsyncDisposableStack): void {
  const http = createServer({ requestTimeout: 0, keepAliveTimeout: 600_000 }, (from, to) => {
    if (from.url === "/echo") from.pipe(to);
    else if (from.url === "/open") to.flushHeaders();
    else from.resume().on("end", () => to.end(from.url === "/large" ? large : small));
  });
  const limits = { maxSessionMemory: 1_000, streamResetBurst: 1_000_000 };
  const grpc = createHttp2Server(limits).on("stream", (stream: ServerHttp2Stream) => {
    stream.on("error", () => {}).respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    stream.resume().on("end", () => stream.end(small));
  });
  http.listen({ port: httpPort, host: "127.0.0.1", backlog: 4_096 });
  grpc.listen(grpcPort, "127.0.0.1");
  stack.defer(() => {
    http.close().closeAllConnections();
    grpc.close();
  });
}

function traefikFlags(folder: string, [http, grpc]: Ports, instances: Ports): string[] {
  const urls = { http: `http://127.0.0.1:${instances[0]}`, grpc: `h2c://127.0.0.1:${instances[1]}` };
  const each = (make: (name: string, url: string) => object): object =>
    Object.fromEntries(Object.entries(urls).map(([name, url]) => [name, make(name, url)]));
  const routers = each((service) => ({ entryPoints: [service], rule: "PathPrefix(`/`)", service }));
  const services = each((_, url) => ({ loadBalancer: { servers: [{ url }] } }));
  writeFileSync(join(folder, "traefik-routes.yml"), JSON.stringify({ http: { routers, services } }));
  return [
    `--entrypoints.http.address=127.0.0.1:${http}`,
    `--entrypoints.grpc.address=127.0.0.1:${grpc}`,
    "--providers.file.filename=traefik-routes.yml",
    "--global.checknewversion=false",
  ];
}

function nginxFlags(folder: string, [http, grpc]: Ports, instances: Ports): string[] {
  const kept = "keepalive 32; keepalive_requests 100000000;";
  const config = `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off; keepalive_requests 100000000; proxy_max_temp_file_size 0;
      client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path other; uwsgi_temp_path other; scgi_temp_path other;
      upstream plain { server 127.0.0.1:${instances[0]}; ${kept} }
      upstream streams { server 127.0.0.1:${instances[1]}; ${kept} }
      server { listen 127.0.0.1:${http}; location / { proxy_pass http://plain; proxy_http_version 1.1; proxy_set_header Connection ""; } }
      server { listen 127.0.0.1:${grpc} http2; location / { grpc_pass streams; } }
    }`;
  writeFileSync(join(folder, "nginx.conf"), config);
  return ["-p", folder, "-c", "nginx.conf", "-e", "stderr"];
}

/** Resolves with the mean time of a call in microseconds, if there is one caller. */
async function h2load(folder: string, args: readonly string[], calls: number): Promise<number> {
  const { stdout } = await promisify(execFile)("h2load", args, { cwd: folder });
  if (!stdout.includes(`${calls} succeeded`) || !stdout.includes(`${calls} 2xx`))
    reportWrong(`calls have failed: h2load ${args.join(" ")}`);
  return 1e6 / Number(/([\d.]+) req\/s/.exec(stdout)![1]);
}

function* pairs(ports: readonly number[]): Generator<Ports> {
  for (let i = 0; i < ports.length; i += 2) yield [ports[i]!, ports[i + 1]!];
}

function median(values: readonly number[]): number {
  return Math.round(values.toSorted((left, right) => left - right)[values.length >> 1]!);
}

function memoryMiB(pid: number, field: string): number {
  const [, kiB] = new RegExp(`${field}:\\s+(\\d+)`).exec(readFileSync(`/proc/${pid}/status`, "utf8"))!;
  return Math.round(Number(kiB) / 1_024);
}

async function stop(child: ChildProcess): Promise<void> {
  if (child.kill("SIGKILL")) await once(child, "exit");
}
