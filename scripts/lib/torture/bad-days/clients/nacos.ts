/** Imitates Nacos' Java client 2.5: the connection is the sign of life, and a task repeats its request on a new one. */

import { setTimeout as sleep } from "node:timers/promises";
import { NacosSession } from "../../../../../test/support/clients/nacos-client.ts";
import { checkEveryMs } from "../../../bench/nacos-connection.ts";
import { java } from "../../../bench/nacos-client.ts";
import { repeat, within, type Protocol, type Target, urlOf } from "./protocol.ts";

const retryMsMax = 5_000;

interface ServiceInfo {
  readonly lastRefTime: number;
  readonly hosts: readonly { readonly ip: string; readonly port: number; readonly healthy: boolean }[];
}

type Take = (list: ServiceInfo) => void;

function succeeds(session: NacosSession, type: string, fields?: object): Promise<boolean> {
  return within(java.timeoutMs, session.ask(type, fields)).then(
    ([, { resultCode }]) => resultCode === 200,
    () => false,
  );
}

async function connect(site: Target): Promise<NacosSession> {
  for (let attempt = 1; ; attempt += 1) {
    const session = new NacosSession(urlOf(site, "nacosGrpc"));
    session.accessToken = site.token;
    if (await succeeds(session, "ServerCheckRequest")) {
      session.say("ConnectionSetupRequest", { labels: { source: "sdk", module: "naming" } });
      return session;
    }
    session.kill();
    await sleep(Math.min(attempt * java.retryMs, retryMsMax));
  }
}

async function hear(session: NacosSession, take: Take): Promise<void> {
  for (;;) {
    const [type, { requestId, serviceInfo }] = await session.heard();
    session.say(type.replace("Request", "Response"), { requestId, resultCode: 200 });
    if (type === "ConnectResetRequest") return;
    if (serviceInfo !== undefined) take(serviceInfo as ServiceInfo);
  }
}

async function untilUnhealthy(session: NacosSession): Promise<void> {
  for (let failures = 0; failures < java.healthChecks;) {
    if (failures === 0) await sleep(checkEveryMs);
    failures = (await succeeds(session, "HealthCheckRequest")) ? 0 : failures + 1;
  }
}

async function run(
  site: Target,
  type: string,
  fields: object,
  { take = () => {}, signal }: { readonly take?: Take; readonly signal?: AbortSignal },
): Promise<void> {
  let session = await connect(site);
  let doneOn: NacosSession | null = null;
  void repeat(
    java.redoEveryMs,
    async () => {
      const asked = session;
      if (asked !== doneOn && (await succeeds(asked, type, fields))) doneOn = asked;
    },
    signal,
  );
  for (;;) {
    const old = session;
    await Promise.race([hear(old, take).catch(() => {}), untilUnhealthy(old)]);
    if (signal?.aborted === true) return old.kill();
    session = await connect(site);
    old.kill();
  }
}

export const nacos: Protocol = {
  title: "Nacos",
  hasNamespaces: true,
  ttlMs: 30_000,
  lingerMs: 250,
  provide: (site, { service, host, port, signal }) =>
    run(
      site,
      "InstanceRequest",
      {
        serviceName: service,
        type: "registerInstance",
        instance: { ip: host, port },
      },
      { signal },
    ),
  consume(site, { service: serviceName }, deliver) {
    let newest = 0;
    return run(
      site,
      "SubscribeServiceRequest",
      { serviceName, subscribe: true },
      {
        take({ lastRefTime, hosts }) {
          if (lastRefTime < newest) return;
          newest = lastRefTime;
          deliver(hosts.filter(({ healthy }) => healthy).map(({ ip, port }) => `${ip}:${port}`));
        },
      },
    );
  },
};
