/** Which rules of scripts/monitoring/alerts.yml fire within 90 minutes of each situation, according to promtool. */

import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { codes } from "../../../src/api/diagnosis/verdict.ts";
import { needs } from "../../support/needs.ts";

const rules = fileURLToPath(new URL("../../../scripts/monitoring/alerts.yml", import.meta.url));

/** Values every 15 s, as promtool writes them. */
const steady = (value: number): string => `${value}+0x360`;
const growing = (step: number): string => `0+${step}x360`;
const missing = "_x360";

/** A problem that this member tells of: its code, and the member that has it. */
const problem = (member: string, code: string, about = ""): string =>
  `rollcall_problems ${member} code="${code}" about="${about}"`;
const ofService = (member: string, code: string): string =>
  `rollcall_service_problem ${member} code="${code}" namespace="default" service="payments"`;

const stagingHeld = {
  'rollcall_expiry_held_seconds n1 cause="silence"': "60+0x19 0",
  'rollcall_namespace_held_seconds n1 cause="silence" namespace="staging"': "60+0x19 stale",
};

/** Three members that are well. n1 leads. */
const healthy: Readonly<Record<string, string>> = Object.fromEntries(
  ["n1", "n2", "n3"].flatMap((member) => [
    [`up ${member}`, steady(1)],
    [`rollcall_raft_has_leader ${member}`, steady(1)],
    ...Object.keys(codes).map((code) => [problem(member, code), steady(0)]),
    [`rollcall_raft_leader_changes_total ${member}`, steady(1)],
    [`rollcall_http_rejected_total ${member} priority="read"`, steady(0)],
    [`process_start_time_seconds ${member}`, steady(1_000)],
  ]),
);

/** Everything that a member no longer says when it does not answer. */
function down(...members: readonly string[]): Record<string, string> {
  const names = Object.keys(healthy).filter((name) => members.includes(name.split(" ")[1] ?? ""));
  return Object.fromEntries(names.map((name) => [name, name.startsWith("up ") ? steady(0) : missing]));
}

function all(change: (values: string) => string): Record<string, string> {
  return Object.fromEntries(Object.entries(healthy).map(([name, values]) => [name, change(values)]));
}

const otherJob = {
  'up n1 job="rollcall-members"': steady(1),
  'rollcall_raft_has_leader n1 job="rollcall-members"': steady(1),
};

