/** ZooKeeper's `multi`, and requests that meet the work of other sessions. */

import { expect, onTestFinished, test, vi } from "vitest";
import type { JuteWriter } from "../../../src/base/lib/jute.ts";
import { linkSessionsPath } from "../../../src/base/lib/link-marks.ts";
import { Connection } from "../../../src/protocols/zookeeper/connection.ts";
import { zooKeeperErrors } from "../../../src/protocols/zookeeper/errors.ts";
import { operations } from "../../../src/protocols/zookeeper/operations.ts";
import { zooKeeperServer } from "../../../src/protocols/zookeeper/server.ts";
import { nodeName, removalOf } from "../../../src/state/keyspace/node-names.ts";
import { put, transaction } from "../../state/keyspace/keys.ts";
import { serve, type ServeOptions } from "../native/harness.ts";
import { flags, ZooKeeperClient } from "../../support/clients/zookeeper-client.ts";

async function serveZooKeeper(options: ServeOptions = {}, commandVersion?: number) {
  const { member, server } = await serve(options);
  if (commandVersion !== undefined) member.commandVersion = commandVersion;
  const port = await server.openProtocol({ host: "127.0.0.1", port: 0 }, zooKeeperServer);
  const connect = () => new ZooKeeperClient(port).start(300_000);
  return { member, connect, client: await connect() };
}

type Part = readonly [operation: number, write: (request: JuteWriter) => JuteWriter];

const writeAcl = (request: JuteWriter, rights: number) =>
  request.int(1).int(rights).text("world").text("anyone");
const create = (path: string, rights = 31, kind = 0): Part => [
  operations.create,
  (request) => writeAcl(request.text(path).text(""), rights).int(kind),
];
const remove = (path: string): Part => [operations.delete, (request) => request.text(path).int(-1)];
const reads = (path: string, length: number): Part[] =>
  Array.from({ length }, () => [operations.getData, (request) => request.text(path).boolean(false)]);
const watchTree = (client: ZooKeeperClient, path: string) =>
  client.ask("addWatch", (request) => request.text(path).int(1));

const together = (parts: readonly Part[]) => (request: JuteWriter) => {
  for (const [operation, write] of parts) write(request.int(operation).boolean(false).int(-1));
  return request.int(-1).boolean(true).int(-1);
};

/** The error of each write, or nothing after a success. */
async function multi(client: ZooKeeperClient, ...parts: Part[]): Promise<number[]> {
  const response = await client.ask("multi", together(parts));
  const errors = [];
  while (response.int() === -1 && !response.boolean()) errors.push([response.int(), response.int()][1]!);
  return errors;
}

test("reads of 17 MB are served, and reads of 100 MB are refused on a connection that stays open (long)", async () => {
  const { client } = await serveZooKeeper();
  await client.create("/large", "x".repeat(1e6));
  await expect(client.ask("multiRead", together(reads("/large", 100)))).rejects.toThrow("badArguments");
  expect((await client.askForBytes("multiRead", together(reads("/large", 17)))).length).toBeGreaterThan(17e6);
});

test("the responses that wait for all clients have one bound, and a response that was read no longer counts (long)", async () => {
  const { client, connect } = await serveZooKeeper({ watchLimits: { unreadBytesMax: 12e6 } });
  await client.create("/large", "x".repeat(1e6));
  const read = (one: ZooKeeperClient) => one.ask("multiRead", together(reads("/large", 12)));
  const clients = [client, await connect()];
  for (const one of clients) await read(one);
  const outcomes = await Promise.allSettled(clients.map(read));
  expect(outcomes.map(({ status }) => status).toSorted()).toEqual(["fulfilled", "rejected"]);
});

test("small reads that count the same children again and again are refused (long)", async () => {
  const { client } = await serveZooKeeper();
  await multi(client, create("/a"), ...Array.from({ length: 1_000 }, (_, i) => create(`/a/${i}`)));
  await expect(client.ask("multiRead", together(reads("/a", 1_100)))).rejects.toThrow("badArguments");
});

test("nodes that are deleted and created again are reported as both, in order", async () => {
  const { client, connect } = await serveZooKeeper();
  const ofTree = await connect();
  await multi(client, create("/a"), create("/a/b"));
  await Promise.all([client.data("/a", true), watchTree(ofTree, "/"), watchTree(ofTree, "/a")]);
  await multi(client, remove("/a/b"), remove("/a"), create("/a"), create("/a/b"));
  await ofTree.ask("ping");
  expect(client.events).toEqual(["deleted /a"]);
  expect(ofTree.events).toEqual(["deleted /a/b", "deleted /a", "created /a", "created /a/b"]);
});

test("consumers hear of no deletion when a provider replaces a link's copy", async () => {
  const { client: link, connect } = await serveZooKeeper();
  const client = await connect();
  await link.create(linkSessionsPath);
  for (const path of [`${linkSessionsPath}/old`, "/a"]) await link.create(path, "", flags.ephemeral);
  await watchTree(client, "/a");
  await client.create("/a", "own", flags.ephemeral);
  expect(client.events).toEqual(["created /a"]);
});

test("each write is judged by the ACLs that the writes before it leave", async () => {
  const { client } = await serveZooKeeper();
  const { noAuth, nodeExists, runtimeInconsistency } = zooKeeperErrors;
  expect(await multi(client, create("/a", 1), create("/a/b"))).toEqual([0, noAuth]);
  expect(await multi(client, create("/a", 1))).toEqual([]);
  expect(await multi(client, remove("/a"), create("/a"), create("/a/b"))).toEqual([]);
  expect(await multi(client, create("/a", 1), create("/a/c"))).toEqual([nodeExists, runtimeInconsistency]);
});

test("setACL responds with its Stat although another session has deleted the node since", async () => {
  const { client, member } = await serveZooKeeper();
  await client.create("/a", "abc");
  const expected = await client.askForBytes("exists", (request) => request.text("/a").boolean(false));
  const aclVersionAt = 40;
  expected.writeInt32BE(1, aclVersionAt);
  const submit = member.submit.bind(member);
  vi.spyOn(member, "submit").mockImplementationOnce(async (...given) => {
    const result = await submit(...given);
    member.commit(transaction(removalOf("/a")));
    return result;
  });
  expect(await client.askForBytes("setAcl", (request) => writeAcl(request.text("/a"), 31).int(-1))).toEqual(
    expected,
  );
});

test("a response waits for the events of its own session, and for no others (long)", async () => {
  const { client: idle, connect, member } = await serveZooKeeper();
  const [modest, ...busy] = await Promise.all(Array.from({ length: 41 }, connect));
  await Promise.all([watchTree(modest!, "/own"), ...busy.map((client) => watchTree(client, "/tree"))]);
  const notify = vi.spyOn(Connection.prototype, "notify");
  onTestFinished(() => notify.mockRestore());
  const paths = Array.from({ length: 2_000 }, (_, i) => `/tree/${i}`);
  for (const path of [...paths, "/own"]) member.commit(transaction([put(nodeName(path), "")]));
  // The new watch must not report the creation that waits for the others.
  await Promise.all([idle.ask("ping"), idle.data("/tree/1999", true), modest!.data("/own")]);
  expect(notify.mock.calls.length).toBeLessThan(busy.length * paths.length);
  expect(modest!.events).toEqual(["created /own"]);
  for (const client of busy.toReversed()) {
    await client.ask("ping");
    expect(client.events).toEqual(paths.map((path) => `created ${path}`));
  }
  expect(idle.events).toEqual([]);
});
