/** Starts Consul and Rollcall on two machines each, for the tests that compare them. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { machines, type Request } from "./random-requests.ts";

/** The URL that the clients of each machine use. */
export type Agents = Readonly<Record<Request["machine"], string>>;

/** A server on the first machine, and a client agent on the second. */
export async function startConsul(): Promise<Agents> {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-consul-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const [http, server, serf_lan] = await freePorts(3);
  for (const [i, machine] of machines.entries()) {
    const config = {
      node_name: machine,
      bind_addr: machine,
      client_addr: machine,
      data_dir: join(folder, machine),
      ports: { http, server, serf_lan, serf_wan: -1, dns: -1 },
      ...(i === 0
        ? { server: true, bootstrap: true }
        : { retry_join: [`${machines[0]}:${serf_lan}`], retry_interval: "1s" }),
      // Otherwise a new output reaches the catalog minutes later.
      check_update_interval: "0s",
      disable_update_check: true,
      log_level: "err",
    };
    writeFileSync(join(folder, `${machine}.json`), JSON.stringify(config));
    new ShellProcess(`consul agent -config-file ${folder}/${machine}.json`);
  }
  const agents = { "127.0.0.1": `http://127.0.0.1:${http}`, "127.0.0.2": `http://127.0.0.2:${http}` };
  const isSynced = async (): Promise<boolean> => {
    const nodes = (await (await fetch(`${agents["127.0.0.2"]}/v1/catalog/nodes`)).json()) as {
      Meta: unknown;
    }[];
    return nodes.filter(({ Meta }) => Meta !== null).length === machines.length;
  };
  await waitFor(() => isSynced().catch(() => false), { what: "both agents are in the catalog" });
  return agents;
}

/**
 * A client at a loopback address counts as being on the machine of the member that it asks. There are no tokens,
 * because the Consul that it is compared with has no ACLs.
 */
export async function startRollcall(): Promise<Agents> {
  const cluster = await TestCluster.prepare({ size: machines.length, flags: steadyLeader });
  const ports = await freePorts(machines.length);
  for (const [i, member] of cluster.members.entries())
    member.start({
      "consul-listen": `${machines[i]}:${ports[i]}`,
      advertise: member.clientUrl.replace("127.0.0.1", machines[i]!),
    });
  await cluster.ready();
  return { "127.0.0.1": `http://127.0.0.1:${ports[0]}`, "127.0.0.2": `http://127.0.0.2:${ports[1]}` };
}
