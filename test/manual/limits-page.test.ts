// Makes src/manual/limits.md and src/BOUNDS.md from the constants that enforce the limits: npm run unit -- limits-page --update

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { sendersMax } from "../../src/cluster/replica/writes/received-batches.ts";
import { readLimits } from "../../src/protocols/common/read-budget.ts";
import { keptMs as changedNamesMs } from "../../src/protocols/etcd/changed-names.ts";
import { keptMs as pastEventsMs } from "../../src/protocols/native/watch/past-events.ts";
import { bodyCounts } from "../../src/protocols/consul/translation/definition-fields.ts";
import { lastListLimits } from "../../src/protocols/zookeeper/child-names.ts";
import { uncountedBytes } from "../../src/protocols/zookeeper/output.ts";
import { keyspaceLimits as keys } from "../../src/state/keyspace/limits.ts";
import { nameRule, serviceNameRule } from "../../src/base/lib/names.ts";
import { eventLimits } from "../../src/state/machine/events.ts";
import { bodySizes } from "../../src/serving/listeners/http/body.ts";
import { registryLimits as registry } from "../../src/state/registry/limits.ts";
import { catchUpLimits } from "../../src/serving/access/catch-up.ts";
import { clientLimits } from "../../src/serving/clients/clients.ts";
import { administrationLimits as administration } from "../../src/state/administration/commands.ts";
import { framedBytesMax } from "../../src/protocols/native/watch/frames.ts";
import { auditKinds } from "../../src/base/lib/audit.ts";
import { measuredServicesMax } from "../../src/serving/metrics/service-metrics.ts";
import { defaultAdmissionLimits } from "../../src/serving/overload/admission.ts";
import { longJobsMax } from "../../src/serving/overload/long-work.ts";
import { keysShare, responseCacheBytesMax, sweepEveryMs } from "../../src/serving/reads/response-cache.ts";
import { connectionLimits } from "../../src/serving/listeners/http/http-server.ts";
import { defaultReplicaSettings as replica } from "../../src/cluster/replica/settings.ts";
import { emptyHeapBytes, heapLimitOfRegistry } from "../../src/cluster/runtime/memory.ts";
import { timeouts, defaultPresenceLimits, defaultWatchLimits } from "../../src/serving/limits.ts";
import { bodyBytesMaxDefault } from "../../src/serving/overload/overload.ts";

const count = (value: number): string => value.toLocaleString("en-US");
const chars = (value: number): string => `${count(value)} characters`;
const size = (bytes: number): string => inUnits(bytes, { MiB: 2 ** 20, KiB: 2 ** 10, bytes: 1 });
const time = (ms: number): string => inUnits(ms, { h: 3_600_000, min: 60_000, s: 1_000 });

function inUnits(value: number, units: Readonly<Record<string, number>>): string {
  const [unit, factor = 1] = Object.entries(units).find(([, one]) => value >= one) ?? [];
  return `${count(value / factor)} ${unit}`;
}

