// How long the dead may stay, in the simulator. For more seeds: SEED=$RANDOM FUZZ=20 npm run unit -- ordinary-days

import { describe } from "vitest";
import { Fleet } from "../../simulation/fleet/fleet.ts";
import { property } from "../../simulation/fleet/property.ts";
import { kinds, type Kind, type Provider } from "../../simulation/fleet/provider.ts";

/** From the decision until the members have applied it. */
const commitMs = 300;

const usualMs = ({ by, ttlMs }: Kind): number => (by === "connection" ? 250 : ttlMs);
const onTime = (kind: Kind): number => usualMs(kind) + 2_000;
const fiveMinutes = (): number => 300_000 + commitMs;
const returnMs = ({ ttlMs }: Kind): number => Math.max(ttlMs, 60_000) + commitMs;

type Team = Readonly<Record<string, Provider[]>>;

/** Two teams with the same kind of client. The numbers are the instances of each service. */
function site(
  kind: Kind,
  seed: number,
  sizes: Readonly<Record<string, number>> = { one: 1, three: 3, four: 4 },
) {
  const fleet = new Fleet(seed, []);
  const team = (namespace: string, of: typeof sizes): Team =>
    Object.fromEntries(
      Object.entries(of).map(([service, count]) => [
        service,
        fleet.deploy(count, { kind, namespace, service }),
      ]),
    );
  const [production, staging] = [team("default", sizes), team("staging", { a: 4, b: 4, c: 4 })];
  // Everybody has renewed twice.
  fleet.pass(2 * kind.everyMs + fleet.random.below(kind.everyMs));
  return { fleet, production, staging };
}

const all = (team: Team): Provider[] => Object.values(team).flat();

function cut(providers: readonly Provider[]): () => void {
  for (const provider of providers) provider.isCutOff = true;
  return () => providers.forEach((provider) => (provider.isCutOff = false));
}

function day(name: string, play: (kind: Kind, seed: number) => void): void {
  for (const [client, kind] of Object.entries(kinds))
    property(`${name}: ${client}`, (seed) => play(kind, seed));
}

describe("a dead provider leaves at its usual time", () => {
  day("if it died alone, even as the only instance of its service", (kind, seed) => {
    const { fleet, production } = site(kind, seed);
    fleet.kill(production["one"]!, onTime);
    fleet.passUntilTheDeadHaveLeft();
  });

  day("if only another namespace has trouble", (kind, seed) => {
    const { fleet, production, staging } = site(kind, seed);
    cut(all(staging));
    fleet.pass(fleet.random.below(2_000));
    fleet.kill(production["one"]!, onTime);
    fleet.passUntilTheDeadHaveLeft();
  });

  day("if it died alone, long after most of its namespace", (kind, seed) => {
    const { fleet, production } = site(kind, seed, { one: 1, three: 3, a: 4, b: 4, c: 4 });
    fleet.kill(
      ["a", "b", "c"].flatMap((service) => production[service]!),
      fiveMinutes,
    );
    // Its last renewal comes after the last of them was missed.
    fleet.pass(kind.ttlMs + Math.max(10_000, kind.everyMs));
    fleet.kill(production["one"]!, onTime);
    fleet.pass(onTime(kind) + 100);
  });

  property("if the other half of its service restarts, well after a cut", (seed) => {
    const { fleet, staging } = site(kinds.zookeeper, seed);
    const end = cut(all(staging));
    fleet.pass(40_000);
    end();
    fleet.pass(65_000);
    for (const [first, second, ...restarting] of Object.values(staging)) {
      fleet.kill([first!, second!], onTime);
      for (const provider of restarting) provider.registerAgain();
    }
    fleet.passUntilTheDeadHaveLeft();
  });

  property("if the other half of its service restarts just after a short cut", (seed) => {
    const { fleet, staging } = site(kinds.zookeeper, seed);
    const end = cut(all(staging));
    fleet.pass(18_000);
    end();
    for (const provider of all(staging)) provider.reconnect();
    fleet.pass(9_000);
    const dead = Object.values(staging).flatMap(([first, second, ...restarting]) => {
      fleet.kill([first!, second!], (kind) => onTime(kind) + returnMs(kind));
      for (const provider of restarting) provider.registerAgain();
      return [first!, second!];
    });
    fleet.pass(onTime(kinds.zookeeper));
    // One that has not renewed since the cut may be held for that cut, with or without the restarts.
    const late = dead.filter((provider) => fleet.isListed(provider));
    if (late.length >= dead.length / 2)
      throw new Error(`${late.length} of ${dead.length} dead are still listed`);
    fleet.passUntilTheDeadHaveLeft();
  });

  day("in a blue-green switch", (kind, seed) => {
    const { fleet, production: blue } = site(kind, seed);
    for (const [service, { length }] of Object.entries(blue))
      fleet.deploy(length, { kind, namespace: "default", service });
    fleet.pass(fleet.random.below(20_000));
    fleet.kill(all(blue), onTime);
    fleet.passUntilTheDeadHaveLeft();
  });
});