test.for<[string, Record<string, string>, readonly string[]]>([
  ["three members are well", {}, []],
  [
    "one of three members is down",
    {
      ...down("n3"),
      [problem("n1", "one_failure_left")]: steady(1),
      [problem("n1", "member_down", "n3")]: steady(1),
    },
    ["RollcallMemberDown", "RollcallOneFailureLeft"],
  ],
  [
    "the disks of two of three members are full",
    {
      [problem("n1", "no_quorum")]: steady(1),
      [problem("n1", "disk_full", "n1")]: steady(1),
    },
    ["RollcallDiskSpaceLow", "RollcallOneFailureLeft"],
  ],
  [
    "two of three members are down",
    {
      ...down("n2", "n3"),
      "rollcall_raft_has_leader n1": steady(0),
      [problem("n1", "no_leader", "n1")]: steady(1),
    },
    ["RollcallMemberDown", "RollcallNoLeader"],
  ],
  ["all members are down, or refuse the scrape", down("n1", "n2", "n3"), ["RollcallScrapeFails"]],
  ["there never was a target", all(() => missing), ["RollcallNoTargets"]],
  [
    "all members leave service discovery",
    all((values) => `${values.split("x")[0]}x20 stale`),
    ["RollcallNoTargets"],
  ],
  [
    "service discovery is empty for half a minute",
    all((values) => `${values.split("x")[0]}x20 stale _ ${values}`),
    [],
  ],
  [
    "the job has another name",
    { ...all(() => missing), ...otherJob },
    ["RollcallNoTargets", "RollcallWrongJobName"],
  ],
  ["a second job scrapes the members too", otherJob, []],
  ["a learner is down", { [problem("n1", "member_down", "n4")]: steady(1) }, []],
  [
    "a member is cut off from the leader",
    { "rollcall_raft_has_leader n3": steady(0), [problem("n3", "no_leader", "n3")]: steady(1) },
    ["RollcallMemberNotReady"],
  ],
  [
    "a new member waits to be added",
    { "up n4": steady(1), [problem("n4", "member_not_ready", "n4")]: steady(1) },
    ["RollcallMemberNotReady"],
  ],
  [
    "a member starts again every 5 minutes",
    { "process_start_time_seconds n2": "1+0x20 2+0x20 3+0x20 4+0x20 5+0x36" },
    ["RollcallMemberRestarts"],
  ],
  ["a member was upgraded", { "process_start_time_seconds n2": "1+0x60 2+0x59" }, []],
  ["there are two clusters", { [problem("n2", "two_clusters", "n1")]: steady(1) }, ["RollcallTwoClusters"]],
  ["a machine was cloned", { [problem("n1", "member_cloned", "n3")]: steady(1) }, ["RollcallMemberCloned"]],
  [
    "a new connection fails",
    { [problem("n1", "peer_unreachable", "n3")]: steady(1) },
    ["RollcallPeerUnreachable"],
  ],
  [
    "a new connection fails during a restart",
    { [problem("n1", "peer_unreachable", "n3")]: "1+0x4 0+0x355" },
    [],
  ],
  [
    "a member could not start again",
    { [problem("n2", "start_fails", "n2")]: steady(1) },
    ["RollcallStartFails"],
  ],
  ["a file was deleted", { [problem("n2", "file_lost", "n2")]: steady(1) }, ["RollcallFileLost"]],
  ["a disk is nearly full", { [problem("n1", "disk_full", "n2")]: steady(1) }, ["RollcallDiskSpaceLow"]],
  [
    "a member's state differs",
    { [problem("n1", "state_differs", "n2")]: steady(1) },
    ["RollcallStateDiffers"],
  ],
  ["memory is full", { [problem("n1", "memory_full", "n2")]: steady(1) }, ["RollcallMemoryFull"]],
  ["memory is low", { [problem("n1", "memory_low", "n1")]: steady(1) }, ["RollcallMemoryLow"]],
  ["the keyspace is full", { [problem("n1", "keys_full")]: steady(1) }, ["RollcallKeysFull"]],
  ["the keyspace is nearly full", { [problem("n1", "keys_low")]: steady(1) }, ["RollcallKeysLow"]],
  ["backups fail", { [problem("n2", "backup_overdue", "n2")]: steady(1) }, ["RollcallBackupOverdue"]],
  ["a quota is used up", { [problem("n1", "quota_full")]: steady(1) }, ["RollcallQuotaFillsUp"]],
  ["a token expires", { [problem("n1", "token_expires")]: steady(1) }, ["RollcallTokenExpires"]],
  [
    "a client keeps an old secret",
    { [problem("n1", "credential_ends")]: steady(1) },
    ["RollcallCredentialEnds"],
  ],
  [
    "a client that keeps an old secret is named",
    {
      'rollcall_ending_credential_in_use n1 token="shop" reason="previous_secret" address="10.0.0.7"':
        steady(1),
    },
    ["RollcallCredentialEnds"],
  ],
  ["a client moves to the new secret", { [problem("n1", "credential_ends")]: "1+0x44 0" }, []],
  [
    "a member keeps the old peer secret",
    { [problem("n1", "peer_secret_ends", "n3")]: steady(1) },
    ["RollcallPeerSecretEnds"],
  ],
  ["a link has stopped", { [ofService("n1", "link_stopped")]: steady(1) }, ["RollcallLinkStopped"]],
  ["a link is stale", { [ofService("n1", "link_stale")]: steady(1) }, ["RollcallLinkStale"]],
  ["a link is incomplete", { [ofService("n1", "link_incomplete")]: steady(1) }, ["RollcallLinkIncomplete"]],
  [
    "the cluster is slow, and services are protected meanwhile",
    {
      'rollcall_expiry_held_seconds n1 cause="slow"': "60+0x19 0",
      [problem("n1", "service_protected")]: "2+0x19 0",
    },
    ["RollcallExpiryHeld"],
  ],
  ["staging is scaled down to nothing", stagingHeld, ["RollcallNamespaceHeld"]],
  [
    "staging is held, and a service elsewhere is under protection",
    { ...stagingHeld, [problem("n1", "service_protected")]: "1+0x19 0" },
    ["RollcallMassExpiry", "RollcallNamespaceHeld"],
  ],
  [
    "a namespace is held that the token does not cover",
    { 'rollcall_expiry_held_seconds n1 cause="silence"': "60+0x19 0" },
    ["RollcallProvidersHeld"],
  ],
  [
    "a rolling restart holds expiry, with one slow election",
    {
      'rollcall_expiry_held_seconds n1 cause="member"': "30+0x60 0",
      'rollcall_expiry_held_seconds n1 cause="outage"': "30+0x6 0",
      [problem("n1", "expiry_held")]: "1+0x60 0",
    },
    [],
  ],
  ["a disk is slow", { [problem("n1", "disk_slow", "n2")]: steady(1) }, ["RollcallDiskSlow"]],
  ["a member is busy", { [problem("n1", "member_slow", "n2")]: steady(1) }, ["RollcallMemberSlow"]],
  [
    "a certificate expires soon",
    { [problem("n2", "certificate_expires", "n2")]: "1+0x360" },
    ["RollcallCertificateExpires"],
  ],
  [
    "services are under protection",
    { [problem("n1", "service_protected")]: steady(2) },
    ["RollcallMassExpiry"],
  ],
  [
    "a service has lost its last instance",
    { [ofService("n1", "service_empty")]: steady(1), [ofService("n2", "service_empty")]: steady(1) },
    ["RollcallServiceEmpty"],
  ],
  [
    "all instances of a service are down",
    { [ofService("n1", "service_not_up")]: steady(1) },
    ["RollcallServiceNotUp"],
  ],
  [
    "one instance of many fails",
    { [ofService("n1", "service_degraded")]: steady(1) },
    ["RollcallServiceDegraded"],
  ],
  ["an instance fails for ten minutes", { [ofService("n1", "service_degraded")]: "1+0x40 stale" }, []],
  [
    "most instances fail",
    { [ofService("n1", "service_failing")]: steady(1) },
    ["RollcallServiceDegraded", "RollcallServiceFailing"],
  ],
  [
    "the last instance that works comes and goes",
    {
      [ofService("n1", "service_failing")]: "1+0x6 stale _x8 ".repeat(10).trim(),
      [ofService("n1", "service_not_up")]: "_x7 1+0x8 stale _x6 1+0x8 stale _x6 1+0x8 stale",
    },
    ["RollcallServiceFailing"],
  ],
  [
    "a service starts, and its first instance is up after two minutes",
    { [ofService("n1", "service_not_up")]: "1+0x8 stale" },
    [],
  ],
  [
    "a member refuses requests",
    { 'rollcall_http_rejected_total n2 priority="read"': growing(60) },
    ["RollcallOverloaded"],
  ],
  [
    "the leader changes every minute",
    { "rollcall_raft_leader_changes_total n2": growing(0.25) },
    ["RollcallLeaderUnstable"],
  ],
])("%s", ([, changes, alerts], context) => {
  needs(context, "promtool");
  const fired = {
    expr: 'count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[90m])) > bool 0',
    eval_time: "90m",
    exp_samples: alerts.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
  };
  expect(complaintsOf(changes, fired)).toBeNull();
});

