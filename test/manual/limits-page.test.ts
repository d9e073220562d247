// Makes src/manual/limits.md from the constants that enforce the limits: npm run unit -- limits-page --update

import { expect, test } from "vitest";
import { flagOf, optionNames, options } from "../../src/config/options.ts";
import { keyspaceLimits as keys } from "../../src/keyspace/limits.ts";
import { nameRule, serviceNameRule } from "../../src/lib/names.ts";
import { eventLimits } from "../../src/machine/events.ts";
import { bodyLimits } from "../../src/ports/body.ts";
import { registryLimits as registry } from "../../src/registry/limits.ts";
import { clientLimits } from "../../src/serving/clients.ts";
import { timeouts } from "../../src/serving/timeouts.ts";
import { administrationLimits as administration } from "../../src/administration/commands.ts";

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
    "Data that a transaction changes or returns": size(keys.transactionBytes),
    "Comparisons and operations in a transaction": count(keys.operationsPerTransaction),
    "Keys that a transaction visits": count(keys.keysVisited),
    "Nesting of transactions": `${keys.branchesNested} levels`,
    "Leases and sessions": count(keys.leases),
    "All keys of one lease": size(keys.leaseBytes),
  },
  Teams: {
    "Stored tokens": count(administration.tokens),
    "Grants of a stored token": count(administration.grantsPerToken),
    Quotas: count(administration.quotas),
    "Record of clients, on each member": size(clientLimits.bytes),
    "Services recorded by name for one client": count(clientLimits.servicesPerClient),
  },
  "Requests to the HTTP API": {
    Body: size(bodyLimits.bytesMax),
    "Body of a batch": size(bodyLimits.bulkBytesMax),
    "Operations in a batch": count(registry.operationsPerBatch),
    "Renewals in a request": count(registry.renewalsPerRequest),
    "Timeout of a write": time(timeouts.writeMsMax),
    "Wait of a blocking query": time(timeouts.waitMsMax),
  },
  Retention: {
    "Changes from which a watch resumes": `the latest ${count(eventLimits.kept)}, or ${size(eventLimits.bytes)}`,
    "History of a service": `${count(registry.historyPerService)} events`,
    "History of all services": `${size(registry.historyBytes)}; the longest history loses its oldest event first`,
    "Services without instances": `${time(registry.emptyServiceKeptMs)}, for the latest ${count(registry.emptyServicesKept)} services`,
    "Audit trail": `${count(administration.auditEntries)} entries of each kind`,
    "Overrides of instances that are gone": count(registry.overridesParked),
    "Drain of an instance that has expired": time(registry.drainKeptMs),
    "Results for an `Idempotency-Key`": `${time(registry.idempotencyMs)}, for the latest ${count(registry.idempotencyKeys)} keys or ${size(registry.idempotencyBytes)}`,
  },
};

const introduction = `# Limits

A request that exceeds a limit is rejected with an error that names it. The limits hold for all protocols. A protocol's
own page lists any further limits, and [Performance](performance.md) has the measured capacity of a member.`;

test("src/manual/limits.md has the limits that the code enforces", async () => {
  const adjustable = optionNames.filter((name) => name.endsWith("Max"));
  const page = [
    introduction,
    ...Object.entries(sections).map(
      ([title, rows]) => `## ${title}\n\n${table("| | Limit |", Object.entries(rows))}`,
    ),
    "## Adjustable limits\n\nThese [options](options.md) apply to each member. 0 means no limit.",
    table(
      "| Option | Default |",
      adjustable.map((name) => [`\`--${flagOf(name)}\``, options[name].shownDefault]),
    ),
  ];
  await expect(`${page.join("\n\n")}\n`).toMatchFileSnapshot("../../src/manual/limits.md");
});

function table(head: string, rows: readonly (readonly string[])[]): string {
  return [head, "|---|---|", ...rows.map((cells) => `| ${cells.join(" | ")} |`)].join("\n");
}
