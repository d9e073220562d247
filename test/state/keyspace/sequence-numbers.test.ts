// The numbers of ZooKeeper's sequential nodes, beside nodes that were copied with their numbers.

import { expect, test } from "vitest";
import { commandVersion, versionBefore } from "../../../src/state/common/versions.ts";
import type { NewNode } from "../../../src/state/keyspace/commands.ts";
import { accessListName, nodeName, pathOf, removalOf } from "../../../src/state/keyspace/node-names.ts";
import { stepsToCreate } from "../../../src/state/keyspace/node-writes.ts";
import { Harness } from "../machine/harness.ts";
import { aNode, bytes, transaction } from "./keys.ts";

/** As one `multi`. Returns the paths of the new nodes. */
function create(harness: Harness, ...nodes: readonly NewNode[]): string[] {
  const steps = nodes.flatMap((node) => stepsToCreate(node, ""));
  const { results } = harness.ok(transaction(steps.map(({ operation }) => operation)));
  const names = results.flatMap((result) => (result.kind === "put" ? [result.key.name] : []));
  return names.filter((name) => name === nodeName(pathOf(name))).map(pathOf);
}

function copied(names: readonly string[], version: number = commandVersion): Harness {
  const harness = new Harness(version);
  for (const path of ["/q", ...names.map((name) => `/q/${name}`)]) create(harness, aNode(path));
  harness.version = commandVersion;
  return harness;
}

const job = aNode("/q/job-", { isSequential: true });

test.for([commandVersion, versionBefore("sequencesSkip")])(
  "a queue that was copied under version %i goes on after its last item, also once it is empty",
  (version) => {
    const harness = copied(["job-0000000002", "job-0000000003", "job-0000000007"], version);
    expect(create(harness, job, job)).toEqual(["/q/job-0000000008", "/q/job-0000000009"]);
    expect(harness.registry.key(nodeName("/q/job-0000000003"))?.version).toBe(1);
    harness.ok(transaction([2, 3, 7, 8, 9].flatMap((number) => removalOf(`/q/job-000000000${number}`))));
    expect(create(harness, job)).toEqual(["/q/job-0000000010"]);
  },
);

test("a new item sorts after copied items with other prefixes", () => {
  expect(create(copied(["a-0000000040", "z-0000000041"]), job)).toEqual(["/q/job-0000000042"]);
});

test("the ACL of a node gets the number of its node", () => {
  const harness = copied(["job-0000000007"], versionBefore("sequencesSkip"));
  const [path] = create(harness, { ...job, accessList: bytes("closed") });
  expect(harness.registry.key(accessListName(path!))?.value).toEqual(bytes("closed"));
});

test("timestamps, and numbers that ZooKeeper never gives, count as ordinary names", () => {
  const harness = copied(["backup-1700000000", "backup-1790123456789", "job-9999999999", "job-0000000009x"]);
  expect(create(harness, job)).toEqual(["/q/job-0000000004"]);
});

test("even the highest number is not given twice", () => {
  expect(create(copied(["job-2147483646", "job-2147483647"]), job)).toEqual(["/q/job-2147483648"]);
});