test.for([
  ["no labels", 'namespace="shop" service="cart"'],
  ["a PodMonitor's labels", 'namespace="infra" exported_namespace="shop" service="cart"'],
  [
    "a ServiceMonitor's labels",
    'namespace="infra" exported_namespace="shop" service="members" exported_service="cart"',
  ],
])("an alert names the service at a target with %s", ([, labels], context) => {
  needs(context, "promtool");
  const named = {
    expr: "count by (namespace, service) (ALERTS)",
    eval_time: "10m",
    exp_samples: [{ labels: '{namespace="shop", service="cart"}', value: 1 }],
  };
  const series = { [`rollcall_service_problem n1 code="service_not_up" ${labels}`]: steady(1) };
  expect(complaintsOf(series, named)).toBeNull();
});

test.for([
  ["no labels of its own", 'namespace="staging"'],
  ["a PodMonitor's labels", 'namespace="infra" exported_namespace="staging"'],
])("the alert for a hold names the namespace at a target with %s", ([, labels], context) => {
  needs(context, "promtool");
  const named = {
    expr: "count by (namespace) (ALERTS)",
    eval_time: "3m",
    exp_samples: [{ labels: '{namespace="staging"}', value: 1 }],
  };
  const series = { [`rollcall_namespace_held_seconds n1 cause="silence" ${labels}`]: steady(60) };
  expect(complaintsOf(series, named)).toBeNull();
});

/** Null if promtool agrees. `expected`: a query and its result, as promtool's `promql_expr_test` takes them. */
function complaintsOf(changes: Record<string, string>, expected: object): string | null {
  const series = Object.entries({ ...healthy, ...changes }).map(([name, values]) => {
    const [metric, member, ...labels] = name.split(" ");
    const job = labels.some((label) => label.startsWith("job=")) ? [] : [`job="rollcall"`];
    const identity = [...job, `instance="${member}:7401"`, `member="${member}"`, ...labels];
    return { series: `${metric}{${identity.join()}}`, values };
  });
  const folder = mkdtempSync(join(tmpdir(), "rollcall-alerts-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  // JSON is YAML.
  const tests = [{ interval: "15s", input_series: series, promql_expr_test: [expected] }];
  writeFileSync(
    join(folder, "test.yml"),
    JSON.stringify({ rule_files: [rules], evaluation_interval: "15s", tests }),
  );
  const { status, stdout, stderr } = spawnSync("promtool", ["test", "rules", join(folder, "test.yml")], {
    encoding: "utf8",
  });
  return status === 0 ? null : stdout + stderr;
}
