/** "Busy" means later: a member refuses for ten seconds, and then the clients of every protocol are current. */

import { afterEach, expect, test } from "vitest";
import type { Caller } from "../../src/serving/contract.ts";
import type { MemberCore } from "../../src/serving/core.ts";
import { WatchedNames } from "../../src/serving/follow/watched-names.ts";
import { isRefusalForLoad } from "../../src/serving/overload/waiting.ts";
import { policies, type Policy } from "../../src/serving/policy.ts";
import { register } from "../support/values/commands.ts";
import {
  advanceDuring,
  advanceUntil,
  pollWithin,
  restoreClock,
  stopClock,
} from "../support/time/fake-clock.ts";
import { aRequest } from "../support/clusters/local-core.ts";
import { allDrivers } from "./all-drivers.ts";
import { host, type Driver, type Endpoint, type Subscriber } from "./driver.ts";
import { StatusError } from "./refusal.ts";
import { admin, aWorld } from "./world.ts";

afterEach(restoreClock);

const busyMs = 10_000;

/** Takes everything until the member refuses. */
function exhaust(take: () => void): void {
  for (;;) {
    try {
      take();
    } catch (error) {
      if (isRefusalForLoad(error)) return;
      throw error;
    }
  }
}

/** Each takes all of something, and adds to `ends` how to give it back. */
const limits: Record<string, (core: MemberCore, ends: (() => void)[]) => void> = {
  requests: ({ overload }, ends) => {
    for (let leave; (leave = overload.admission.enter("registration")) !== null;) ends.push(leave);
  },
  "the rate limits": (core) => {
    for (const policy of [policies.discover, policies.writeKeys]) exhaust(() => callerOf(core, policy, []));
  },
  watches: (core, ends) => exhaust(() => callerOf(core, policies.anyToken, ends).subscribe()),
  "watched names": (core, ends) => {
    const names = core.shared(WatchedNames);
    for (const name of ["a".repeat(1024 * 1024), ""])
      exhaust(() => {
        names.mustTake(admin.name, [name]);
        ends.push(() => names.giveBack(admin.name, [name]));
      });
  },
};

function callerOf(core: MemberCore, policy: Policy, ends: (() => void)[]): Caller {
  const output = { destroyed: false, on: (_: "close", close: () => void) => ends.push(close) };
  return core.identify({ ...aRequest(output, admin.name), address: "127.0.0.1" }, policy);
}

const hasHttpStatus = (error: Error): boolean =>
  error instanceof StatusError && (error.status === 503 || error.status === 429);

/** etcd's clients repeat a keep-alive after any error. Nacos' clients register again in the background. */
function isRepeatedByProvider({ title }: Driver, limit: string, { message }: Error): boolean {
  if (limit !== "watches") return false;
  return title.startsWith("etcd") || (title === "Nacos gRPC" && message.includes("was dropped"));
}

/** Which errors make the real clients try again by themselves. The others reach the program. */
function isRepeated({ title, refusalOf }: Driver, error: Error): boolean {
  if (/^(?:Consul|etcd|Nacos)/.test(title)) return false;
  // Envoy and gRPC open their stream again after every status.
  if (title === "xDS") return true;
  return refusalOf(error) === "unavailable" || hasHttpStatus(error);
}

const cells = allDrivers.flatMap(({ protocol, driver }) =>
  Object.keys(limits).map((limit) => ({ title: driver.title, protocol, driver, limit })),
);

test.for(cells)(
  "$title: after ten seconds without room for $limit, its clients are registered and current (long)",
  async ({ protocol, driver, limit }) => {
    stopClock();
    const { leader } = await aWorld([protocol], [], { isSmall: true, withoutLeaderMsMax: 600_000 });
    const commit = (port: number): void =>
      void leader.member.commit(register(`i${port}`, { host, port, scheme: "tcp", ttlMs: 600_000 }));
    const at: Endpoint = leader.at(protocol);
    const { provide, subscribe, list } = driver;
    commit(1);

    const ends: (() => void)[] = [];
    limits[limit]!(leader.core, ends);
    setTimeout(() => ends.forEach((end) => end()), busyMs);
    const recoveredAtMs = performance.now() + busyMs + 2_000;
    const pauseAfter = async (error: unknown, isProvider = false): Promise<void> => {
      if (!(error instanceof Error)) throw error;
      if (!isRepeated(driver, error) && !(isProvider && isRepeatedByProvider(driver, limit, error)))
        throw error;
      await new Promise((resolve) => setTimeout(resolve, 1_000));
    };
    const asClient = <Result>(request: () => Promise<Result>, isProvider = false): Promise<Result> =>
      request().catch((error: unknown) =>
        pauseAfter(error, isProvider).then(() => asClient(request, isProvider)),
      );

    let subscriber: Subscriber | undefined;
    let finalError: unknown;
    const follow = async (open: (at: Endpoint, service: string) => Promise<Subscriber>): Promise<void> => {
      for (;;) {
        subscriber = await asClient(() => open(at, "web"));
        await pauseAfter(await subscriber.ended);
      }
    };
    if (!("lacks" in subscribe)) follow(subscribe).catch((error: unknown) => (finalError = error));
    await advanceDuring(
      Promise.all([
        "lacks" in provide ? commit(2) : asClient(() => provide(at, "web", 2), true),
        "lacks" in list ? null : asClient(() => list(at, "web")),
      ]),
    );
    await advanceUntil(() => performance.now() >= recoveredAtMs);

    commit(3);
    const ports = async (): Promise<unknown> => {
      const found = "lacks" in subscribe && !("lacks" in list) ? list(at, "web") : subscriber?.ports();
      return finalError ?? (await advanceDuring(Promise.resolve(found)))?.toSorted((a, b) => a - b);
    };
    await pollWithin(30_000, ports).toEqual([1, 2, 3]);
    expect(leader.core.overload.waiting.count).toBe(0);
    // A client that polled without a pause would have sent thousands.
    const counts = (await leader.core.metrics.render()).matchAll(
      /^rollcall_http_request_duration_seconds_count\S* (\d+)/gm,
    );
    expect(counts.reduce((sum, [, count]) => sum + Number(count), 0)).toBeLessThan(150);
  },
);
