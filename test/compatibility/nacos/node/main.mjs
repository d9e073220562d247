// A provider and a consumer on npm `nacos`, which speaks the HTTP API of Nacos 1.

import { createServer } from "node:http";
import { setTimeout } from "node:timers/promises";
import nacos from "nacos";

const logger = { ...console, debug() {}, info() {}, warn() {}, error() {} };
const [, , command, argument] = process.argv;
const serverAddress = process.argv.at(-1);
const login = { username: "any", password: process.env.TOKEN };
if (command === "publish") {
  const configurations = new nacos.NacosConfigClient({ serverAddr: serverAddress, ...login });
  await configurations.publishSingle("greeting", "APP", argument);
  process.exit();
}

const registry = new nacos.NacosNamingClient({ logger, serverList: serverAddress, ...login });
await registry.ready();

if (command === "provide") await provide(argument);
else await consume();

async function provide(name) {
  const server = createServer((_request, response) => response.end(name));
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const instance = { ip: "127.0.0.1", port: server.address().port };
  // If this fails, the first heartbeat registers it.
  await registry.registerInstance("echo", instance).catch((error) => console.log(error.message));
}

async function consume() {
  for (;;) {
    try {
      const listed = await registry.selectInstances("echo");
      const answers = await Promise.allSettled(
        listed.map(async ({ ip, port }) => (await fetch(`http://${ip}:${port}`)).text()),
      );
      const names = answers.flatMap(({ value }) => value ?? []).toSorted((a, b) => a.localeCompare(b));
      console.log(`${listed.length} listed, answers from ${names.join(" ")}`);
    } catch (error) {
      console.log(error.message);
    }
    await setTimeout(200);
  }
}
