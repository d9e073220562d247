import { expect, test, vi } from "vitest";
import { Metrics, type MemberSample } from "../../../src/serving/metrics/metrics.ts";

const sample: MemberSample = {
  role: "leader",
  term: 7,
  hasLeader: true,
  commitIndex: 41,
  appliedIndex: 40,
  firstIndex: 1,
  lastIndex: 42,
  revision: 12,
  staleMs: 250,
  condition: ["backlog"],
  instances: { up: 3, down: 1 },
  services: 2,
  suspectInstances: 1,
  protectedServices: 1,
  memory: { usedBytes: 1_000, limitBytes: 4_000 },
  keyspace: { bytes: 300, bytesMax: 900, valueBytesMax: 10, leases: 2, leasesMax: 50 },
  waiting: { writes: 4, renewals: 9 },
  failuresTolerated: 1,
  peers: [{ id: "n2", reachable: true, lagEntries: 5 }],
  connections: [{ id: "n2", connected: true, roundTripMs: 3 }],
};

function metrics(): Metrics {
  return new Metrics({ member: "n1", version: "1.2.3" });
}

/** The value of the line that begins so, labels of the member left out. */
function valueIn(text: string, name: string): number | undefined {
  const line = text
    .split("\n")
    .map((one) => one.replace(/,?member="n1"/, "").replace("{}", ""))
    .find((one) => one.startsWith(`${name} `));
  return line === undefined ? undefined : Number(line.split(" ").at(-1));
}

test("the state is sampled when metrics are read", async () => {
  const measured = metrics();
  let now = sample;
  measured.sampleWith(() => now);
  const text = await measured.render();
  expect(valueIn(text, "rollcall_raft_term")).toBe(7);
  expect(valueIn(text, "rollcall_raft_has_leader")).toBe(1);
  expect(valueIn(text, 'rollcall_raft_role{role="leader"}')).toBe(1);
  expect(valueIn(text, 'rollcall_instances{status="up"}')).toBe(3);
  expect(valueIn(text, 'rollcall_peer_lag_entries{peer="n2"}')).toBe(5);
  expect(valueIn(text, 'rollcall_peer_round_trip_seconds{peer="n2"}')).toBe(0.003);
  expect(valueIn(text, "rollcall_stale_seconds")).toBe(0.25);
  expect(valueIn(text, 'rollcall_member_condition{state="backlog"}')).toBe(1);
  expect(valueIn(text, 'rollcall_member_condition{state="busy"}')).toBe(0);
  expect(valueIn(text, "rollcall_failures_tolerated")).toBe(1);
  expect(valueIn(text, 'rollcall_queue_length{queue="renewals"}')).toBe(9);

  now = { ...sample, role: "follower", peers: [] };
  const later = await measured.render();
  expect(valueIn(later, 'rollcall_raft_role{role="leader"}')).toBe(0);
  expect(valueIn(later, 'rollcall_raft_role{role="follower"}')).toBe(1);
  expect(valueIn(later, 'rollcall_peer_reachable{peer="n2"}')).toBeUndefined();
});

test("counters start at 0", async () => {
  const text = await metrics().render();
  expect(valueIn(text, 'rollcall_raft_proposals_total{outcome="unknown"}')).toBe(0);
  expect(valueIn(text, 'rollcall_renewals_total{result="refused"}')).toBe(0);
  expect(valueIn(text, 'rollcall_snapshots_total{direction="installed"}')).toBe(0);
});

test("events are counted and measured", async () => {
  const measured = metrics();
  const route = "/v1/services/{service}/instances";
  measured.httpRequest({ protocol: "native", route, method: "GET", status: 200, ms: 2 });
  measured.writeEnded("committed", 3);
  measured.writeEnded("unknown", 5000);
  measured.renewals("renewed", 10);
  measured.logWritten(4, 1);
  measured.expired();
  measured.watchOpened();
  const text = await measured.render();
  expect(text).toContain(`route="${route}",method="GET",status="200"`);
  expect(valueIn(text, 'rollcall_raft_proposals_total{outcome="unknown"}')).toBe(1);
  expect(valueIn(text, "rollcall_raft_commit_duration_seconds_count")).toBe(1);
  expect(valueIn(text, 'rollcall_renewals_total{result="renewed"}')).toBe(10);
  expect(valueIn(text, "rollcall_wal_entries_total")).toBe(4);
  expect(valueIn(text, "rollcall_expirations_total")).toBe(1);
  expect(valueIn(text, "rollcall_watchers")).toBe(1);
});

test("process, event-loop and build metrics exist before the member runs", async () => {
  const text = await metrics().render();
  expect(text).toContain("process_cpu_seconds_total");
  expect(text).toContain("nodejs_eventloop_lag_p99_seconds");
  expect(text).toContain('rollcall_build_info{version="1.2.3"');
});

test("the gauges of event-loop lag cover the probes since the last scrape", async () => {
  const measured = metrics();
  for (const lagMs of [0, 2, 400]) measured.loopLag.record(lagMs);
  const first = await measured.render();
  expect(valueIn(first, "nodejs_eventloop_lag_p50_seconds")).toBeCloseTo(0.002, 4);
  expect(valueIn(first, "nodejs_eventloop_lag_max_seconds")).toBeCloseTo(0.4, 2);
  measured.loopLag.record(1);
  expect(valueIn(await measured.render(), "nodejs_eventloop_lag_max_seconds")).toBeCloseTo(0.001, 4);
});

test("every Rollcall metric has the prefix, base units and a help sentence", async () => {
  const text = await metrics().render();
  const helps = text.split("\n").filter((line) => line.startsWith("# HELP rollcall_"));
  expect(helps.length).toBeGreaterThan(20);
  for (const help of helps) expect(help).toMatch(/\.$/);
  expect(text).not.toMatch(/^rollcall_\w*_(?:ms|millis|milliseconds)\b/m);
});

test("a clock that is set forward by 300 years does not block the process", async () => {
  const measured = metrics();
  const now = Date.now();
  vi.spyOn(Date, "now").mockReturnValue(now + 300 * 365 * 86_400_000);
  const before = process.cpuUsage();
  await measured.render();
  // Steps of a minute took 130 s of processor time here, steps of a year 0.03 s.
  expect(process.cpuUsage(before).user / 1e6).toBeLessThan(5);
});
