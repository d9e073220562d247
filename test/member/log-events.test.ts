import { expect, test } from "vitest";
import type { LogFields, Logger } from "../../src/base/observability/logger.ts";
import { Metrics } from "../../src/serving/metrics/metrics.ts";
import type { Instance } from "../../src/state/registry/model.ts";
import type { RegistryEvent } from "../../src/state/machine/commands.ts";
import { LagMeter } from "../../src/cluster/replica/condition/lag.ts";
import { CpuShortage } from "../../src/member/cpu-shortage.ts";
import { HoldLog } from "../../src/member/hold-log.ts";
import { RequestCounts } from "../../src/serving/clients/request-counts.ts";
import { LogEvents } from "../../src/member/log-events.ts";

function observed(): {
  readonly events: LogEvents;
  readonly logger: Logger;
  readonly lines: string[];
  readonly fatal: unknown[];
  readonly metrics: Metrics;
} {
  const lines: string[] = [];
  const fatal: unknown[] = [];
  const to = (level: string) => (fields: LogFields, message: string) =>
    void lines.push(`${level} ${message} ${JSON.stringify(fields)}`);
  const logger: Logger = {
    debug: () => {},
    info: to("info"),
    warn: to("warn"),
    error: to("error"),
    child: () => logger,
    isDebug: () => false,
  };
  const metrics = new Metrics({ member: "n1", version: "0" });
  const onFatal = (error: unknown): void => void fatal.push(error);
  return {
    events: new LogEvents({ id: "n1", logger, metrics, onFatal, onWrongState: () => {} }),
    logger,
    lines,
    fatal,
    metrics,
  };
}

test("each step of an election is logged once", () => {
  const { events, lines } = observed();
  events.raft({ kind: "leaderChanged", leader: "n2", term: 6 });
  events.raft({ kind: "leaderChanged", leader: "n2", term: 6 });
  events.raft({ kind: "leaderChanged", leader: null, term: 6 });
  for (let attempt = 0; attempt < 5; attempt += 1) {
    events.raft({ kind: "roleChanged", role: "preCandidate", term: 6, reason: "silence" });
  }
  events.raft({ kind: "roleChanged", role: "candidate", term: 7, reason: "stream lost" });
  events.raft({ kind: "roleChanged", role: "leader", term: 7, reason: "2 of 3 votes" });
  events.raft({ kind: "leaderChanged", leader: "n1", term: 7 });
  events.raft({ kind: "leaderChanged", leader: null, term: 8 });
  expect(lines).toEqual([
    'info new leader {"leader":"n2","term":6}',
    'warn lost leader {"leader":"n2","term":6}',
    'info started election {"term":7}',
    'info became leader {"term":7}',
    'warn lost leadership {"term":8}',
  ]);
});

function expiry(revision: number): RegistryEvent {
  return {
    type: "delete",
    revision,
    reason: "expired",
    namespace: "default",
    service: "web",
    id: `a${revision}`,
  };
}

test("expired instances get a line each, unless many expire together", async () => {
  const { events, lines, metrics } = observed();
  events.registryEvents([expiry(4), expiry(5)], false);
  events.registryEvents([{ ...expiry(6), reason: "deregistered" } as RegistryEvent], false);
  expect(lines).toEqual([
    'info instance expired {"namespace":"default","service":"web","id":"a4","revision":4}',
    'info instance expired {"namespace":"default","service":"web","id":"a5","revision":5}',
  ]);
  events.registryEvents(
    Array.from({ length: 21 }, (_, index) => expiry(index + 10)),
    false,
  );
  expect(lines.slice(2)).toEqual(['info instances expired {"instances":21,"services":["web"]}']);
  expect(await metrics.render()).toMatch(/rollcall_expirations_total\S* 23\n/);
});

test("events of a replay are neither counted nor logged", async () => {
  const { events, lines, metrics } = observed();
  const service = { type: "service", namespace: "default", service: "web" } as const;
  events.registryEvents([expiry(4), { ...service, revision: 5, protected: true }], true);
  expect(lines).toEqual([]);
  expect(await metrics.render()).toMatch(/rollcall_expirations_total\S* 0\n/);
  events.registryEvents([{ ...service, revision: 6, protected: false }], false);
  expect(lines.map((line) => line.split(" {")[0])).toEqual(["info mass-expiry protection ended"]);
});

test("a full disk is logged when it becomes full and when it works again", () => {
  const { events, lines } = observed();
  for (let attempt = 0; attempt < 3; attempt += 1) {
    events.storageFailed("log", { kind: "full", message: "ENOSPC" });
  }
  events.persisted(1, 2, 0);
  events.persisted(1, 2, 0);
  expect(lines).toEqual([
    'warn disk is full: waiting for free space {"part":"log","reason":"ENOSPC"}',
    'info disk works again {"part":"log"}',
  ]);
});

