/** The rows of the matrix: what holds at every port. Each row says which abilities of a driver it needs. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, vi } from "vitest";
import type { GrantsJson } from "../../src/lib/access-token.ts";
import { effective, type Instance } from "../../src/registry/model.ts";
import { deregister, register } from "../support/commands.ts";
import type { LocalMember } from "../support/local-member.ts";
import { host, type Driver, type Guarantee, type Lacking } from "./driver.ts";
import { admin, aToken, aWorld, type Protocol, type Side } from "./world.ts";

export type Ability = "list" | "provide" | "subscribe" | "store";

/** A row may use the abilities that it needs, and those that it finds with `can`. */
type Able = Driver & { readonly [Name in Ability]: Exclude<Driver[Name], Lacking> };

export interface Row {
  readonly sentence: string;
  readonly needs: readonly Ability[];
  check(driver: Able, protocol: Protocol): Promise<void>;
}

export function lackOf(driver: Driver, ability: Ability): string | null {
  const offered = driver[ability];
  return "lacks" in offered ? offered.lacks : null;
}

function can(driver: Driver, ability: Ability): boolean {
  return lackOf(driver, ability) === null;
}

/** Writes an instance into the log, as another member would. */
function commit(member: LocalMember, port: number, { service = "web", namespace = "default" } = {}): void {
  const command = {
    ...register(`i${port}`, { host, port, scheme: "tcp", ttlMs: 600_000 }, service),
    namespace,
  };
  expect(member.commit(command).ok).toBe(true);
}

/** Of every spelling, because some protocols ignore case. */
function instancesOf({ registry }: LocalMember, service = "web", namespace = "default"): readonly Instance[] {
  return registry.spellings(namespace, service).flatMap((name) => registry.instances(namespace, name));
}

function portsOf(member: LocalMember, service = "web", namespace = "default"): readonly number[] {
  return instancesOf(member, service, namespace).map(({ declared }) => declared.port);
}

async function drain(side: Side<LocalMember>, { service, id }: Instance): Promise<unknown> {
  const path = `/v1/services/${service}/instances/${encodeURIComponent(id)}/drain`;
  return (await side.ask("POST", path, { waitMs: 30_000 })).json();
}

/** The sum of a metric over the series of a protocol that match. */
async function metric(
  side: Side<LocalMember>,
  name: string,
  protocol: Protocol,
  labels = /./,
): Promise<number> {
  // Not over HTTP, which would be a request of the native protocol.
  const lines = (await side.core.metrics.render()).split("\n");
  return lines
    .filter(
      (line) => line.startsWith(`${name}{`) && line.includes(`protocol="${protocol}"`) && labels.test(line),
    )
    .reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
}

function subscriptions(side: Side<LocalMember>, protocol: Protocol): Promise<number> {
  return metric(side, "rollcall_subscriptions", protocol);
}

/** Enough for a client in this process to read what was sent to it. No timer of the member is waited for. */
async function untilRead(): Promise<void> {
  for (let turn = 0; turn < 10; turn += 1) await nextTurn();
}

/** Each protocol has its own words for a refusal. */
function outcomeOf(request: Promise<unknown>): Promise<"accepted" | "refused"> {
  return request.then(
    () => "accepted",
    () => "refused",
  );
}

const requests = "rollcall_http_request_duration_seconds";

function teamGrants(driver: Driver, prefix: string): GrantsJson {
  const keys = [prefix, ...(driver.keysOf?.(prefix) ?? [])].map((one) => `keys:${one}`);
  return { read: ["services"], write: [`services:${prefix}`, `configurations:${prefix}`, ...keys] };
}

