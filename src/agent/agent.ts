/** The agent's process: wiring, start, reload and stop. */

import { ownVersion } from "../base/config/package.ts";
import { folderError, openPort, StartError } from "../base/config/start-error.ts";
import { readPem } from "../base/config/text-file.ts";
import { hostAndPort, hostOfUrl } from "../base/lib/host-and-port.ts";
import { within } from "../cluster/runtime/node-runtime.ts";
import { shuffled } from "../base/lib/shuffled.ts";
import { DnsServer, type Origin } from "../base/net/dns-server.ts";
import { isLoopback } from "../base/net/ip-address.ts";
import type { Logger } from "../base/observability/logger.ts";
import { ownAddress } from "../client/provider/own-address.ts";
import { ConfigurationError, readConfiguration, type Configuration } from "./files/folder.ts";
import { Callers } from "./forward/callers.ts";
import type { Members } from "./forward/contract.ts";
import { DnsForwarder } from "./forward/dns.ts";
import { Failover } from "./forward/failover.ts";
import { HttpFront } from "./forward/http.ts";
import type { LocalRequest } from "./local/contract.ts";
import { Machine } from "./local/machine.ts";
import { realRunner } from "./local/runner.ts";
import { createLog } from "./log.ts";
import { setupOf, type AgentFlags } from "./setup.ts";
import { notifyReady } from "./systemd.ts";
import { Uplink } from "./uplink/uplink.ts";

/** A disk that hangs must not keep the process from ending. */
const stopMs = 5_000;

/** Resolves when a signal or `consul leave` has stopped the agent. */
export async function runAgent(flags: AgentFlags): Promise<void> {
  const log = createLog();
  const stopSignal = new Promise((resolve) => process.on("SIGTERM", resolve).on("SIGINT", resolve));
  const starting = start(flags, log);
  process.on(
    "SIGHUP",
    () =>
      void starting.then(
        ({ reload }) => reload(),
        () => {},
      ),
  );
  try {
    const { stop, askedToLeave } = await starting;
    log.info({ reason: await Promise.race([stopSignal, askedToLeave]) }, "agent stopping");
    await within(stopMs, stop());
  } finally {
    await log.written();
  }
}

async function start(flags: AgentFlags, log: Logger) {
  const configuration = readFiles(flags);
  const { settings } = configuration;
  const { nodeName, dataDir, ...setup } = setupOf(flags, settings);
  for (const warning of setup.warnings) log.warn({}, warning);
  // All machines have the same list, and must not all prefer the same member.
  const members = new Failover([...shuffled(flags.server, Math.random)], log);
  const callers = new Callers(flags.clientNetworks ?? []);
  const onReload = (next: Configuration): void => {
    const { caFile } = setupOf(flags, next.settings);
    if (caFile !== null) members.trust(readCa(caFile));
    callers.useTokens(next.settings);
  };
  onReload(configuration);
  const address = setup.address ?? (await ownAddress(flags.server));
  // Early in a boot there may be only loopback. Consumers would get that address until the next restart.
  if (setup.address === null && isLoopback(address) && !flags.server.map(hostOfUrl).every(isLoopback))
    throw new StartError("This machine has no network address yet. Try again, or give one with --advertise.");

  // The ports open first, so that a second agent on this machine ends before it touches the data folder or the node.
  const wired = Promise.withResolvers<void>();
  const handleLocally = (request: LocalRequest) => wired.promise.then(() => machine.handle(request, uplink));
  const forwarding: Members = { send: (request) => wired.promise.then(() => uplink.forward(request)) };
  const dns = new DnsForwarder(forwarding, log);
  const respond = (message: Buffer, from: Origin) =>
    dns.respond(message, from, callers.admits(from.address) ? callers.dnsToken : null);
  const listeners: (HttpFront | DnsServer)[] = [];
  for (const listen of setup.http) {
    const front = new HttpFront({ members: forwarding, callers, nodeName, handleLocally, logger: log });
    await openPort("The HTTP address", listen, () => front.listen(listen));
    listeners.push(front);
  }
  for (const listen of setup.dns)
    listeners.push(
      await openPort("The DNS address", listen, () => DnsServer.open({ listen, respond, logger: log })),
    );

  const meta = settings.nodeMeta ?? {};
  const common = { members, dataDir, log };
  const runner = { ...realRunner(nodeName), sinceOutageMs: () => members.sinceOutageMs() };
  const machine = await Machine.start(
    {
      ...common,
      configuration,
      node: nodeName,
      identity: { address, meta, dns: setup.dns },
      flagToken: flags.token,
      onReload,
    },
    runner,
  ).catch((error: NodeJS.ErrnoException) => Promise.reject(folderError(dataDir ?? "", error) ?? error));
  const uplink = new Uplink({
    ...common,
    local: machine.state,
    node: { name: nodeName, address, meta },
    version: ownVersion(),
    failsOver: flags.server.length > 1,
  });
  wired.resolve();
  const ports = { http: setup.http.map(hostAndPort).join(), dns: setup.dns.map(hostAndPort).join() };
  log.info({ node: nodeName, address, ...ports }, "agent started");
  // Without waiting for the members, so that the machine also boots during an outage.
  notifyReady(log);
  void uplink.ready.then(() => {
    log.info({ node: nodeName }, "node registered");
    return warnOfOtherDatacenter(members, settings.datacenter, log);
  });

  return {
    askedToLeave: machine.askedToLeave,
    reload: async () => (await machine.reload()) ?? uplink.recheck(),
    stop: async () => {
      await Promise.all([uplink.stop(), machine.stop(), ...listeners.map((one) => one.close())]);
      members.close();
    },
  };
}

export function readFiles({ paths, enableLocalScriptChecks = false }: AgentFlags): Configuration {
  try {
    return readConfiguration({ paths, allowsScripts: enableLocalScriptChecks });
  } catch (error) {
    throw error instanceof ConfigurationError ? new StartError(error.message) : error;
  }
}

export function readCa(file: string): string {
  const pem = readPem(`The CA file ${file}`, file);
  // With an empty text, Node would trust the public authorities.
  if (!pem.includes("-----END CERTIFICATE")) throw new StartError(`The CA file ${file} has no certificate.`);
  return pem;
}

/** Programs that name the data center, in `?dc=` or in DNS, would find nothing. */
async function warnOfOtherDatacenter(
  members: Members,
  datacenter: string | undefined,
  log: Logger,
): Promise<void> {
  if (datacenter === undefined) return;
  const response = await members
    .send({ method: "GET", path: "/v1/catalog/datacenters?stale", token: "" })
    .catch(() => null);
  if (response?.status === 200 && !response.body.toString().startsWith(`["${datacenter.toLowerCase()}"`))
    log.warn(
      { datacenter },
      "the members have another data center than the files: set their --consul-datacenter",
    );
}