test("a slow disk is logged when it becomes slow and when it is fast again", () => {
  const { events, lines } = observed();
  for (const ms of [5, 1_500, 2_000, 800, 3, 4]) events.persisted(1, ms, 20);
  expect(lines).toEqual([
    'warn disk is slow {"durationMs":1500}',
    'info disk is fast again {"durationMs":3}',
  ]);
});

test("a write that waited for the event loop is not blamed on the disk", () => {
  const { events, lines } = observed();
  events.persisted(1, 1_500, 400);
  expect(lines).toEqual([]);
});

test("mass-expiry protection is logged when it starts and ends", () => {
  const { events, lines } = observed();
  const change = (revision: number, isProtected: boolean): RegistryEvent => ({
    type: "service",
    revision,
    namespace: "default",
    service: "web",
    protected: isProtected,
  });
  for (const event of [change(1, false), change(2, true), change(3, true), change(4, false)]) {
    events.registryEvents([event], false);
  }
  expect(lines.map((line) => line.split(" {")[0])).toEqual([
    "warn mass-expiry protection started: overdue instances stay listed as suspect",
    "info mass-expiry protection ended",
  ]);
});

test.for([
  ["silence", []],
  [
    "protection",
    [
      "warn mass-expiry protection started: overdue instances stay listed as suspect",
      "info mass-expiry protection ended",
    ],
  ],
] as const)("a service has log lines of its own only for mass-expiry protection: %s", ([cause, logged]) => {
  const { events, lines } = observed();
  const place = { namespace: "default", service: "web" };
  const instance = { ...place, held: { cause, isOfNode: false } } as Instance;
  const put = { type: "put", revision: 1, instance } as const;
  const change = { type: "service", revision: 2, ...place } as const;
  events.registryEvents([put, { ...change, protected: true }, put, { ...change, protected: false }], false);
  expect(lines.map((line) => line.split(" {")[0])).toEqual(logged);
});

test("a hold of a namespace is logged once for that namespace", () => {
  const { logger, lines } = observed();
  const log = new HoldLog(logger);
  const figures = { instances: 9, ageMs: 0, endsInMs: 5 };
  const hold = { cause: "silence", member: null, ...figures, endsInMsMax: 5 } as const;
  for (const names of [["a"], ...Array.from({ length: 6 }, () => ["b"])])
    log.check({ mode: "on", holds: [{ ...hold, namespaces: names.map((name) => ({ name, ...figures })) }] });
  expect(lines).toEqual([
    expect.stringContaining('warn expiry is held {"namespace":"a"'),
    expect.stringContaining('warn expiry is held {"namespace":"b"'),
    'info expiry is no longer held {"namespace":"a","instancesMax":9}',
  ]);
});

test("a fatal error is logged and ends the process", () => {
  const { events, lines, fatal } = observed();
  const error = new Error("invariant 3");
  events.fatal(error);
  expect(fatal).toEqual([error]);
  expect(lines[0]).toMatch(/^error fatal error/);
});

test("a hold is logged once, even if it keeps nothing for a moment", () => {
  const { logger, lines } = observed();
  const log = new HoldLog(logger);
  const hold = { cause: "member", member: "n2", ageMs: 0, endsInMs: 5, endsInMsMax: 9 } as const;
  for (const instances of [0, 1, 0, 0, 7, 2, 0, 0, 0, 0, 0, 0])
    log.check({ mode: "on", holds: instances === 0 ? [] : [{ ...hold, instances }] });
  expect(lines).toEqual([
    'warn expiry is held {"reason":"n2 could not take renewals","instances":1,"endsInMs":5,"endsInMsMax":9}',
    'info expiry is no longer held {"instancesMax":7}',
  ]);
});

test("many short pauses are a shortage of CPU, and one long pause is not", () => {
  const { logger, lines } = observed();
  const requests = new RequestCounts();
  requests.add("192.0.2.9", "batch");
  const cpu = new CpuShortage("n1", logger, requests);
  const lag = new LagMeter({ monotonicMs: () => 0 });
  const probed = (lagMs: number, elapsedMs: number): void => {
    lag.probed({ lagMs, elapsedMs, workMs: 0, dueAtMs: 0 });
    cpu.update(lag);
  };
  const fiveSeconds = (lagMs: number) => {
    for (let i = 0; i < 50; i += 1) probed(lagMs, 100);
    return cpu.checks();
  };
  probed(30_000, 30_010);
  expect([0, 90, 0].map(fiveSeconds)).toMatchObject([[], [{ ok: true, code: "member_slow" }], []]);
  expect(lines).toEqual([
    expect.stringMatching(/^warn short of CPU .*"batch".*"192.0.2.9"/),
    "info CPU is sufficient again {}",
  ]);
});
