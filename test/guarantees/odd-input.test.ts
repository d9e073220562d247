/** Whatever is written through one protocol, every other protocol goes on serving. `FUZZ=50` makes it a long run. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { gateways } from "../../src/base/config/gateways.ts";
import { nodesPlace, type Instance } from "../../src/state/registry/model.ts";
import { deregister, register } from "../support/values/commands.ts";
import type { LocalMember } from "../support/clusters/local-member.ts";
import { checkProperty } from "../support/property.ts";
import { allDrivers } from "./all-drivers.ts";
import { host } from "./driver.ts";
import { instanceWriters, keyWriters, oddInstance, oddKey, send, usualInstance } from "./odd-writes.ts";
import { aWorld, type Protocol } from "./world.ts";

/** Reads that show more than the drivers' lists do: every service, node, check or key. */
const wideReads: readonly (readonly [Protocol, string, object?])[] = [
  ["native", "/v1/services/web/instances?status=any"],
  ["native", "/v1/configurations"],
  ["consul", "/v1/agent/services"],
  ["consul", "/v1/agent/checks"],
  ["consul", "/v1/catalog/services"],
  ["consul", "/v1/catalog/nodes"],
  ["consul", "/v1/catalog/service/web"],
  ["consul", "/v1/health/service/web"],
  ["consul", "/v1/health/state/any"],
  ["consul", "/v1/kv/?recurse"],
  ["etcd", "/v3/kv/range", { key: "AA==", range_end: "AA==" }],
  ["nacos", "/nacos/v1/ns/instance/list?serviceName=web"],
  ["nacos", "/nacos/v1/ns/catalog/services?withInstances=true&pageNo=1&pageSize=100"],
  ["nacos", "/nacos/v1/cs/configs?search=blur&dataId=&group=&pageNo=1&pageSize=100"],
  ["eureka", "/eureka/apps"],
  ["eureka", "/eureka/apps/delta"],
  ["eureka", "/eureka/vips/web"],
  ["discovery", "/discovery/polls?appid=web"],
  ["prometheus", "/http_sd"],
  ["text", "/text/web?column=tags&status=any"],
];

/** An ordinary instance in the same service as most odd ones. Every consumer must go on finding it. */
const witness = register("witness", { host, port: 1, scheme: "tcp", ttlMs: 86_400_000 });

function othersIn({ registry }: LocalMember): readonly Instance[] {
  return ["default", nodesPlace.namespace]
    .flatMap((namespace) =>
      registry.services(namespace).flatMap(({ name }) => registry.instances(namespace, name)),
    )
    .filter(({ id }) => id !== witness.id);
}

test(
  "no write through any protocol stops a member, ends a subscription or fails a read",
  { timeout: 3_600_000 },
  async () => {
    const { leader, follower, bugs } = await aWorld(["native", ...gateways.map(({ name }) => name)]);
    const clear = (): void => {
      for (const { namespace, service, id } of othersIn(leader.member))
        leader.member.commit({ ...deregister(id, service), namespace });
    };
    leader.member.commit(witness);
    const stored = [];
    for (const [name, [protocol, write]] of Object.entries(instanceWriters)) {
      await write(leader.at(protocol), usualInstance);
      expect(othersIn(leader.member), name).not.toEqual([]);
      stored.push(...othersIn(leader.member).map(({ declared }) => declared.metadata));
      clear();
    }
    for (const [name, [protocol, write]] of Object.entries(keyWriters)) {
      const { revision } = leader.member.registry;
      await write(leader.at(protocol), ["usual", "value"]);
      expect(leader.member.registry.revision, name).toBeGreaterThan(revision);
    }
    const ended: string[] = [];
    for (const { protocol, driver } of allDrivers) {
      if ("lacks" in driver.subscribe) continue;
      const subscriber = await driver.subscribe(follower.at(protocol), "web");
      void subscriber.ended.then(() => ended.push(driver.title));
    }

    const writes = fc.record({
      // The HTTP API is in each round, because only it writes reserved metadata as it is.
      native: oddInstance(stored),
      instances: fc.array(fc.tuple(fc.constantFrom(...Object.keys(instanceWriters)), oddInstance(stored)), {
        maxLength: 8,
        size: "max",
      }),
      keys: fc.array(fc.tuple(fc.constantFrom(...Object.keys(keyWriters)), oddKey), { maxLength: 4 }),
    });
    await checkProperty("guarantees/odd-input", 40, writes, async ({ native, instances, keys }) => {
      clear();
      bugs.length = 0;
      for (const [name, instance] of [...instances, ["HTTP API", native] as const]) {
        const [protocol, write] = instanceWriters[name]!;
        await write(follower.at(protocol), instance);
      }
      for (const [name, pair] of keys) {
        const [protocol, write] = keyWriters[name]!;
        await write(follower.at(protocol), pair);
      }
      for (const {
        protocol,
        driver: { title, list },
      } of allDrivers) {
        const ports = "lacks" in list ? [1] : await list(follower.at(protocol), "web");
        expect(ports, title).toContain(1);
      }
      for (const [protocol, path, body] of wideReads) {
        const response = await send(follower.at(protocol), body === undefined ? "GET" : "POST", path, body);
        expect(response.status, `${path}: ${await response.text()}`).toBe(200);
      }
      expect({ bugs, ended }).toEqual({ bugs: [], ended: [] });
    });
  },
);
