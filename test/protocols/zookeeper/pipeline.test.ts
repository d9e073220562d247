/** Requests that a ZooKeeper client sends without waiting for the responses. */

import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { RollcallError } from "../../../src/base/lib/errors.ts";
import type { JuteWriter } from "../../../src/base/lib/jute.ts";
import { operations } from "../../../src/protocols/zookeeper/operations.ts";
import { zooKeeperServer } from "../../../src/protocols/zookeeper/server.ts";
import { isGrowth } from "../../../src/state/machine/command-facts.ts";
import { serveNothing, type ServeOptions } from "../native/harness.ts";
import { LocalMember } from "../../support/clusters/local-member.ts";
import { checkProperty } from "../../support/property.ts";
import { flags, writeCreate, ZooKeeperClient } from "../../support/clients/zookeeper-client.ts";
import { token } from "../nacos/serve-nacos.ts";

async function connected(member = new LocalMember(), options: ServeOptions = {}): Promise<ZooKeeperClient> {
  const { core, server } = await serveNothing(options);
  core.setMember(member);
  const port = await server.openProtocol({ host: "127.0.0.1", port: 0 }, zooKeeperServer);
  return new ZooKeeperClient(port).start();
}

function outcomes(requests: readonly Promise<unknown>[]): Promise<unknown[]> {
  return Promise.all(requests.map((request) => request.catch((error: Error) => error.message)));
}

const stored = ({ registry }: LocalMember): readonly string[] | undefined =>
  registry.keys({ name: "zookeeper/1/", end: "zookeeper/10" })?.keys.map(({ name }) => name.slice(11));

const groupSizes = ({ submitted }: LocalMember): readonly number[] =>
  submitted.flatMap(({ command }) => (command.kind === "nodeWrites" ? command.writes.length : []));

test("600 creates share commands, and get their numbers in order", async () => {
  const member = new LocalMember();
  const client = await connected(member);
  const paths = await Promise.all(
    Array.from({ length: 600 }, () => client.create("/n", "", flags.sequential)),
  );
  expect(paths).toEqual(paths.map((_, i) => `/n${String(i).padStart(10, "0")}`));
  expect(groupSizes(member).length).toBeLessThan(100);
});

test("sequential creates with one prefix share commands also if they ask for a Stat, as Curator's do", async () => {
  const member = new LocalMember();
  const client = await connected(member);
  const create = () => client.ask("create2", (request) => writeCreate(request, "/n", "", flags.sequential));
  await Promise.all(Array.from({ length: 200 }, create));
  expect(groupSizes(member).length).toBeLessThan(50);
});

test("at a full quota, the refused writes are not sent to the log again and again", async () => {
  const member = new LocalMember();
  const client = await connected(member, { tokens: [token("shop", ["read", "write"])] });
  await client.authenticate("user:shop");
  member.commit({ kind: "setQuota", scope: "token", name: "shop", instances: null, bytes: 1 });
  const answers = await outcomes(Array.from({ length: 200 }, (_, i) => client.create(`/n${i}`)));
  expect(new Set(answers)).toEqual(new Set(["quotaExceeded"]));
  expect(groupSizes(member).reduce((sum, size) => sum + size)).toBeLessThanOrEqual(2 * 200);
});

test("writes that depend on the ACL of the write before are not sent to the log again and again", async () => {
  const member = new LocalMember();
  const client = await connected(member);
  const paths = Array.from({ length: 100 }, (_, i) => [`/n${i}`, `/n${i}/child`]).flat();
  await Promise.all(paths.map((path) => client.createWith(path, "ip", "127.0.0.1")));
  expect(groupSizes(member).reduce((sum, size) => sum + size)).toBeLessThanOrEqual(4 * 200);
  expect(groupSizes(member).length, "a child shares its command with the next parent").toBeLessThan(150);
});

test("a provider whose node was persistent before is registered with the data that it sets", async () => {
  const member = new LocalMember();
  const client = await connected(member);
  await Promise.all([client.create("/web.rpc"), client.create("/web.rpc/7")]);
  await Promise.all([
    client.delete("/web.rpc/7"),
    client.create("/web.rpc/7", "10.0.0.1:80", flags.ephemeral),
    client.set("/web.rpc/7", "10.0.0.1:81"),
  ]);
  const instance = member.registry.instance({ namespace: "default", service: "web.rpc", id: "7" });
  expect(instance?.declared.port).toBe(81);
});

