/** The rows of the matrix: what holds at every port. Each row says which abilities of a driver it needs. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, vi } from "vitest";
import type { AccessToken, GrantsJson } from "../../src/base/lib/access-token.ts";
import { RollcallError } from "../../src/base/lib/errors.ts";
import type { Caller } from "../../src/serving/contract.ts";
import type { SeenClient } from "../../src/serving/member.ts";
import { policies, type Policy } from "../../src/serving/policy.ts";
import { noOutput } from "../../src/serving/request.ts";
import { WatchedNames } from "../../src/serving/follow/watched-names.ts";
import { serviceCheckId } from "../../src/state/registry/checks.ts";
import { effective, statusOf, type Instance } from "../../src/state/registry/model.ts";
import { timeouts } from "../../src/serving/limits.ts";
import { Fleet } from "../member/probes/fleet.ts";
import { tcpCheck } from "../support/values/checks.ts";
import { deregister, register } from "../support/values/commands.ts";
import { aRequest } from "../support/clusters/local-core.ts";
import type { LocalMember } from "../support/clusters/local-member.ts";
import { onThreeMachines } from "../support/clusters/member-health.ts";
import { detours, sharedGrants } from "./detours.ts";
import { host, type Driver, type Guarantee, type Lacking } from "./driver.ts";
import type { Refusal } from "./refusal.ts";
import { admin, aToken, aWorld, type Protocol, type Side, type World } from "./world.ts";

export type Ability = "list" | "provide" | "subscribe" | "store" | "members";

/** A row may use the abilities that it needs, and those that it finds with `can`. */
type Able = Driver & { readonly [Name in Ability]: Exclude<Driver[Name], Lacking> };

export interface Row {
  readonly sentence: string;
  readonly needs: readonly Ability[];
  /** For a row with several tests for each driver. */
  cases?(driver: Driver): readonly string[];
  check(driver: Able, protocol: Protocol, oneCase: string): Promise<void>;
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

/** Each protocol has its own words for a refusal. Any other error fails the test. */
function outcomeOf({ refusalOf }: Driver, request: Promise<unknown>): Promise<"accepted" | Refusal> {
  return request.then(
    () => "accepted",
    (error: Error) => refusalOf(error) ?? Promise.reject(error),
  );
}

interface Open {
  readonly ended?: Promise<unknown>;
}

async function hasEnded({ ended }: Open): Promise<boolean> {
  return ended !== undefined && Promise.race([ended.then(() => true), untilRead().then(() => false)]);
}

/** Resolves when the member has ended a subscription or a connection, in the way that the protocol has for `refusal`. */
async function endOf(driver: Driver, open: Open, refusal: Refusal): Promise<void> {
  await expect.poll(() => hasEnded(open), { message: `ended as ${refusal}` }).toBe(true);
  const error = await open.ended;
  if (error instanceof Error) expect(driver.refusalOf(error), error.message).toBe(refusal);
  else expect(driver.endsWithoutReason ?? [], "it has ended without a reason").toContain(refusal);
}

const requests = "rollcall_http_request_duration_seconds";

function teamGrants(driver: Driver, prefix: string): GrantsJson {
  const keys = [prefix, ...(driver.keysOf?.(prefix) ?? [])].map((one) => `keys:${one}`);
  return { read: ["services"], write: [`services:${prefix}`, `configurations:${prefix}`, ...keys] };
}

/**
 * As in production, no client has all rights. The usual token `app` may write only what begins with `web`, and so may
 * the token `gone`, which a row can remove. Only with `sendsAway` does a member without a leader end connections.
 */
async function worldOf(
  driver: Driver,
  protocol: Protocol,
  {
    more = [],
    sendsAway = false,
  }: { readonly more?: readonly AccessToken[]; readonly sendsAway?: boolean } = {},
): Promise<World & { readonly removeToken: () => void }> {
  const [app, gone] = [aToken("app", teamGrants(driver, "web")), aToken("gone", teamGrants(driver, "web"))];
  const world = await aWorld([protocol], [app, gone, ...more], {
    usualToken: app.name,
    withoutLeaderMsMax: sendsAway ? 200 : 600_000,
  });
  return { ...world, removeToken: () => world.leader.core.setTokens([admin, app]) };
}

/** What a commit takes in `inRounds`: an fsync and a round trip. */
const roundMs = 5;
/** Twice the time that a write may take. */
const roundsMax = (2 * timeouts.writeMsDefault) / roundMs;

/**
 * Commits the writes in rounds, as a real leader does, until all have ended. A round begins when no write has arrived
 * for some turns of the event loop. Only rounds move the clock, so deadlines pass, but do not depend on the machine.
 */
async function inRounds(member: LocalMember, writes: () => Promise<unknown>[]): Promise<readonly string[]> {
  const startMs = performance.now();
  let rounds = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => startMs + rounds * roundMs);
  const hangsAt = Date.now() + 100_000;
  member.held = [];
  let outcomes: PromiseSettledResult<unknown>[] | undefined;
  void Promise.allSettled(writes()).then((all) => (outcomes = all));
  try {
    while (outcomes === undefined) {
      if (rounds > roundsMax || Date.now() > hangsAt)
        throw new Error(`the writes have not ended after ${rounds} rounds`);
      const waiting = member.held.length;
      await untilRead();
      await untilRead();
      if (waiting === 0 || member.held.length > waiting) continue;
      rounds += 1;
      member.release();
      member.held = [];
    }
  } finally {
    member.release();
    clock.mockRestore();
  }
  return outcomes.flatMap((outcome) => (outcome.status === "rejected" ? [String(outcome.reason)] : []));
}