export const rows: Readonly<Record<Guarantee, Row>> = {
  writesInLog: {
    sentence: "an acknowledged registration is in the log, also at a member that lags or is cut off",
    needs: ["provide"],
    check: async ({ provide }, protocol) => {
      const { leader, follower } = await aWorld([protocol]);
      await provide(follower.at(protocol), "web", 1);
      const [first] = instancesOf(leader.member);
      follower.member.isLagging = true;
      leader.member.commit(deregister(first!.id, first!.service));
      await provide(follower.at(protocol), "web", 1);
      expect(portsOf(leader.member)).toEqual([1]);
      follower.member.cutOff();
      expect(await outcomeOf(provide(follower.at(protocol), "web", 1))).toBe("refused");
    },
  },

  storesInLog: {
    sentence: "an acknowledged value is in the log, also at a member that lags, starts or is cut off",
    needs: ["store"],
    check: async ({ store }, protocol) => {
      const { leader, follower } = await aWorld([protocol]);
      await store.put(follower.at(protocol), "k", "old");
      follower.member.isLagging = true;
      await store.put(leader.at(protocol), "k", "new");
      await store.put(follower.at(protocol), "k", "old");
      expect(await store.get(leader.at(protocol), "k")).toBe("old");
      follower.member.cutOff();
      expect(await outcomeOf(store.put(follower.at(protocol), "k", "old"))).toBe("refused");
      follower.member.starts();
      expect(await outcomeOf(store.put(follower.at(protocol), "k", "old"))).toBe("refused");
    },
  },

  sendsSubscribersAway: {
    sentence: "a member without a majority sends subscribers elsewhere, and they keep their lists",
    needs: ["subscribe"],
    check: async ({ subscribe }, protocol) => {
      const { leader, follower } = await aWorld([protocol]);
      commit(leader.member, 1);
      const subscriber = await subscribe(follower.at(protocol), "web");
      follower.member.cutOff();
      await subscriber.ended;
      expect(subscriber.ports()).toEqual([1]);
    },
  },

  sendsProvidersAway: {
    sentence: "a member without a majority sends providers elsewhere, and leaves them their leases",
    needs: ["provide"],
    check: async ({ provide }, protocol) => {
      const { leader, follower } = await aWorld([protocol]);
      const provider = await provide(follower.at(protocol), "web", 1);
      follower.member.cutOff();
      // A client without a connection moves when its next request is refused.
      if (provider.ended === undefined) expect(await outcomeOf(provider.reconnect())).toBe("refused");
      else await provider.ended;
      follower.member.leaderId = leader.member.id;
      await untilRead();
      expect(instancesOf(leader.member)).toMatchObject([{ declared: { port: 1 }, suspect: false }]);
    },
  },

  readsWithoutMajority: {
    sentence: "reads go on when no member has a majority",
    needs: ["list"],
    check: async (driver, protocol) => {
      const { leader, follower } = await aWorld([protocol]);
      commit(leader.member, 1);
      const isSentAway = can(driver, "subscribe") && driver.exceptions.sendsSubscribersAway === undefined;
      const subscriber = isSentAway ? await driver.subscribe(follower.at(protocol), "web") : null;
      follower.member.cutOff();
      follower.member.stale = 600_000;
      await subscriber?.ended;
      await expect.poll(() => driver.list(follower.at(protocol), "web")).toEqual([1]);
    },
  },

  startingMember: {
    sentence: 'a starting member never answers "does not exist"',
    needs: ["list"],
    check: async (driver, protocol) => {
      const { leader, follower } = await aWorld([protocol]);
      follower.member.starts();
      commit(leader.member, 1);
      expect(await driver.list(leader.at(protocol), "web")).toEqual([1]);
      expect(await outcomeOf(driver.list(follower.at(protocol), "web"))).toBe("refused");
      if (!can(driver, "store")) return;
      await driver.store.put(leader.at(protocol), "k", "v");
      expect(await outcomeOf(driver.store.get(follower.at(protocol), "k"))).toBe("refused");
    },
  },

  endsSubscribers: {
    sentence: "the subscriptions of a removed token end within 2 s",
    needs: ["subscribe"],
    check: async ({ subscribe }, protocol) => {
      const { leader } = await aWorld([protocol], [aToken("gone")]);
      commit(leader.member, 1);
      const staying = await subscribe(leader.at(protocol), "web");
      const before = await subscriptions(leader, protocol);
      const gone = await subscribe(leader.at(protocol, "gone"), "web");
      await expect.poll(() => subscriptions(leader, protocol)).toBeGreaterThan(before);
      const removedAtMs = performance.now();
      leader.core.setTokens([admin]);
      commit(leader.member, 2);
      await gone.ended;
      expect(performance.now() - removedAtMs).toBeLessThan(2_000);
      await expect.poll(() => staying.ports().length).toBe(2);
      expect(gone.ports()).toEqual([1]);
    },
  },

  endsProviders: {
    sentence: "a removed token keeps no instance alive",
    needs: ["provide"],
    check: async ({ provide }, protocol) => {
      const { leader } = await aWorld([protocol], [aToken("gone")]);
      const provider = await provide(leader.at(protocol, "gone"), "web", 1);
      const removedAtMs = performance.now();
      leader.core.setTokens([admin]);
      await provider.ended;
      expect(performance.now() - removedAtMs).toBeLessThan(2_000);
      expect(await outcomeOf(provider.reconnect())).toBe("refused");
    },
  },

  namespaces: {
    sentence: "namespaces never mix, in reads or in watches",
    needs: ["list"],
    check: async (driver, protocol) => {
      const { leader } = await aWorld([protocol]);
      commit(leader.member, 1);
      commit(leader.member, 91, { namespace: "staging" });
      expect(await driver.list(leader.at(protocol), "web")).toEqual([1]);
      if (!can(driver, "subscribe")) return;
      const subscriber = await driver.subscribe(leader.at(protocol), "web");
      commit(leader.member, 92, { namespace: "staging" });
      commit(leader.member, 2);
      await expect.poll(() => subscriber.ports()).toContain(2);
      expect(subscriber.ports().toSorted((a, b) => a - b)).toEqual([1, 2]);
    },
  },

  tokenNamespace: {
    sentence: "a token that is limited to one namespace uses it by default",
    needs: ["list"],
    check: async (driver, protocol) => {
      const keys = (driver.keysOf?.("web") ?? []).map((prefix) => `keys:${prefix}`);
      const { leader } = await aWorld(
        [protocol],
        [aToken("staging", { write: ["staging/services", ...keys] })],
      );
      const at = leader.at(protocol, "staging");
      commit(leader.member, 1);
      if (can(driver, "provide")) await driver.provide(at, "web", 91);
      else commit(leader.member, 91, { namespace: "staging" });
      expect([portsOf(leader.member), portsOf(leader.member, "web", "staging")]).toEqual([[1], [91]]);
      expect(await driver.list(at, "web")).toEqual([91]);
    },
  },

  drainWaits: {
    sentence: "a drain waits for the subscribers",
    needs: ["subscribe"],
    check: async ({ subscribe }, protocol) => {
      const { leader } = await aWorld([protocol]);
      commit(leader.member, 1);
      const subscriber = await subscribe(leader.at(protocol), "web");
      // Right after a push, a gateway may gather further changes for a while.
      commit(leader.member, 2);
      await expect.poll(() => subscriber.ports().length).toBe(2);
      await expect.poll(() => subscriptions(leader, protocol)).toBeGreaterThan(0);
      const before = subscriber.notices();
      expect(await drain(leader, instancesOf(leader.member)[0]!)).toMatchObject({ propagated: true });
      await untilRead();
      expect(subscriber.notices()).toBeGreaterThan(before);
      await expect.poll(() => subscriber.ports()).toEqual([2]);
    },
  },

  drainSurvives: {
    sentence: "a drain survives the provider's reconnect",
    needs: ["provide"],
    check: async ({ provide }, protocol) => {
      const { leader } = await aWorld([protocol]);
      const provider = await provide(leader.at(protocol), "web", 1);
      await drain(leader, instancesOf(leader.member)[0]!);
      await provider.reconnect();
      const statuses = instancesOf(leader.member).map((instance) => effective(instance).status);
      expect(new Set(statuses)).toEqual(new Set(["draining"]));
    },
  },

  requestMetrics: {
    sentence: "requests and failures are in the metrics, by protocol",
    needs: ["list"],
    check: async ({ list }, protocol) => {
      const { leader, follower } = await aWorld([protocol]);
      follower.member.starts();
      commit(leader.member, 1);
      await list(leader.at(protocol), "web");
      await expect.poll(() => metric(leader, `${requests}_count`, protocol, /status="2/)).toBeGreaterThan(0);
      expect(await metric(leader, `${requests}_count`, protocol, /status="5/)).toBe(0);
      expect(await outcomeOf(list(follower.at(protocol), "web"))).toBe("refused");
      await expect
        .poll(() => metric(follower, `${requests}_count`, protocol, /status="[45]/))
        .toBeGreaterThan(0);
    },
  },

  subscriptionMetrics: {
    sentence: "open subscriptions are in the metrics, and their waiting time is no latency",
    needs: ["subscribe"],
    check: async ({ subscribe }, protocol) => {
      const { leader } = await aWorld([protocol], [aToken("gone")]);
      commit(leader.member, 1);
      const subscriber = await subscribe(leader.at(protocol, "gone"), "web");
      await expect.poll(() => subscriptions(leader, protocol)).toBeGreaterThan(0);
      await untilRead();
      const now = performance.now.bind(performance);
      vi.spyOn(performance, "now").mockImplementation(() => now() + 100_000);
      leader.core.setTokens([admin]);
      await subscriber.ended;
      await expect.poll(() => subscriptions(leader, protocol)).toBe(0);
      expect(await metric(leader, `${requests}_sum`, protocol)).toBeLessThan(100);
    },
  },

  consumers: {
    sentence: "a client that discovers a service is among its consumers, and among no other namespace's",
    needs: ["list"],
    check: async (driver, protocol) => {
      const { leader } = await aWorld([protocol], [aToken("shop")]);
      commit(leader.member, 1);
      await driver.list(leader.at(protocol, "shop"), "web");
      const token = driver.exceptions.teams === undefined ? "shop" : null;
      const consumersIn = async (namespace: string): Promise<unknown> =>
        (await leader.ask("GET", `/v1/namespaces/${namespace}/services/web/consumers`)).json();
      expect(await consumersIn("default")).toMatchObject({
        clients: [{ protocol, token, address: "127.0.0.1" }],
      });
      expect(await consumersIn("staging")).toMatchObject({ clients: [] });
    },
  },

  teams: {
    sentence:
      "team A does its own work and discovers B's services, and can neither change them nor read B's keys",
    needs: ["list"],
    check: async (driver, protocol) => {
      const closed = { write: teamGrants(driver, "a-").write! };
      const tokens = [
        aToken("a", teamGrants(driver, "a-")),
        aToken("b", teamGrants(driver, "b-")),
        aToken("closed", closed),
      ];
      const { leader } = await aWorld([protocol], tokens);
      const [a, b] = [leader.at(protocol, "a"), leader.at(protocol, "b")];
      if (can(driver, "provide")) {
        await driver.provide(a, "a-web", 1);
        await driver.provide(b, "b-web", 2);
        expect(await outcomeOf(driver.provide(a, "b-web", 3))).toBe("refused");
      } else {
        commit(leader.member, 1, { service: "a-web" });
        commit(leader.member, 2, { service: "b-web" });
      }
      expect([await driver.list(a, "a-web"), await driver.list(a, "b-web")]).toEqual([[1], [2]]);
      // Without the right to read it: refused, or left out of a list.
      expect(await driver.list(leader.at(protocol, "closed"), "b-web").catch(() => [])).toEqual([]);
      if (!can(driver, "store")) return;
      await driver.store.put(a, "a-key", "of a");
      await driver.store.put(b, "b-key", "of b");
      expect(await outcomeOf(driver.store.get(a, "b-key"))).toBe("refused");
      expect(await outcomeOf(driver.store.put(a, "b-key", "of a"))).toBe("refused");
      expect([await driver.store.get(a, "a-key"), await driver.store.get(b, "b-key")]).toEqual([
        "of a",
        "of b",
      ]);
    },
  },
};