test("a refused write does not hold up the later ones, and a read sees exactly the writes before it", async () => {
  const client = await connected();
  const requests = [client.create("/a"), client.create("/a"), client.create("/b"), client.children("/")];
  expect(await outcomes([...requests, client.create("/c")])).toEqual([
    "/a",
    "nodeExists",
    "/b",
    ["a", "b", "zookeeper"],
    "/c",
  ]);
});

test("after a write with an unknown outcome, no later write is committed", async () => {
  const member = new LocalMember();
  const client = await connected(member);
  const lost = Promise.withResolvers<never>();
  const submit = vi.spyOn(member, "submit").mockReturnValueOnce(lost.promise);
  const first = client.create("/a");
  await expect.poll(() => submit).toHaveBeenCalled();
  const all = outcomes([first, client.create("/b")]);
  lost.reject(new RollcallError("commit_timeout", "The leader is gone.", { outcome: "unknown" }));
  expect(await all).toEqual(["disconnected", "disconnected"]);
  expect(stored(member)).toEqual([]);
});

test("at the rate limit, the writes before it are answered, and none after it is committed", async () => {
  const member = new LocalMember();
  const client = await connected(member, { rates: { reads: 0, writes: 0.2 } });
  const answers = await outcomes(["/a", "/b", "/c", "/d"].map((path) => client.create(path)));
  expect(answers).toEqual(["/a", "/b", "disconnected", "disconnected"]);
  expect(stored(member)).toEqual(["/a", "/b"]);
});

test("in a full cluster, a delete works between creates", async () => {
  const member = new LocalMember();
  const client = await connected(member);
  await client.create("/old");
  const submit = member.submit.bind(member);
  vi.spyOn(member, "submit").mockImplementation((command, options) =>
    isGrowth(command, member.registry)
      ? Promise.reject(new RollcallError("storage_full", "The memory is full."))
      : submit(command, options),
  );
  const answers = await outcomes([client.create("/a"), client.delete("/old"), client.create("/b")]);
  expect(answers).toEqual(["quotaExceeded", undefined, "quotaExceeded"]);
  expect(stored(member)).toEqual([]);
});

interface Request {
  readonly operation: keyof typeof operations;
  readonly write: (request: JuteWriter) => JuteWriter;
}

const path = fc.constantFrom("/a", "/a", "/a/b", "/c");
const version = fc.constantFrom(-1, -1, 0, 1);
const accessList = (request: JuteWriter, rights: number): JuteWriter =>
  request.int(1).int(rights).text("world").text("anyone");
/** All, and all but the right to create and to write. */
const rights = fc.constantFrom(31, 31, 25);

const request: fc.Arbitrary<Request> = fc.oneof(
  fc
    .tuple(fc.constantFrom("create", "create2"), path, rights, fc.constantFrom(0, 0, 1, 2))
    .map(([operation, path, rights, flag]): Request => ({
      operation,
      write: (request) => accessList(request.text(path).text("x"), rights).int(flag),
    })),
  fc.tuple(path, version).map(([path, version]): Request => ({
    operation: "delete",
    write: (request) => request.text(path).int(version),
  })),
  fc.tuple(path, version).map(([path, version]): Request => ({
    operation: "setData",
    write: (request) => request.text(path).text("yy").int(version),
  })),
  fc.tuple(path, rights).map(([path, rights]): Request => ({
    operation: "setAcl",
    write: (request) => accessList(request.text(path), rights).int(-1),
  })),
  fc.tuple(path, path).map(([created, set]): Request => ({
    operation: "multi",
    write: (request) => {
      writeCreate(request.int(operations.create).boolean(false).int(-1), created, "", flags.persistent);
      request.int(operations.setData).boolean(false).int(-1).text(set).text("z").int(-1);
      return request.int(-1).boolean(true).int(-1);
    },
  })),
);

/** The bytes of the response, without the id of the session. */
async function answerTo(client: ZooKeeperClient, { operation, write }: Request): Promise<string> {
  const body = await client.askForBytes(operation, write);
  return body.toString("hex").replaceAll(client.session.id.toString(16).padStart(16, "0"), "");
}

test("writes that are sent together get the responses that they get one by one (long)", async () => {
  await checkProperty(
    "zookeeper-pipeline",
    60,
    fc.array(request, { minLength: 10, maxLength: 30 }),
    async (requests) => {
      const clients = [await connected(), await connected()];
      const expected: unknown[] = [];
      for (const one of requests) expected.push(...(await outcomes([answerTo(clients[0]!, one)])));
      expect(await outcomes(requests.map((one) => answerTo(clients[1]!, one)))).toEqual(expected);
      for (const client of clients) client.disconnect();
    },
  );
});
