// A process that provides an instance in each protocol, and prints its port when all are registered.
//   node provider.ts PORTS_AS_JSON ROUND...

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Ports } from "../protocols/clients.ts";
import { providers, serviceOf } from "./providers.ts";

const [given = "", ...rounds] = process.argv.slice(2);
const server = createServer((_, response) => response.end("ok\n")).listen(0, "127.0.0.1");
await once(server, "listening");
const { port } = server.address() as AddressInfo;
for (const round of rounds)
  for (const [name, provide] of Object.entries(providers))
    await provide(JSON.parse(given) as Ports, {
      service: serviceOf(name, round),
      id: `p${port}-${name}-${round}`,
      port,
    });
console.log(port);
// It must not outlive the benchmark.
process.stdin.resume().on("end", () => process.exit());
