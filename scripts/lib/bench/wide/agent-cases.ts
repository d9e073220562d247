// A real agent: its start, its return after the member has lost its node, and the reads that it forwards.

import { Resolver } from "node:dns/promises";
import { writeFileSync } from "node:fs";
import { machineLimits } from "../../../../src/agent/files/definitions.ts";
import { freePorts } from "../../../../test/support/machine/free-ports.ts";
import { waitFor } from "../../../../test/support/time/wait-for.ts";
import { entryBytes, type Case } from "./case.ts";
import { send } from "./http-cases.ts";
import type { LargeMember } from "./large-member.ts";
import { service } from "./shapes.ts";
import { StartedCommand } from "./started-command.ts";

const node = "machine";

export async function agentCases({ ports, folder, count }: LargeMember): Promise<Case[]> {
  const [http = 0, dns = 0] = await freePorts(2);
  // At the default size, the most that an agent can have.
  const many = Math.min(Math.ceil(count / 25), machineLimits.services);
  let agent: StartedCommand | undefined;
  let names: readonly string[] = [];

  const start = async (services: number): Promise<void> => {
    names = Array.from({ length: services }, (_, i) => `local-${i}`);
    const check = { ttl: "1h", status: "passing" };
    const all = names.map((name, i) => ({ name, port: 1_024 + i, check }));
    writeFileSync(`${folder}/services.json`, JSON.stringify({ services: all }));
    const own = `--node ${node} --advertise 127.9.9.6 --http-port ${http} --dns-port ${dns}`;
    const line = `agent --config-file services.json --server 127.0.0.1:${ports.consul} ${own}`;
    agent = new StartedCommand(line, folder);
    await agent.logged(/node registered/);
  };
  const lengthOf = async (path: string): Promise<number> =>
    ((await (await fetch(`http://127.0.0.1:${ports.consul}/v1/${path}`)).json()) as unknown[]).length;
  const removeNode = () => send(ports.consul, "PUT", "/v1/catalog/deregister", { body: { Node: node } });
  const finish = async (): Promise<void> => {
    const checks = await lengthOf(`health/node/${node}`).finally(() => agent?.stop());
    await removeNode();
    // The node has a check of its own.
    if (checks !== names.length + 1) throw new Error(`${checks} checks for ${names.length} services`);
  };

  const syncs: Pick<Case, "name" | "prepare" | "run">[] = [
    { name: "start", run: () => start(many).then(() => entryBytes * many) },
    {
      name: "after the member has lost its node",
      prepare: async () => {
        await start(many);
        // Otherwise it might notice the loss before the measurement begins.
        agent!.signal("SIGSTOP");
        await removeNode();
      },
      run: async () => {
        agent!.signal("SIGCONT");
        const isBack = async () => (await lengthOf(`health/service/${names.at(-1)}?passing`)) > 0;
        await waitFor(isBack, { what: "the last service is back", everyMs: 200, withinMs: 300_000 });
        return entryBytes * many;
      },
    },
  ];

  const resolver = new Resolver({ tries: 1, timeout: 30_000 });
  resolver.setServers([`127.0.0.1:${dns}`]);
  const resolve = async (type: "A" | "SRV") =>
    JSON.stringify(await resolver.resolve(`${service}.service.consul`, type)).length;
  // DNS travels over the Consul port, and `near` uses the agent's node. Other reads reach the member as they are.
  const reads = Object.entries({
    "dns A": () => resolve("A"),
    "dns SRV": () => resolve("SRV"),
    "health/service near=_agent": () => send(http, "GET", `/v1/health/service/${service}?near=_agent`),
  }).map(([name, run]) => ({ name, run, prepare: () => start(1).then(run) }));

  return [...syncs.map((one) => ({ ...one, isAlone: true as const })), ...reads].map((one) => ({
    ...one,
    name: `rollcall agent, ${one.name}`,
    kind: "process",
    finish,
  }));
}