describe("a dead provider leaves", () => {
  day("within twice its TTL if it died with its member, and a connection within 30 s", (kind, seed) => {
    const { fleet, production } = site(kind, seed, { a: 6, b: 3, c: 3 });
    const { follower } = fleet;
    const local = [...production["a"]!, ...production["b"]!];
    for (const provider of all(production))
      provider.pinnedTo = local.includes(provider) ? follower : fleet.leader;
    fleet.pass(2 * kind.everyMs);
    fleet.world.crash(follower, true);
    fleet.kill(
      local,
      ({ by, ttlMs }) => (by === "connection" ? 30_000 : 2 * ttlMs + (by === "check" ? 2_000 : 0)) + commitMs,
      {
        closes: false,
      },
    );
    fleet.passUntilTheDeadHaveLeft();
  });

  day("after its usual time and the pauses of the cluster", (kind, seed) => {
    const { fleet, production } = site(kind, seed);
    const [dead] = production["three"]!;
    fleet.kill([dead!], ({ ttlMs }) => ttlMs + 2_000, { closes: false });
    // A new leader's clock stands still for 2 s once.
    dead!.leavesByMs! += 2_000;
    while (fleet.isListed(dead!)) {
      dead!.leavesByMs! += 2_000;
      for (const { process } of fleet.world.members()) process!.pause();
      fleet.pass(2_000);
      for (const { process } of fleet.world.members()) process!.resume();
      fleet.pass(fleet.random.between(4_000, 8_000));
    }
  });

  day("within five minutes if its whole namespace has died", (kind, seed) => {
    const { fleet, staging } = site(kind, seed);
    fleet.kill(all(staging), fiveMinutes);
    fleet.passUntilTheDeadHaveLeft();
  });

  day("within a minute or its TTL while a few of its service are heard", (kind, seed) => {
    const { fleet, production } = site(kind, seed, { a: 12, b: 12 });
    fleet.kill(
      Object.values(production).flatMap((twelve) => twelve.slice(3)),
      returnMs,
    );
    fleet.passUntilTheDeadHaveLeft();
  });

  day("within a minute or its TTL after the first replacement, and at once with the last", (kind, seed) => {
    const { fleet, staging } = site(kind, seed);
    fleet.kill(all(staging), fiveMinutes);
    fleet.pass(kind.ttlMs + 5_000);
    fleet.deploy(1, { kind, namespace: "staging", service: "a" });
    fleet.deploy(4, { kind, namespace: "staging", service: "b" });
    const { nowMs } = fleet.world.time;
    for (const provider of staging["a"]!) provider.leavesByMs = nowMs + returnMs(kind);
    for (const provider of staging["b"]!) provider.leavesByMs = nowMs + commitMs;
    fleet.pass(returnMs(kind) + 100);
  });

  day("at once if it is held, and another service takes its address", (kind, seed) => {
    const { fleet, staging } = site(kind, seed);
    fleet.kill(all(staging), fiveMinutes);
    fleet.pass(kind.ttlMs + 5_000);
    const [dead] = staging["a"]!;
    fleet.deploy(1, { kind, namespace: "default", service: "ledger", host: dead!.host });
    dead!.leavesByMs = fleet.world.time.nowMs + commitMs;
    fleet.pass(1_000);
  });
});

describe("a dead holder's lock passes on, although its lease announces a provider that is held", () => {
  for (const blackoutMs of [0, 100_000])
    property(`within twice its TTL and ${blackoutMs} ms in which nobody is heard`, (seed) => {
      const kind = kinds.zookeeper;
      const { fleet, production } = site(kind, seed, { one: 1, a: 4, b: 4, c: 4 });
      const lock = production["one"]![0]!.lock();
      fleet.pass(1_000);
      fleet.kill(
        ["one", "a", "b"].flatMap((service) => production[service]!),
        fiveMinutes,
      );
      const end = cut(blackoutMs > 0 ? fleet.providers : []);
      fleet.pass(blackoutMs);
      end();
      fleet.pass(2 * kind.ttlMs + commitMs);
      if (fleet.world.checkers.state.registry.key(lock) !== null)
        throw new Error("the lock has not passed on");
    });
});

describe("the living stay", () => {
  day("while only their namespace is cut off", (kind, seed) => {
    const { fleet, production } = site(kind, seed);
    const end = cut(all(production));
    fleet.pass(150_000);
    end();
    fleet.pass(100_000);
  });

  day("in a cut soon after an operator has ended the holds", (kind, seed) => {
    const { fleet, production } = site(kind, seed, { one: 1, three: 3, eight: 8, a: 9, b: 9 });
    const dead = [...production["a"]!, ...production["b"]!];
    fleet.kill(dead, fiveMinutes);
    fleet.pass(kind.ttlMs + 5_000);
    const { process, replica } = fleet.leader;
    const options = { timeoutMs: 1_000, idempotencyKey: null, by: null };
    process!.run(() => replica!.writes.submit({ kind: "changeHolds", change: "end" }, options, () => {}));
    for (const provider of dead) provider.leavesByMs = fleet.world.time.nowMs + commitMs;
    fleet.pass(3_000);
    const end = cut(fleet.providers);
    fleet.pass(kind.ttlMs + 10_000);
    end();
    fleet.pass(60_000);
  });

  day("if a process with two services on one port returns", (kind, seed) => {
    const { fleet } = site(kind, seed);
    const [first, second] = ["x", "y"].flatMap((service) =>
      fleet.deploy(1, { kind, namespace: "default", service, host: "10.2.0.1" }),
    );
    fleet.pass(2 * kind.everyMs);
    const end = cut(fleet.providers);
    fleet.pass(kind.ttlMs + 10_000);
    end();
    second!.isCutOff = true;
    fleet.pass(30_000);
    if (!fleet.isListed(first!)) throw new Error("the first service is missing");
  });
});