const sections: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  Instances: {
    Namespace: nameRule,
    "Service name, instance id": serviceNameRule,
    Host: chars(registry.hostChars),
    Version: chars(registry.versionChars),
    Zone: chars(registry.zoneChars),
    Weight: `0 to ${count(registry.weightMax)}`,
    Tags: `${count(registry.tags)}, each of ${chars(registry.tagChars)}`,
    Metadata: `${count(registry.metadataPairs)} pairs, with keys of ${count(registry.metadataKeyChars)} and values of ${chars(registry.metadataValueChars)}`,
    "All tags and metadata of an instance": chars(registry.textChars),
    "Lease TTL": `${time(registry.ttlMsMin)} to ${time(registry.ttlMsMax)}; default ${time(registry.ttlMsDefault)}`,
    "Versions in a traffic split": count(registry.splitVersions),
  },
  "Health checks": {
    "Checks of an instance": `${count(registry.checksPerInstance)}, with ${chars(registry.checkTextChars)} together`,
    "Check id": chars(registry.checkIdChars),
    Interval: `${time(registry.checkIntervalMsMin)} to ${time(registry.checkIntervalMsMax)}`,
    Timeout: time(registry.checkTimeoutMsMax),
    "Output of a check": `${chars(registry.checkOutputChars)}; the rest is cut`,
  },
  Keys: {
    "All keys and configurations together": size(keys.keyspaceBytes),
    Key: size(keys.keyNameBytes),
    Value: size(keys.keyValueBytes),
    "Data that a transaction writes or returns": size(keys.transactionBytes),
    "Keys that a transaction deletes": count(keys.keysDeleted),
    "Comparisons and operations in a transaction": count(keys.operationsPerTransaction),
    "Keys that a transaction visits": count(keys.keysVisited),
    "Nesting of transactions": `${keys.branchesNested} levels`,
    "Leases and sessions": count(keys.leases),
    "Leases and sessions of one token": `${(100 * keys.leasesPerFreeLease) / (keys.leasesPerFreeLease + 1)} % of what the other tokens have left: see [Shares](teams.md#shares)`,
    "All keys of one lease": size(keys.leaseBytes),
  },
  "Batches of reads": {
    "Data that a ZooKeeper `multi`, an etcd or Consul transaction, or `/v1/batch` returns before its last read":
      size(readLimits.bytes),
    "Keys or instances that a ZooKeeper `multi`, an etcd transaction or an xDS stream visits before its last read":
      count(readLimits.visits),
  },
  Teams: {
    "Stored tokens": count(administration.tokens),
    "Grants of a stored token": count(administration.grantsPerToken),
    Logins: count(administration.logins),
    "Logins with one token": count(administration.loginsPerToken),
    "Logins of one person": `${count(administration.loginsPerPerson)}; a further one ends the oldest. Those of Nomad do not count`,
    "Lifetime of a login": time(administration.loginMsMax),
    Quotas: count(administration.quotas),
    "Record of clients, on each member": size(clientLimits.bytes),
    "Services recorded by name for one client": count(clientLimits.servicesPerClient),
    "Secrets and certificates recorded for one client": count(clientLimits.credentialsPerClient),
  },
  "Requests to the HTTP API": {
    Body: size(bodySizes.bytesMax),
    "Body of a batch": size(bodySizes.bulkBytesMax),
    "Values in a JSON body at the Consul port; objects among them": `${count(bodyCounts.values)}; ${count(bodyCounts.objects)}`,
    "Operations in a batch": count(registry.operationsPerBatch),
    "Renewals in a request": count(registry.renewalsPerRequest),
    "Timeout of a write": time(timeouts.writeMsMax),
    "Wait of a blocking query": time(timeouts.waitMsMax),
    "Connections to one member": `${count(connectionLimits.connectionsMax)} with the default of \`--watches-max\`; fewer if [open files](sizing.md#machines) are scarce`,
    "Presence connections to one member": `${count(defaultPresenceLimits.sessionsMax)}; fewer if open files are scarce`,
  },
  Retention: {
    "Changes from which a watch resumes": `the latest ${count(eventLimits.kept)}, or ${size(eventLimits.bytes)}`,
    "History of a service": `${count(registry.historyPerService)} events`,
    "History of all services": `${size(registry.historyBytes)}; the longest history loses its oldest event first`,
    "Services without instances": `${time(registry.emptyServiceKeptMs)}, for up to ${count(registry.emptyServicesKept)} services`,
    "Audit trail": `${count(administration.auditEntries)} entries of each kind for each token, and ${count(administration.auditEntriesOfAll)} for all tokens together`,
    "Overrides and drains of instances that are gone": `${time(registry.emptyServiceKeptMs)}, for up to ${count(registry.overridesRetained)} instances or ${size(registry.overridesRetainedBytes)}`,
    "Consul services that were [removed for silence](consul.md#services-that-return)": `${time(registry.removedServiceKeptMs)}, for up to ${count(registry.removedServices)} services or ${size(registry.removedServicesBytes)}`,
    "A drain with `--until restart`, after its instance has expired": time(registry.drainKeptMs),
    "Lock delays of deleted Consul keys": `${time(keys.lockDelayMsMax)}, for up to ${size(keys.deletedLocksBytes)} of names`,
    "Results for an `Idempotency-Key`": `${time(registry.idempotencyMs)}, for up to ${count(registry.idempotencyKeys)} keys or ${size(registry.idempotencyBytes)}`,
  },
};

const guard = "the memory guard";
const retention = "[Retention](#retention)";

/** What is kept, its bound, and where the bound is decided. A new collection that a client can fill belongs here. */
const replicated = [
  [
    "Instances with their checks and overrides; Consul's nodes; services that have instances or settings",
    guard,
    "state/machine/command-facts.ts",
  ],
  [
    "Outputs of checks",
    `${guard}, which cuts new outputs to 100 characters`,
    "state/machine/command-facts.ts",
  ],
  [
    "Keys, with ZooKeeper's counters, Consul's events, and Nacos' records, old versions and deleted configurations",
    `[Keys](#keys), and ${guard}`,
    "state/keyspace/limits.ts",
  ],
  ["Leases and sessions", `[Keys](#keys), and ${guard}`, "state/keyspace/limits.ts"],
  [
    "Tokens, logins and quotas",
    `[Teams](#teams), and ${guard} for new tokens`,
    "state/administration/commands.ts",
  ],
  ["Changes for watches", retention, "state/machine/events.ts"],
  [
    "History, empty services, overrides and drains of instances that are gone, removed Consul services, lock delays of deleted keys, results of repeated writes",
    retention,
    "state/registry/limits.ts",
  ],
  ["Audit trail", retention, "state/administration/commands.ts"],
];

