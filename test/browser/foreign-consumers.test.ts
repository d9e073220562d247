// The wait of a drain and the warnings of a split, with the consumers of other registries.

import { Resolver } from "node:dns/promises";
import { expect, test } from "vitest";
import { grpcPortOffset } from "../../src/protocols/nacos/grpc/server.ts";
import { NacosClient } from "../support/clients/nacos-client.ts";
import { XdsClient } from "../support/clients/xds-client.ts";
import { TestCluster } from "../support/clusters/cluster.ts";
import { freePortRun, freePorts } from "../support/machine/free-ports.ts";
import { expectShown, openPage, useBrowser } from "./browser.ts";
import { Subject } from "./every-action.ts";

useBrowser();

type Ports = Readonly<Record<"native" | "consul" | "nacos" | "dns" | "xds", number>>;

interface Consumer {
  /** Begins to consume the service `web`. The function that it gives resolves with the next list. */
  readonly begin: (ports: Ports) => () => Promise<unknown>;
  readonly polls: boolean;
  /** Null if it follows every split. */
  readonly doubt: RegExp | null;
}

const get = async (port: number, path: string): Promise<unknown> =>
  (await fetch(`http://127.0.0.1:${port}${path}`, { headers: { accept: "application/json" } })).json();

const consumers: Readonly<Record<string, Consumer>> = {
  consul: {
    begin: (ports) => () => get(ports.consul, "/v1/health/service/web?passing"),
    polls: true,
    doubt: /only if they balance by weight: 127\.0\.0\.1 \(consul/,
  },
  nacos: {
    begin: (ports) => {
      const client = new NacosClient(ports.nacos + grpcPortOffset);
      client.say("ConnectionSetupRequest", {});
      return () =>
        client.ask("ServiceQueryRequest", {
          serviceName: "web",
          groupName: "DEFAULT_GROUP",
          healthyOnly: true,
        });
    },
    polls: true,
    doubt: /only if they balance by weight: 127\.0\.0\.1 \(nacos/,
  },
  eureka: {
    begin: (ports) => () => get(ports.native, "/eureka/apps"),
    polls: true,
    doubt: /ignore the split: 127\.0\.0\.1 \(eureka/,
  },
  dns: {
    begin: (ports) => {
      const resolver = new Resolver({ tries: 1, timeout: 30_000 });
      resolver.setServers([`127.0.0.1:${ports.dns}`]);
      return () => resolver.resolveSrv("web.service.consul");
    },
    polls: true,
    doubt: /only if they balance by SRV records.*127\.0\.0\.1 \(dns/,
  },
  xds: {
    begin: (ports) => {
      const client = new XdsClient(ports.xds);
      client.ask("endpoints", ["web"]);
      return () => client.take(["web"]);
    },
    polls: false,
    doubt: null,
  },
};

test.for(Object.entries(consumers))(
  "a split warns of a consumer of %s if it may not follow, and a drain waits if it polls",
  async ([protocol, { begin, polls, doubt }], context) => {
    const cluster = await TestCluster.prepare({ size: 1 });
    const member = cluster.member("n1");
    const [consul = 0, dns = 0, xds = 0] = await freePorts(3);
    const gateways = { consul, dns, xds, nacos: await freePortRun([0, grpcPortOffset]) };
    member.start(
      Object.fromEntries(
        Object.entries(gateways).map(([name, port]) => [`${name}-listen`, `127.0.0.1:${port}`]),
      ),
    );
    await cluster.ready();
    const subject = new Subject(cluster, "web");
    await subject.register("a1", { host: "127.0.0.1", port: 8_001 });
    await subject.register("a2", { host: "127.0.0.1", port: 8_002, version: "v2" });
    const next = begin({ ...gateways, native: Number(new URL(member.clientUrl).port) });
    expect(JSON.stringify(await next())).toContain("8001");

    const page = await openPage(context);
    const dialog = page.getByRole("dialog");
    const status = dialog.getByRole("status");
    const consumersRead = page.waitForResponse(/\/consumers$/);
    await page.goto(`${member.clientUrl}/#/services/default/web`);
    expect(await (await consumersRead).json()).toMatchObject({ clients: [{ protocol }] });
    await page.getByRole("button", { name: "Split the calls" }).click();
    await expectShown(doubt === null ? dialog : dialog.getByText(doubt));
    expect(await dialog.getByText("may miss its target").count()).toBe(doubt === null ? 0 : 1);
    await page.keyboard.press("Escape");

    await page.getByRole("button", { name: "Drain version v1" }).click();
    // A DNS client is awaited for only a few seconds after its last read.
    if (polls) await next();
    await dialog.getByRole("button", { name: "Drain" }).click();
    if (polls)
      await expectShown(status.getByText(`for 1 consumer to poll web again: ${protocol} at 127.0.0.1`));
    expect(JSON.stringify(await next())).toContain("8002");
    await expectShown(status.getByText(/^Done.* All consumers know\.$/));
  },
);
