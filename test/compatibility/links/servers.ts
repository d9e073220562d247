/** The real registries, each alone on loopback, and without data at each start. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished, type TestContext } from "vitest";
import type { OldRegistry } from "../../links/move.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { needs } from "../../support/needs.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { ZooKeeperClient } from "../../support/clients/zookeeper-client.ts";
import { build } from "../clients.ts";

export function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-link-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

async function start(
  port: number,
  command: (folder: string) => string,
  isReady: () => Promise<boolean>,
): Promise<OldRegistry> {
  const run = async (): Promise<ShellProcess> => {
    const started = new ShellProcess(command(temporaryFolder()));
    await waitFor(isReady, { what: `${started.command} is ready`, everyMs: 100, withinMs: 120_000 });
    return started;
  };
  let server = await run();
  const restartEmpty = async (): Promise<void> => {
    server.signal("SIGKILL");
    await server.ended();
    server = await run();
  };
  return { at: `127.0.0.1:${port}`, restartEmpty };
}

const responds = (port: number, path: string, text: string) => async (): Promise<boolean> =>
  (await (await fetch(`http://127.0.0.1:${port}${path}`)).text()).includes(text);

/** With `rootToken` it has ACLs, which deny by default. */
export async function startConsul(context: TestContext, rootToken?: string): Promise<OldRegistry> {
  needs(context, "consul");
  const [http = 0, server, serf] = await freePorts(3);
  const ports = `ports { http = ${http}, server = ${server}, serf_lan = ${serf}, serf_wan = -1, dns = -1, grpc = -1 }`;
  const command = `consul agent -dev -node old -bind 127.0.0.1 -client 127.0.0.1 -log-level err -hcl '${ports}' -hcl disable_update_check=true`;
  if (rootToken === undefined)
    return start(http, () => command, responds(http, "/v1/catalog/services", '"consul"'));
  const acl = `acl { enabled = true, default_policy = "deny", tokens { master = "${rootToken}", agent = "${rootToken}" } }`;
  // Consul starts with its legacy ACLs, which have no policies.
  const isReady = responds(http, `/v1/acl/policies?token=${rootToken}`, "global-management");
  return start(http, () => `${command} -hcl '${acl}'`, isReady);
}

export async function startEtcd(context: TestContext): Promise<OldRegistry> {
  needs(context, "etcd");
  const [port = 0, peerPort] = await freePorts(2);
  const [clients, peers] = [port, peerPort].map((one) => `http://127.0.0.1:${one}`);
  const urls = `--listen-client-urls ${clients} --advertise-client-urls ${clients} --listen-peer-urls ${peers} --initial-advertise-peer-urls ${peers}`;
  const command = (folder: string) =>
    `etcd --data-dir ${folder} --logger zap --log-level error ${urls} --initial-cluster default=${peers}`;
  return start(port, command, responds(port, "/health", '"true"'));
}

export async function startZooKeeper(context: TestContext): Promise<OldRegistry> {
  const classes = /-cp '([^']*)'/.exec(build(context, "zookeeper/server"))?.[1] ?? "";
  const [port = 0] = await freePorts(1);
  const command = (folder: string): string => {
    const lines = [
      `dataDir=${folder}`,
      `clientPort=${port}`,
      "clientPortAddress=127.0.0.1",
      "maxSessionTimeout=300000",
    ];
    writeFileSync(join(folder, "zoo.cfg"), [...lines, "forceSync=no", "admin.enableServer=false"].join("\n"));
    return `java -XX:TieredStopAtLevel=1 -cp '${classes}' org.apache.zookeeper.server.ZooKeeperServerMain ${folder}/zoo.cfg`;
  };
  return start(port, command, async () => {
    const client = new ZooKeeperClient(port);
    // While it starts, ZooKeeper may forget a client.
    setTimeout(() => client.disconnect(), 1_000);
    return (await client.start()).session.id !== 0n;
  });
}

/** With the cache of its lists, which the link has to see through, but renewed sooner than after 30 s. 0: no cache. */
export async function startEureka(context: TestContext, cachedMs = 2_000): Promise<OldRegistry> {
  const cache = `-Deureka.server.use-read-only-response-cache=${cachedMs > 0} -Deureka.server.response-cache-update-interval-ms=${cachedMs}`;
  const command = build(context, "eureka/server").replace("java ", `java ${cache} `);
  const [port = 0] = await freePorts(1);
  return start(port, () => `${command} ${port}`, responds(port, "/eureka/apps", "apps__hashcode"));
}
