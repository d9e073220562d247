// Many clients of Nacos 2 on one member. Each has its own connection, provides an instance, and follows a service.
// While nothing changes they only send their health checks; then instances change, and all subscribers are notified.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { prefixBytes } from "../../../src/serving/listeners/grpc/framing.ts";
import { withPrefix } from "../../../test/support/grpc-frame.ts";
import { fieldsOf, payload, typeOf } from "../../../src/protocols/nacos/payload.ts";
import { grpcPortOffset } from "../../../src/protocols/nacos/server.ts";
import { freePortRun } from "../../../test/support/free-ports.ts";
import { BenchCluster, residentBytes, toMiB } from "./cluster.ts";
import {
  callHeaders,
  connectionPreface,
  endStream,
  frame,
  frameTypes,
  FrameReader,
  messagesIn,
} from "./http2-frames.ts";
import { cpuMsOf } from "./rounds.ts";

/** As many clients provide each service, and as many follow it. */
const perService = 20;
/** As clients do it. */
const checkEveryMs = 5_000;
/** How many connect at a time. */
const connecting = 100;
const changeEveryMs = 100;

/** While all connect, an overloaded member refuses a few requests. Real clients repeat them. */
const failedPartMax = 0.001;

export async function nacos(options: Readonly<Record<string, string | undefined>>): Promise<boolean> {
  const count = Number(options["clients"] ?? 10_000);
  const seconds = Number(options["seconds"] ?? 20);
  const port = await freePortRun([0, grpcPortOffset]);
  if (options["protocol"] === "bare-grpc") return runBare(port, count, seconds);
  const flags = { "nacos-listen": `127.0.0.1:${port}` };
  const cluster = await BenchCluster.start({ members: 1, flags });
  try {
    return await run(cluster.members[0]!.pid, port + grpcPortOffset, count, seconds);
  } finally {
    await cluster.end();
  }
}

async function runBare(port: number, count: number, seconds: number): Promise<boolean> {
  const script = fileURLToPath(new URL("bare-grpc.ts", import.meta.url));
  const server = spawn(process.execPath, [script, String(port)], { stdio: ["ignore", "pipe", "inherit"] });
  try {
    await once(server.stdout, "data");
    return await run(server.pid!, port, count, seconds);
  } finally {
    server.kill();
  }
}

async function run(pid: number, port: number, count: number, seconds: number): Promise<boolean> {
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
  return failed <= count * failedPartMax;
}

function serviceOf(number: number, count: number): string {
  return `service${number % Math.ceil(count / perService)}`;
}

class Client {
  pushes = 0;
  failed = 0;
  readonly #socket: Socket;
  readonly #timer: NodeJS.Timeout;
  /** The calls without a response, by their streams. */
  readonly #asked = new Map<number, () => void>();
  #lastStream = 1;

  constructor(port: number) {
    this.#socket = connect({ host: "127.0.0.1", port, noDelay: true });
    const frames = new FrameReader(({ type, flags, stream, payload: content }) => {
      if (type === frameTypes.data) for (const message of messagesIn(content)) this.#hear(stream, message);
      if ((flags & endStream) !== 0 && type !== frameTypes.settings) this.#ended(stream);
    });
    this.#socket.on("data", (chunk: Buffer) => frames.take(chunk));
    this.#socket.on("close", () => {
      for (const stream of [1, ...this.#asked.keys()]) this.#ended(stream);
    });
    const setup = encode("ConnectionSetupRequest", { labels: { source: "sdk", module: "naming" } });
    this.#socket.write(
      Buffer.concat([
        connectionPreface,
        callHeaders(1, "/BiRequestStream/requestBiStream"),
        frame(frameTypes.data, 0, 1, setup),
      ]),
    );
    this.#timer = setInterval(() => void this.#ask(healthCheck), checkEveryMs);
  }

  provide(serviceName: string, number: number, version: number): Promise<void> {
    const ip = `10.0.${number >> 8}.${number & 255}`;
    const instance = { ip, port: 80, metadata: { version: String(version) } };
    return this.#ask(encode("InstanceRequest", { serviceName, type: "registerInstance", instance }));
  }

  follow(serviceName: string): Promise<void> {
    return this.#ask(encode("SubscribeServiceRequest", { serviceName, subscribe: true, clusters: "" }));
  }

  close(): void {
    clearInterval(this.#timer);
    this.#socket.removeAllListeners("close").destroy();
  }

  /** Resolves when there is a response. A failure is counted. */
  #ask(message: Buffer): Promise<void> {
    this.#lastStream += 2;
    const stream = this.#lastStream;
    const headers = callHeaders(stream, "/Request/request");
    this.#socket.write(Buffer.concat([headers, frame(frameTypes.data, endStream, stream, message)]));
    return new Promise((resolve) => this.#asked.set(stream, resolve));
  }

  #hear(stream: number, message: Buffer): void {
    const said = payload.decode(message.subarray(prefixBytes));
    if (stream !== 1) {
      if (typeOf(said) === "ErrorResponse") this.failed += 1;
      this.#asked.get(stream)?.();
      this.#asked.delete(stream);
    } else if (typeOf(said) === "NotifySubscriberRequest") {
      this.pushes += 1;
      const { requestId } = fieldsOf(said) as { readonly requestId: string };
      const response = encode("NotifySubscriberResponse", { resultCode: 200, requestId });
      this.#socket.write(frame(frameTypes.data, 0, 1, response));
    }
  }

  /** Without a response, or for good. */
  #ended(stream: number): void {
    const resolve = this.#asked.get(stream);
    if (resolve === undefined && stream !== 1) return;
    this.failed += 1;
    this.#asked.delete(stream);
    resolve?.();
  }
}

function encode(type: string, fields: object): Buffer {
  const value = Buffer.from(JSON.stringify(fields));
  return withPrefix(payload.encode({ metadata: { type }, body: { value } }));
}

const healthCheck = encode("HealthCheckRequest", {});