export const rows: Readonly<Record<Guarantee, Row>> = {
  writesInLog: {
    sentence: "an acknowledged registration is in the log, also at a member that lags or is cut off",
    needs: ["provide"],
    check: async (driver, protocol) => {
      const { leader, follower } = await worldOf(driver, protocol);
      await driver.provide(follower.at(protocol), "web", 1);
      const [first] = instancesOf(leader.member);
      follower.member.isLagging = true;
      leader.member.commit(deregister(first!.id, first!.service));
      await driver.provide(follower.at(protocol), "web", 1);
      expect(portsOf(leader.member), "after the second registration").toEqual([1]);
      follower.member.cutOff();
      expect(await outcomeOf(driver, driver.provide(follower.at(protocol), "web", 1))).toBe("unavailable");
    },
  },

  storesInLog: {
    sentence: "an acknowledged value is in the log, also at a member that lags, starts or is cut off",
    needs: ["store"],
    check: async (driver, protocol) => {
      const { leader, follower } = await worldOf(driver, protocol);
      await driver.store.put(follower.at(protocol), "web-key", "old");
      follower.member.isLagging = true;
      await driver.store.put(leader.at(protocol), "web-key", "new");
      await driver.store.put(follower.at(protocol), "web-key", "old");
      expect(await driver.store.get(leader.at(protocol), "web-key")).toBe("old");
      follower.member.cutOff();
      expect(await outcomeOf(driver, driver.store.put(follower.at(protocol), "web-key", "old"))).toBe(
        "unavailable",
      );
      follower.member.starts();
      expect(await outcomeOf(driver, driver.store.put(follower.at(protocol), "web-key", "old"))).toBe(
        "unavailable",
      );
    },
  },

  sendsSubscribersAway: {
    sentence: "a member without a majority sends subscribers elsewhere, and they keep their lists",
    needs: ["subscribe"],
    check: async (driver, protocol) => {
      const { leader, follower } = await worldOf(driver, protocol, { sendsAway: true });
      commit(leader.member, 1);
      const subscriber = await driver.subscribe(follower.at(protocol), "web");
      // A long poll that arrives later is simply refused.
      await expect.poll(() => subscriptions(follower, protocol)).toBeGreaterThan(0);
      follower.member.cutOff();
      await endOf(driver, subscriber, "unavailable");
      expect(subscriber.ports()).toEqual([1]);
    },
  },

  sendsProvidersAway: {
    sentence: "a member without a majority sends providers elsewhere, and leaves them their leases",
    needs: ["provide"],
    check: async (driver, protocol) => {
      const { leader, follower } = await worldOf(driver, protocol, { sendsAway: true });
      const provider = await driver.provide(follower.at(protocol), "web", 1);
      follower.member.cutOff();
      // A client without a connection moves when its next request is refused.
      if (provider.ended === undefined)
        expect(await outcomeOf(driver, provider.reconnect())).toBe("unavailable");
      else {
        // A write that waits for a leader can still be committed later.
        vi.spyOn(follower.member, "submit").mockImplementation((...write) => leader.member.submit(...write));
        await endOf(driver, provider, "unavailable");
      }
      follower.member.leaderId = leader.member.id;
      await untilRead();
      expect(instancesOf(leader.member), "left to the provider").toMatchObject([
        { declared: { port: 1 }, suspect: false },
      ]);
    },
  },

  leavesForBetter: {
    sentence: "a member that is behind sends consumers away, but only if another one is better off",
    needs: ["list"],
    check: async (driver, protocol) => {
      const { leader, follower } = await worldOf(driver, protocol);
      commit(leader.member, 1);
      follower.member.givenDownReason = { kind: "behind", isOtherBetter: false };
      expect(await driver.list(follower.at(protocol), "web")).toEqual([1]);
      const subscriber = can(driver, "subscribe")
        ? await driver.subscribe(follower.at(protocol), "web")
        : null;
      follower.member.givenDownReason = { kind: "behind", isOtherBetter: true };
      const statesAge = protocol === "native" || protocol === "consul";
      if (subscriber?.ended !== undefined && protocol !== "consul")
        await expect.poll(() => hasEnded(subscriber)).toBe(true);
      else
        expect(await outcomeOf(driver, driver.list(follower.at(protocol), "web"))).toBe(
          statesAge ? "accepted" : "unavailable",
        );
    },
  },

  readsWithoutMajority: {
    sentence: "reads go on when no member has a majority",
    needs: ["list"],
    check: async (driver, protocol) => {
      const { leader, follower } = await worldOf(driver, protocol, { sendsAway: true });
      commit(leader.member, 1);
      const isSentAway = can(driver, "subscribe") && driver.exceptions.sendsSubscribersAway === undefined;
      const subscriber = isSentAway ? await driver.subscribe(follower.at(protocol), "web") : null;
      follower.member.cutOff();
      follower.member.stale = 600_000;
      if (subscriber !== null) await endOf(driver, subscriber, "unavailable");
      await expect.poll(() => driver.list(follower.at(protocol), "web")).toEqual([1]);
    },
  },

  startingMember: {
    sentence: 'a starting member never answers "does not exist"',
    needs: ["list"],
    check: async (driver, protocol) => {
      const { leader, follower } = await worldOf(driver, protocol);
      follower.member.starts();
      commit(leader.member, 1);
      expect(await driver.list(leader.at(protocol), "web")).toEqual([1]);
      expect(await outcomeOf(driver, driver.list(follower.at(protocol), "web"))).toBe("unavailable");
      if (!can(driver, "store")) return;
      await driver.store.put(leader.at(protocol), "web-key", "v");
      expect(await outcomeOf(driver, driver.store.get(follower.at(protocol), "web-key"))).toBe("unavailable");
    },
  },

  endsSubscribers: {
    sentence: "the subscriptions of a removed token end, and get no further change",
    needs: ["subscribe"],
    check: async (driver, protocol) => {
      const { leader, removeToken } = await worldOf(driver, protocol);
      commit(leader.member, 1);
      // It is older, so a timeout would end it first.
      const staying = await driver.subscribe(leader.at(protocol), "web");
      await expect.poll(() => subscriptions(leader, protocol)).toBeGreaterThan(0);
      const before = await subscriptions(leader, protocol);
      const gone = await driver.subscribe(leader.at(protocol, "gone"), "web");
      await expect.poll(() => subscriptions(leader, protocol)).toBeGreaterThan(before);
      removeToken();
      commit(leader.member, 2);
      await endOf(driver, gone, "denied");
      expect(await hasEnded(staying), "the subscription of another token has ended").toBe(false);
      await expect.poll(() => staying.ports().length).toBe(2);
      expect(gone.ports()).toEqual([1]);
    },
  },

  endsProviders: {
    sentence: "a removed token keeps no instance alive",
    needs: ["provide"],
    check: async (driver, protocol) => {
      const { leader, removeToken } = await worldOf(driver, protocol);
      // It is older, so a timeout would end it first.
      const staying = await driver.provide(leader.at(protocol), "web-other", 2);
      const provider = await driver.provide(leader.at(protocol, "gone"), "web", 1);
      const alive = (): readonly Instance[] =>
        instancesOf(leader.member).filter((one) => !one.suspect && effective(one).status === "up");
      expect(alive()).toHaveLength(1);
      removeToken();
      if (provider.ended !== undefined) await endOf(driver, provider, "denied");
      // Cluster time stands still, so no lease has run out.
      if (provider.hasPresence) await expect.poll(alive, { message: "instances of the token" }).toEqual([]);
      expect(await hasEnded(staying), "the connection of another token has ended").toBe(false);
      expect(instancesOf(leader.member, "web-other")).toMatchObject([{ suspect: false }]);
      expect(await outcomeOf(driver, provider.reconnect())).toBe("denied");
      leader.member.advance(3_600_000);
      expect(alive()).toEqual([]);
    },
  },

  changedGrants: {
    sentence: "an added grant ends nothing, and a grant that is taken away does not touch other instances",
    needs: ["list"],
    check: async (driver, protocol) => {
      const { leader } = await worldOf(driver, protocol);
      const at = leader.at(protocol);
      const provider = can(driver, "provide") ? await driver.provide(at, "web", 1) : commit(leader.member, 1);
      const subscriber = can(driver, "subscribe") ? await driver.subscribe(at, "web") : null;
      const grants = teamGrants(driver, "web");
      const more = { ...grants, write: [...grants.write!, "services:more", "keys:more/"] };
      leader.core.setTokens([admin, aToken("app", more)]);
      expect(await hasEnded(subscriber ?? {}), "the subscription has ended").toBe(false);
      commit(leader.member, 2);
      if (subscriber !== null) await expect.poll(() => subscriber.ports().length).toBe(2);
      leader.core.setTokens([admin, aToken("app", grants)]);
      expect(await hasEnded(provider ?? {}), "the provider's connection has ended").toBe(false);
      expect((await driver.list(at, "web")).toSorted((left, right) => left - right)).toEqual([1, 2]);
    },
  },

  newToken: {
    sentence: "a member that is behind takes a new secret, or sends its client to another member",
    needs: ["list"],
    check: async (driver, protocol) => {
      const { leader, follower } = await worldOf(driver, protocol);
      commit(leader.member, 1);
      follower.member.isLagging = true;
      const outcomeAfter = async (path: string, body: object): Promise<string> => {
        const { token } = (await (await leader.ask("POST", path, body)).json()) as { token: string };
        return outcomeOf(driver, driver.list(follower.at(protocol, token), "web"));
      };
      const job = { name: "job", grants: teamGrants(driver, "web") };
      expect(await outcomeAfter("/v1/tokens", job), "a new token").toBe("accepted");
      expect(await outcomeAfter("/v1/tokens/job/rotate", {}), "a rotated token").toBe("accepted");
      follower.member.cutOff();
      expect(await outcomeAfter("/v1/tokens", { ...job, name: "late" }), "without a leader").toBe(
        "unavailable",
      );
    },
  },

  withoutToken: {
    sentence: "a client without a token has the anonymous grants, until they are closed",
    needs: ["list"],
    check: async (driver, protocol) => {
      const { leader } = await worldOf(driver, protocol);
      const at = leader.at(protocol, "");
      await leader.ask("PUT", "/v1/anonymous", {
        grants: teamGrants(driver, "web"),
        networks: ["127.0.0.0/8"],
      });
      const provider = can(driver, "provide") ? await driver.provide(at, "web", 1) : commit(leader.member, 1);
      expect(await driver.list(at, "web")).toEqual([1]);
      if (provider) expect(await outcomeOf(driver, driver.provide(at, "other", 2))).toBe("denied");
      if (can(driver, "store")) await driver.store.put(at, "web-key", "value");
      const wrong = driver.list(leader.at(protocol, "wrong"), "web");
      expect(await outcomeOf(driver, wrong), "a wrong token").toBe("denied");
      for (const odd of ["x".repeat(2_049), "two words"]) {
        const malformed = driver.list(leader.at(protocol, odd), "web");
        expect(await outcomeOf(driver, malformed), "a malformed token").toBe("denied");
      }
      const subscriber = can(driver, "subscribe") ? await driver.subscribe(at, "web") : null;
      const withoutToken = (): readonly SeenClient[] =>
        leader.core.clients.list(null).filter(({ token }) => token === "@anonymous");
      await expect.poll(withoutToken).toMatchObject([subscriber === null ? {} : { isSubscribed: true }]);
      await leader.ask("DELETE", "/v1/anonymous");
      if (subscriber !== null) await endOf(driver, subscriber, "denied");
      const closed = driver.list(at, "web");
      if ((await outcomeOf(driver, closed)) !== "denied") expect(await closed).toEqual([]);
      // A mistake can be undone before the lease ends.
      expect(instancesOf(leader.member)).toMatchObject([{ suspect: false }]);
    },
  },

  namespaces: {
    sentence: "namespaces never mix, in reads or in watches",
    needs: ["list"],
    check: async (driver, protocol) => {
      const { leader } = await worldOf(driver, protocol);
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
      const { leader } = await worldOf(driver, protocol, {
        more: [aToken("staging", { write: ["staging/services", ...keys] })],
      });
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
    check: async (driver, protocol) => {
      const { leader } = await worldOf(driver, protocol);
      commit(leader.member, 1);
      const subscriber = await driver.subscribe(leader.at(protocol), "web");
      // Right after a push, a gateway may gather further changes for a while.
      commit(leader.member, 2);
      await expect.poll(() => subscriber.ports().length).toBe(2);
      await expect.poll(() => subscriptions(leader, protocol)).toBeGreaterThan(0);
      const before = subscriber.notices();
      expect(await drain(leader, instancesOf(leader.member)[0]!)).toMatchObject({ propagated: true });
      await untilRead();
      expect(subscriber.notices(), "notices at the end of the drain").toBeGreaterThan(before);
      await expect.poll(() => subscriber.ports()).toEqual([2]);
      await expect
        .poll(() => drain(leader, instancesOf(leader.member)[0]!), { message: "a subscriber need not poll" })
        .toMatchObject({ polling: { allKnow: true } });
    },
  },

  drainPolls: {
    sentence: "a drain knows whether a consumer that polls has read it",
    needs: ["list"],
    check: async (driver, protocol) => {
      const { leader } = await worldOf(driver, protocol);
      commit(leader.member, 1);
      commit(leader.member, 2);
      await driver.list(leader.at(protocol), "web");
      const instance = instancesOf(leader.member)[0]!;
      const polling = async (): Promise<unknown> =>
        ((await drain(leader, instance)) as { polling: unknown }).polling;
      await expect
        .poll(polling, { message: "before its next read" })
        .toMatchObject({ allKnow: false, consumers: [{ protocol }] });
      await driver.list(leader.at(protocol), "web");
      expect(await polling(), "after its next read").toMatchObject({ allKnow: true });
    },
  },

  drainSurvives: {
    sentence: "a drain survives the provider's reconnect",
    needs: ["provide"],
    check: async (driver, protocol) => {
      const { leader } = await worldOf(driver, protocol);
      const provider = await driver.provide(leader.at(protocol), "web", 1);
      await drain(leader, instancesOf(leader.member)[0]!);
      await provider.reconnect();
      const statuses = instancesOf(leader.member).map((instance) => effective(instance).status);
      expect([...new Set(statuses)], "after the reconnect").toEqual(["draining"]);
    },
  },

  requestMetrics: {
    sentence: "requests and failures are in the metrics, by protocol",
    needs: ["list"],
    check: async (driver, protocol) => {
      const { leader, follower } = await worldOf(driver, protocol);
      follower.member.starts();
      commit(leader.member, 1);
      await driver.list(leader.at(protocol), "web");
      await expect
        .poll(() => metric(leader, `${requests}_count`, protocol, /status="2/), { message: "successes" })
        .toBeGreaterThan(0);
      expect(await metric(leader, `${requests}_count`, protocol, /status="5/)).toBe(0);
      expect(await outcomeOf(driver, driver.list(follower.at(protocol), "web"))).toBe("unavailable");
      await expect
        .poll(() => metric(follower, `${requests}_count`, protocol, /status="[45]/))
        .toBeGreaterThan(0);
    },
  },

  subscriptionMetrics: {
    sentence: "open subscriptions are in the metrics, and their waiting time is no latency",
    needs: ["subscribe"],
    check: async (driver, protocol) => {
      const { leader, removeToken } = await worldOf(driver, protocol);
      commit(leader.member, 1);
      const subscriber = await driver.subscribe(leader.at(protocol, "gone"), "web");
      await expect.poll(() => subscriptions(leader, protocol)).toBeGreaterThan(0);
      await untilRead();
      const now = performance.now.bind(performance);
      vi.spyOn(performance, "now").mockImplementation(() => now() + 100_000);
      removeToken();
      await endOf(driver, subscriber, "denied");
      await expect.poll(() => subscriptions(leader, protocol), { message: "still counted" }).toBe(0);
      expect(await metric(leader, `${requests}_sum`, protocol)).toBeLessThan(100);
    },
  },

  consumers: {
    sentence: "a client that discovers a service is among its consumers, and among no other namespace's",
    needs: ["list"],
    check: async (driver, protocol) => {
      const { leader } = await worldOf(driver, protocol);
      commit(leader.member, 1);
      await driver.list(leader.at(protocol), "web");
      const token = driver.exceptions.teams === undefined ? "app" : null;
      const consumersIn = async (namespace: string): Promise<unknown> =>
        (await leader.ask("GET", `/v1/namespaces/${namespace}/services/web/consumers`)).json();
      expect(await consumersIn("default"), "consumers").toMatchObject({
        clients: [{ protocol, token, address: "127.0.0.1" }],
      });
      expect(await consumersIn("staging")).toMatchObject({ clients: [] });
      for (let i = 0; i < 5; i += 1) await driver.list(leader.at(protocol), "web");
      if (token !== null) expect(leader.core.requests.report().token?.name, "the busiest token").toBe(token);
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
      const { leader } = await worldOf(driver, protocol, { more: tokens });
      const [a, b] = [leader.at(protocol, "a"), leader.at(protocol, "b")];
      if (can(driver, "provide")) {
        await driver.provide(a, "a-web", 1);
        await driver.provide(b, "b-web", 2);
        expect(await outcomeOf(driver, driver.provide(a, "b-web", 3))).toBe("denied");
      } else {
        commit(leader.member, 1, { service: "a-web" });
        commit(leader.member, 2, { service: "b-web" });
      }
      expect([await driver.list(a, "a-web"), await driver.list(a, "b-web")]).toEqual([[1], [2]]);
      // Without the right to read it: refused, or left out of a list.
      const hidden = driver.list(leader.at(protocol, "closed"), "b-web");
      if ((await outcomeOf(driver, hidden)) !== "denied") expect(await hidden).toEqual([]);
      if (!can(driver, "store")) return;
      await driver.store.put(a, "a-key", "of a");
      await driver.store.put(b, "b-key", "of b");
      expect(await outcomeOf(driver, driver.store.get(a, "b-key"))).toBe("denied");
      expect(await outcomeOf(driver, driver.store.put(a, "b-key", "of a"))).toBe("denied");
      expect([await driver.store.get(a, "a-key"), await driver.store.get(b, "b-key")]).toEqual([
        "of a",
        "of b",
      ]);
    },
  },

  foreignAddresses: {
    sentence: "team A cannot make B's consumers call an address of its choice",
    needs: ["provide"],
    cases: ({ title }) => ["a registration", ...Object.keys(detours[title] ?? {})],
    check: async (driver, protocol, way) => {
      const team = (name: string): AccessToken =>
        aToken(name, { read: ["services"], write: [`services:${name}-`, ...sharedGrants] });
      const { leader } = await worldOf(driver, protocol, { more: [team("a"), team("b")] });
      const [a, b] = [leader.at(protocol, "a"), leader.at(protocol, "b")];
      const detour = detours[driver.title]?.[way] ?? ((at, service) => driver.provide(at, service, 9));
      expect(await outcomeOf(driver, detour(a, "a-web", a)), "to its own service").toBe("accepted");
      expect(await outcomeOf(driver, detour(a, "b-web", b)), "to B's service").toBe("denied");
    },
  },

  exhaustion: {
    sentence:
      "while team A has taken all that it can get, team B still registers, watches, writes and is checked",
    needs: ["list"],
    check: async (driver, protocol) => {
      const tokens = [aToken("a", teamGrants(driver, "a-")), aToken("b", teamGrants(driver, "b-"))];
      const { leader } = await aWorld([protocol], tokens, { isSmall: true, withoutLeaderMsMax: 600_000 });
      // Both teams have one address.
      const request = { ...aRequest(noOutput, "a"), address: "127.0.0.1" };
      const asA = (policy: Policy): Caller => leader.core.identify(request, policy);
      const ways = [
        () => asA(policies.anyToken).subscribe(),
        () => asA(policies.anyToken).subscribe({ kind: "presence" }),
        () => leader.core.shared(WatchedNames).mustTake("a", ["a".repeat(1024 * 1024)]),
        () => leader.core.shared(WatchedNames).mustTake("a", [""]),
        () => asA(policies.discover),
        () => asA(policies.writeKeys),
      ];
      for (const take of ways)
        expect(() => {
          for (let i = 0; i < 10_000; i += 1) take();
        }).toThrow(RollcallError);
      const b = leader.at(protocol, "b");
      if (can(driver, "provide")) await driver.provide(b, "b-web", 1);
      else commit(leader.member, 1, { service: "b-web" });
      expect(await driver.list(b, "b-web")).toEqual([1]);
      if (can(driver, "store")) await driver.store.put(b, "b-key", "of b");
      if (can(driver, "subscribe")) {
        const subscriber = await driver.subscribe(b, "b-web");
        commit(leader.member, 2, { service: "b-web" });
        await expect.poll(() => subscriber.ports().length).toBe(2);
      }
      // A's targets hang on every probe connection. B's target hangs too, and then returns.
      const fleet = new Fleet({ openMax: 8, voters: 1, state: leader.member });
      fleet.target = () => "silent";
      for (let i = 0; i < 32; i += 1)
        fleet.add(["a"], tcpCheck({ timeoutMs: 300_000 }), { service: `a-${i}`, token: "a" });
      await fleet.pass(500);
      const check = tcpCheck({ id: serviceCheckId, host: "b", intervalMs: 1_000, timeoutMs: 1_500 });
      leader.member.commit({
        kind: "setSettings",
        namespace: "default",
        service: "b-web",
        changes: { check },
      });
      const statuses = () => new Set(leader.member.registry.instances("default", "b-web").map(statusOf));
      await fleet.pass(2_000);
      expect(statuses(), "while B's target hangs").toEqual(new Set(["down"]));
      fleet.target = (id) => (id === "b" ? "passing" : "silent");
      await fleet.pass(2_000);
      expect(statuses(), "when B's target is back").toEqual(new Set(["up"]));
    },
  },

  memberHealth: {
    sentence: "only members that the leader reaches are shown as healthy, and none without a leader",
    needs: ["members"],
    cases: ({ members }) => ("views" in members ? Object.keys(members.views) : []),
    check: async (driver, protocol, name) => {
      const { leader, follower } = await worldOf(driver, protocol);
      const view = driver.members.views[name]!;
      const dead = new Set<string>();
      for (const { member } of [leader, follower]) onThreeMachines(member, dead);
      const shown = () => Promise.all([leader, follower].map((side) => view.healthy(side.at(protocol))));
      const expected = (up: number): number[] =>
        ({ all: [up, up], others: [up - 1, up - 1], followers: [up - 1, 0], itself: [1, 1] })[view.shows];
      expect(await shown(), "healthy members").toEqual(expected(3));
      dead.add("n3");
      await expect.poll(shown, { message: "healthy members after a failure" }).toEqual(expected(2));
      dead.clear();
      await expect.poll(shown, { message: "healthy members after its return" }).toEqual(expected(3));
      follower.member.cutOff();
      expect(await view.healthy(follower.at(protocol)), "healthy members without a leader").toBe(
        view.isNeverEmpty ? 1 : 0,
      );
    },
  },

  manyWriters: {
    sentence: "64 clients write to one subject at the same time, and all succeed",
    needs: ["provide"],
    cases: (driver) => [
      "one service",
      ...(can(driver, "store") ? ["one key"] : []),
      ...Object.keys(driver.subjects ?? {}),
    ],
    check: async (driver, protocol, subject) => {
      // The checks of a machine need this grant.
      const grants = { write: [...teamGrants(driver, "web").write!, "rollcall.consul/services:nodes"] };
      const { leader } = await worldOf(driver, protocol, { more: [aToken("many", grants)] });
      const at = leader.at(protocol, "many");
      await driver.provide(at, "web", 100);
      const clients = Array.from({ length: 64 }, (_, i) => `client-${i}`);
      const subjects: Driver["subjects"] = {
        "one service": {
          write: (_at, mark) => driver.provide(at, "web", clients.indexOf(mark) + 1),
          read: async () =>
            portsOf(leader.member)
              .map((port) => clients[port - 1])
              .join(),
        },
        "one key": {
          write: (_at, mark) => driver.store.put(at, "web-key", mark),
          read: () => driver.store.get(at, "web-key"),
          keepsOnlyLast: true,
        },
        ...driver.subjects,
      };
      const written = subjects[subject]!;
      const failures = await inRounds(leader.member, () =>
        clients.map((mark) => written.write(at, mark, 100)),
      );
      // A known failure is recognised by the first one, and must not hide others.
      const statuses = new Set(failures.map((failure) => /\b\d{3}\b/.exec(failure)?.[0]));
      expect(statuses.size, "different statuses among the failures").toBeLessThanOrEqual(1);
      expect(failures.length, failures[0]).toBe(0);
      expect(portsOf(leader.member)).toHaveLength(subject === "one service" ? 65 : 1);
      const marks = new Set((await written.read(at, 100))?.match(/client-\d+/g));
      expect(marks.size, "writes that can be read back").toBe(written.keepsOnlyLast ? 1 : clients.length);
    },
  },
};