const local = [
  [
    "The log",
    `${size(replica.retainBytes)}, and half as much again until the next snapshot is durable`,
    "cluster/replica/settings.ts",
  ],
  [
    "Processes that have withdrawn batches in the leader's term",
    count(sendersMax),
    "cluster/replica/writes/received-batches.ts",
  ],
  [
    "Waiting writes; renewals; reads",
    `${size(replica.pendingBytesMax)}; ${count(replica.openRenewalsMax)}; ${count(replica.waitingReadsMax)}`,
    "cluster/replica/settings.ts",
  ],
  [
    "Requests that wait at a busy member",
    `${count(defaultAdmissionLimits.requestsMax)}, and an eighth more for the tokens that have few. None waits while request bodies take half of their memory`,
    "serving/overload/waiting.ts",
  ],
  ["Request bodies", size(bodyBytesMaxDefault), "serving/overload/overload.ts"],
  ["HTTP connections", count(connectionLimits.connectionsMax), "serving/listeners/http/http-server.ts"],
  [
    "Watches and long polls; presence connections",
    `${count(defaultWatchLimits.streamsMax)}; ${count(defaultPresenceLimits.sessionsMax)}`,
    "serving/limits.ts",
  ],
  [
    "Services, keys and paths that clients watch, in all protocols",
    "a quarter of the heap, at about 300 bytes each. A listener of a configuration counts twice",
    "serving/follow/watched-names.ts",
  ],
  [
    "Data that watches of the HTTP API have not read",
    size(defaultWatchLimits.unreadBytesMax),
    "serving/limits.ts",
  ],
  [
    "Other HTTP responses that clients have not read",
    "60 s each. Their total size has no bound",
    "serving/listeners/http/response.ts",
  ],
  [
    "Responses and events that ZooKeeper clients have not read",
    `${size(uncountedBytes)} for each connection, and ${size(defaultWatchLimits.unreadBytesMax)} more for all. Then the client with the most is disconnected`,
    "protocols/zookeeper/output.ts",
  ],
  [
    "Changes that wait for delivery to watches",
    "the same as for the changes from which a watch resumes: see [Retention](#retention)",
    "serving/follow/cursor.ts",
  ],
  [
    "Names of changed keys, for etcd watches that resume",
    `the names in the changes for watches: see [Retention](#retention). They go ${time(changedNamesMs)} after the last such watch`,
    "protocols/etcd/changed-names.ts",
  ],
  [
    "Past events by service, for watches of the HTTP API that resume",
    `the changes for watches: see [Retention](#retention). They go after ${time(pastEventsMs)}`,
    "protocols/native/watch/past-events.ts",
  ],
  [
    "The response cache for lists, snapshots for watches, and reads of keys",
    `${size(responseCacheBytesMax)}. Reads of keys may use ${size(responseCacheBytesMax * keysShare)} of it`,
    "serving/reads/response-cache.ts",
  ],
  [
    "The last long lists of ZooKeeper children, from which the next ones are copied",
    `${size(lastListLimits.bytes)}, and the nodes in them that were deleted since. They go after ${time(lastListLimits.keptMs)}`,
    "protocols/zookeeper/child-names.ts",
  ],
  ["Long lists that wait to be built", count(longJobsMax), "serving/overload/long-work.ts"],
  [
    "Encoded changes for watches",
    `the encodings of ${size(framedBytesMax)} of changes`,
    "protocols/native/watch/frames.ts",
  ],
  [
    "Logins that wait for an issuer",
    "For each issuer: 64 sign-ins, and 500 JWTs (5 % of `--requests-max`, at least 64). Three quarters of the JWTs may wait for a new key",
    "serving/logins/exchange.ts",
  ],
  ["Record of clients and consumers", "[Teams](#teams)", "serving/clients/clients.ts"],
  [
    "Indexes of the gateways, and the schedule of checks",
    `a few entries for each instance, so ${guard} limits them too`,
    "protocols/common/instance-feed.ts",
  ],
  [
    "Requests with an unknown token that wait for the leader",
    `${catchUpLimits.waitingMax}, which share at most ${1_000 / catchUpLimits.pauseMs} reads a second. Further requests get 503`,
    "serving/access/catch-up.ts",
  ],
  [
    "Tables by address or name: rate limits, wrong tokens, Nacos logins, lock delays, deleted Consul keys, round-robin turns, looked-up hosts, problems with peers",
    "a fixed number of entries each, at most 100,000",
    "beside each table",
  ],
  [
    "Labels of metrics",
    `fixed sets, the members, and ${count(measuredServicesMax)} services`,
    "serving/metrics/",
  ],
];

