import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { Eureka } from "eureka-js-client";

const [command, name] = process.argv.slice(2);
const registry = process.argv.at(-1).replace(/^(?!https:)/, "http://");

const server = createServer((request, response) => response.end(name));
await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));

const client = new Eureka({
  logger: { debug() {}, info() {}, warn: console.log, error: console.log },
  instance: {
    app: "echo",
    instanceId: name,
    hostName: "127.0.0.1",
    ipAddr: "127.0.0.1",
    port: { $: server.address().port, "@enabled": "true" },
    vipAddress: "echo",
    dataCenterInfo: { "@class": "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo", name: "MyOwn" },
    leaseInfo: { durationInSecs: 3 },
  },
  eureka: {
    serviceUrls: { default: [`${registry}/eureka/apps/`] },
    registerWithEureka: command === "provide",
    heartbeatInterval: 1_000,
    registryFetchInterval: 200,
  },
});
client.start();

while (command === "consume") {
  const listed = client.cache.app.ECHO ?? [];
  const answers = await Promise.all(
    listed.map(({ hostName, port }) =>
      fetch(`http://${hostName}:${port.$}`)
        .then((response) => response.text())
        .catch(() => null),
    ),
  );
  const names = answers.filter((answer) => answer !== null).sort();
  console.log(`${listed.length} listed, answers from ${names.join(" ")}`);
  await sleep(200);
}
