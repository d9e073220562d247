/**
 * Example services that serve real calls, for `rollcall dev --demo`. A process of its own, which finds the members
 * in ROLLCALL_SERVER. Every few seconds one instance is replaced by a newer version, as in a deployment. Whatever
 * happens to the members, no call should fail.
 */

import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { Registry, type Registration } from "../client/registry.ts";

const services = { shop: 3, catalog: 4, cart: 3, payments: 3, search: 2, mail: 2 } as const;
const zones = ["eu-1a", "eu-1b", "eu-1c"] as const;
const callEveryMs = 20;
const deployEveryMs = 15_000;
const reportEveryMs = 5_000;

// As in main.ts: no debugger.
process.on("SIGUSR1", () => {});

// It is killed together with the cluster, so there is nobody to say goodbye to.
const registry = new Registry({ clientName: "demo", deregisterOnExit: false });

async function start(service: string, number: number, release: number): Promise<() => Promise<void>> {
  const server = createServer((_request, response) => response.end("ok\n")).listen(0, "127.0.0.1");
  const registration = await registry.register({
    service,
    id: `${service}-${number}`,
    server,
    ttlMs: 10_000,
    version: `1.${release}.0`,
    zone: zones[number % zones.length],
    tags: [number % 2 === 0 ? "blue" : "green"],
    metadata: { owner: service === "payments" ? "money" : "store" },
  });
  return async () => {
    await registration.close();
    server.close();
  };
}

/** Replaces the instances one after the other. */
async function deploy(): Promise<never> {
  const running = await Promise.all(
    Object.entries(services).flatMap(([service, size]) =>
      Array.from({ length: size }, async (_, index) => {
        const number = index + 1;
        return { service, number, stop: await start(service, number, 0) };
      }),
    ),
  );
  for (let release = 1; ; release += 1) {
    for (const instance of running) {
      await sleep(deployEveryMs);
      await instance.stop();
      instance.stop = await start(instance.service, instance.number, release);
    }
  }
}

const total = { calls: 0, failed: 0 };

async function call(service: string): Promise<void> {
  total.calls += 1;
  try {
    const response = await registry.service(service, { attemptTimeoutMs: 1_000 }).fetch("/");
    await response.text();
    if (!response.ok) throw new Error(`status ${response.status}`);
  } catch (error) {
    total.failed += 1;
    console.log(`a call to ${service} failed: ${(error as Error).message}`);
  }
}

/** In the terminal, and in the registry, so that the console shows it too. */
async function report(caller: Registration): Promise<never> {
  for (;;) {
    await sleep(reportEveryMs);
    const calls = total.calls.toLocaleString("en-US");
    console.log(`${calls} calls between the example services, ${total.failed} failed`);
    await caller.update({ metadata: { calls, failed: String(total.failed) } }).catch(() => {});
  }
}

async function callEachOther(): Promise<never> {
  await Promise.all(Object.keys(services).map((service) => registry.service(service).ready()));
  const names = Object.keys(services);
  setInterval(() => void call(names[total.calls % names.length] ?? ""), callEveryMs);
  return report(
    await registry.register({
      service: "demo-caller",
      id: "caller",
      host: "127.0.0.1",
      port: 0,
      ttlMs: 10_000,
    }),
  );
}

void deploy();
void callEachOther();
