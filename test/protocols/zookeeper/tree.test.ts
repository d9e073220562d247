// The list of a node's children, as it is sent.

import { expect, test } from "vitest";
import { JuteReader, JuteWriter } from "../../../src/base/lib/jute.ts";
import { ChildNames } from "../../../src/protocols/zookeeper/child-names.ts";
import { writeChildren } from "../../../src/protocols/zookeeper/tree.ts";
import { nodeName } from "../../../src/state/keyspace/node-names.ts";
import { put, transaction } from "../../state/keyspace/keys.ts";
import { Harness } from "../../state/machine/harness.ts";

test("children keep names that are not ASCII, and ZooKeeper's own node is listed once", () => {
  const harness = new Harness();
  const paths = ["/größe", "/zookeeper", "/größe/a", "/größe/服务"];
  harness.ok(transaction(paths.map((path) => put(nodeName(path), ""))));
  const lists = ["/", "/größe"].map((path) => {
    const writer = new JuteWriter();
    writeChildren(writer, new ChildNames(), harness.registry, path, null);
    const reader = new JuteReader(writer.bytes());
    return reader.list(() => reader.text());
  });
  expect(lists).toEqual([
    ["größe", "zookeeper"],
    ["a", "服务"],
  ]);
});