const totals = [
  "# What a member keeps",
  `Except for unread HTTP responses, everything has a total bound, or stops growing when the
[memory guard](manual/sizing.md#memory) finds a voter full. The data in the first table is the same on all members, and is in
each backup.`,
  ...[replicated, local].map((rows) =>
    table(
      `| ${rows === local ? "On each member" : "Replicated"} | Bound | In \`src/\` |`,
      rows.map(([what, bound, file]) => [what!, bound!, file!.includes("/") ? `\`${file}\`` : file!]),
    ),
  ),
];

const introduction = `# Limits

A request that exceeds a limit is rejected with an error that names it. The limits hold for all protocols, but a TTL
that Eureka, Nacos or a Consul session asks for is shortened to the longest TTL without an error. A protocol's
own page lists any further limits. [Options](options.md#limits-and-sizes) has the limits that you can change, and
[Performance](performance.md) the measured capacity of a member.`;

const memoryAfterRemovals = `## Memory after removals

A member does not return to the size that it had at its start, even if everything is removed.

| What stays | Up to | Until |
|---|---|---|
| Changes from which a watch resumes | ${size(eventLimits.bytes)} | newer changes replace them. They never expire, so that an idle watch can resume |
| History, and the other data under ${retention} | the limits there | the times there, or until newer entries replace them |
| Cached responses | ${size(responseCacheBytesMax)} | ${time(sweepEveryMs)} to ${time(2 * sweepEveryMs)} after their last use |
| The record of clients | ${size(clientLimits.bytes)} | newer clients replace them, or the member restarts |

Together they fit into the smallest heap that [Sizing](sizing.md#memory) recommends. Node collects garbage late while
it has room, so the process can be several times as large as its data: with a heap of 4 GiB, up to 900 MiB for an almost empty
member under load. \`rollcall_memory_used_bytes\` shows the memory that counts towards the member's limit.`;

test("src/manual/limits.md has the limits that the code enforces", async () => {
  const page = [
    introduction,
    ...Object.entries(sections).map(
      ([title, rows]) => `## ${title}\n\n${table("| | Limit |", Object.entries(rows))}`,
    ),
    memoryAfterRemovals,
  ];
  await expect(`${page.join("\n\n")}\n`).toMatchFileSnapshot("../../src/manual/limits.md");
});

test("src/BOUNDS.md has the bounds of what a member keeps", async () => {
  const page = totals.join("\n\n").replaceAll("](#", "](manual/limits.md#");
  await expect(`${page}\n`).toMatchFileSnapshot("../../src/BOUNDS.md");
});

/** Written and deleted keys are two kinds. The index of repeats has both texts of an entry again, and the person's id. */
const auditPools = auditKinds.length + 1;
const auditEntryBytes = 500 + 4 * administration.auditTextChars;
const personBytes = 100 + 2 * administration.personIdChars + administration.personNameChars;

test.each([
  [
    "without logins",
    /a heap of at least (\d+) MiB/,
    (auditPools - 2) * administration.auditEntriesOfAll * auditEntryBytes,
  ],
  [
    "with logins",
    /needs a heap of (\d+) MiB/,
    auditPools * administration.auditEntriesOfAll * (auditEntryBytes + personBytes) +
      administration.logins * (500 + personBytes),
  ],
])(
  "the windows and caches fit the heap that the manual recommends %s, even if all are full",
  (_, sentence, audit) => {
    const page = readFileSync(new URL("../../src/manual/sizing.md", import.meta.url), "utf8");
    const heapBytes = Number(sentence.exec(page)?.[1]) * 2 ** 20;
    const windows =
      eventLimits.bytes + registry.idempotencyBytes + registry.historyBytes + registry.overridesRetainedBytes;
    const ofState = emptyHeapBytes + windows + audit + registry.emptyServicesKept * 1024;
    const caches = clientLimits.bytes + responseCacheBytesMax + 3 * framedBytesMax;
    expect(ofState).toBeLessThan(heapLimitOfRegistry(heapBytes));
    expect(ofState + caches).toBeLessThan(0.75 * heapBytes);
  },
);

function table(head: string, rows: readonly (readonly string[])[]): string {
  return [
    head,
    `|${"---|".repeat(rows[0]!.length)}`,
    ...rows.map((cells) => `| ${cells.join(" | ")} |`),
  ].join("\n");
}
