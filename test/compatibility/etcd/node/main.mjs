// Providers and a consumer that find each other through keys with leases, with npm `etcd3`.

import { createServer } from "node:http";
import { setTimeout } from "node:timers/promises";
import { Etcd3 } from "etcd3";

const hosts = process.argv.at(-1).split(",");
const registry = new Etcd3({
  hosts: hosts.map((host) => `http://${host}`),
  auth: { username: "any", password: process.env.TOKEN },
});
const prefix = "compatibility/node/";

if (process.argv[2] === "provide") await provide(process.argv[3]);
else await consume();

async function provide(name) {
  const server = createServer((_request, response) => response.end(name));
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  for (;;) {
    const lease = registry.lease(3);
    const lost = new Promise((resolve) => lease.once("lost", resolve));
    try {
      await lease.put(prefix + name).value(`http://127.0.0.1:${server.address().port}`);
      await lost;
    } catch (error) {
      console.log(error.message);
      await setTimeout(500);
    }
  }
}

async function consume() {
  for (;;) {
    try {
      const listed = Object.values(await registry.getAll().prefix(prefix).strings());
      const answers = await Promise.allSettled(listed.map(async (url) => (await fetch(url)).text()));
      const names = answers.flatMap(({ value }) => value ?? []).toSorted((a, b) => a.localeCompare(b));
      console.log(`${listed.length} listed, answers from ${names.join(" ")}`);
    } catch (error) {
      console.log(error.message);
    }
    await setTimeout(200);
  }
}
