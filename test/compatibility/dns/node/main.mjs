// Finds instances with Node's own resolver. REGISTRY is `HTTP_ADDRESS/DNS_ADDRESS,DNS_ADDRESS`: nothing can register
// through DNS, so providers use the HTTP API.

import { Resolver } from "node:dns/promises";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

const [http, dns] = process.argv.at(-1).split("/");

async function provide(name) {
  const server = createServer((request, response) => response.end(name));
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const body = JSON.stringify({ host: "127.0.0.1", port: server.address().port, ttlMs: 3_000 });
  const headers = { "content-type": "application/json", authorization: `Bearer ${process.env.TOKEN}` };
  for (;;) {
    await fetch(`http://${http}/v1/services/echo/instances/${name}`, { method: "PUT", headers, body }).catch(
      console.log,
    );
    await sleep(1_000);
  }
}

async function consume() {
  const resolver = new Resolver({ timeout: 500 });
  resolver.setServers(dns.split(","));
  for (;;) {
    const listed = await resolver
      .resolveSrv("echo.service.consul")
      .catch(({ code }) => (code === "ENOTFOUND" ? [] : [code]));
    const answers = await Promise.all(
      listed
        .map(async ({ name, port }) => {
          const [address] = await resolver.resolve4(name);
          return (await fetch(`http://${address}:${port}`)).text();
        })
        .map((answer) => answer.catch(() => null)),
    );
    const names = answers.filter((name) => name !== null).sort();
    console.log(`${listed.length} listed, answers from ${names.join(" ")}`);
    await sleep(200);
  }
}

await (process.argv[2] === "provide" ? provide(process.argv[3]) : consume());
