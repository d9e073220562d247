// A provider and a consumer on the npm package `consul`. The provider has a check by TTL.

import Consul from "consul";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

const [host, port] = process.argv.at(-1).split(":");
const registry = new Consul({ host, port, defaults: { token: process.env.TOKEN } });

async function provide(name) {
  const server = createServer((request, response) => response.end(name));
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const service = {
    id: name,
    name: "echo",
    address: "127.0.0.1",
    port: server.address().port,
    check: { ttl: "5s", deregistercriticalserviceafter: "1m" },
  };
  let isRegistered = false;
  for (;;) {
    try {
      if (!isRegistered) await registry.agent.service.register(service);
      isRegistered = true;
      await registry.agent.check.pass(`service:${name}`);
    } catch (error) {
      console.log(error.message);
      isRegistered = error.statusCode !== 404;
    }
    await sleep(1_000);
  }
}

function consume() {
  let instances = [];
  const watch = registry.watch({
    method: registry.health.service,
    options: { service: "echo", passing: true },
    backoffFactor: 100,
  });
  watch.on("change", (entries) => (instances = entries.map(({ Service }) => Service)));
  watch.on("error", ({ message }) => console.log(message));
  setInterval(async () => {
    const calls = instances.map(async ({ Address, Port }) =>
      (await fetch(`http://${Address}:${Port}`)).text(),
    );
    const names = (await Promise.allSettled(calls))
      .flatMap(({ value }) => value ?? [])
      .sort((a, b) => a.localeCompare(b));
    console.log(`${calls.length} listed, answers from ${names.join(" ")}`);
  }, 200);
}

await (process.argv[2] === "provide" ? provide(process.argv[3]) : consume());
