/** Limited tokens at ZooKeeper's port. test/guarantees has what holds for every protocol. */

import { createHash } from "node:crypto";
import { expect, onTestFinished, test } from "vitest";
import { creatorsOf } from "../../../src/protocols/zookeeper/access-lists.ts";
import { sessionName } from "../../../src/protocols/zookeeper/tree.ts";
import { admin, aToken, aWorld } from "../../guarantees/world.ts";
import { flags, ZooKeeperClient } from "../../support/clients/zookeeper-client.ts";

const team = (name: string, letter: string) =>
  aToken(name, {
    read: ["services"],
    write: [
      `services:${letter}-`,
      `keys:teams/${letter}/`,
      `keys:apps/${letter}-`,
      "keys:shared/",
      "keys:services/",
    ],
  });

async function twoTeams() {
  const world = await aWorld(["zookeeper"], [team("a", "a"), team("a-old", "a"), team("b", "b")]);
  const connect = (
    before?: ZooKeeperClient,
    side: "leader" | "follower" = "leader",
  ): Promise<ZooKeeperClient> => {
    const client = new ZooKeeperClient(world[side].at("zookeeper").ports[0]!);
    onTestFinished(() => client.disconnect());
    return client.start(60_000, before);
  };
  const as = async (credentials: string, before?: ZooKeeperClient) =>
    (await connect(before)).authenticate(credentials);
  return { ...world, connect, as, a: await as("any:a"), b: await as("any:b") };
}

async function createAll(client: ZooKeeperClient, ...paths: readonly string[]): Promise<void> {
  for (const path of paths) await client.create(path);
}

function announce(client: ZooKeeperClient, parent: string, name: string, id: string): Promise<string> {
  return client.create(
    `${parent}/${name}/${id}`,
    JSON.stringify({ name, id, address: "h", port: 1 }),
    flags.ephemeral,
  );
}

test("a parent that a token creates outside of its grant gets none of its data", async () => {
  const { a, as } = await twoTeams();
  await a.create("/teams", "of a");
  await a.create("/teams/a", "of a");
  const reader = await as(`any:${admin.name}`);
  expect([await reader.data("/teams"), await reader.data("/teams/a")]).toEqual(["", "of a"]);
});

test("a grant covers a subtree, and its token may create the parents that lead there", async () => {
  const { a, b } = await twoTeams();
  await expect(a.create("/teams", "", flags.ephemeral)).rejects.toThrow("noAuth");
  await createAll(a, "/teams", "/teams/a", "/teams/a/x");
  await b.create("/teams/b", "secret");
  await b.create("/teams/b/y", "secret");
  for (const path of ["/other", "/teams/ab", "/teams/b/z"])
    await expect(a.create(path)).rejects.toThrow("noAuth");
  await expect(a.create("/teams/a", "", flags.sequential)).rejects.toThrow("noAuth");
  await expect(a.data("/teams/b/y")).rejects.toThrow("noAuth");
  await expect(a.set("/teams/b/y", "")).rejects.toThrow("noAuth");
  await expect(a.delete("/teams/b/y")).rejects.toThrow("noAuth");
  await expect(a.set("/teams", "")).rejects.toThrow("noAuth");
  expect([await a.children("/teams"), await a.children("/teams/b")]).toEqual([["a"], []]);
});

test("a consumer finds another team's providers, and none of its other nodes", async () => {
  const { a, b } = await twoTeams();
  await createAll(b, "/apps", "/apps/b-web");
  await a.ask("addWatch", (request) => request.text("/").int(1));
  await b.create("/apps/b-web/password", "secret");
  const path = await announce(b, "/apps", "b-web", "1");
  expect(await a.data("/apps/b-web")).toBe("");
  expect(await a.children("/apps/b-web")).toEqual(["1"]);
  expect(await a.data(path)).toContain("b-web");
  await b.ask("closeSession");
  await a.ask("sync", (request) => request.text("/"));
  expect(a.events).toEqual([`created ${path}`, `deleted ${path}`]);
});

test("a node that announces an instance needs the right for its service, also below a shared path", async () => {
  const { a, b } = await twoTeams();
  await createAll(b, "/services", "/services/b-web");
  const path = await announce(b, "/services", "b-web", "1");
  await expect(announce(a, "/services", "b-web", "2")).rejects.toThrow("noAuth");
  await expect(a.create("/services/b-web/tcp@h:1")).rejects.toThrow("noAuth");
  await expect(a.set(path, "")).rejects.toThrow("noAuth");
  await expect(a.delete(path)).rejects.toThrow("noAuth");
  await b.delete(path);
});

test("ACLs hold with tokens too, survive a rotation, and let operators pass", async () => {
  const { a, b, as } = await twoTeams();
  const digest = `app:${createHash("sha1").update("app:password").digest("base64")}`;
  await a.create("/shared");
  await a.createWith("/shared/own", "auth", "");
  await a.createWith("/shared/app", "digest", digest);
  expect(await a.acl("/shared/own")).toEqual(["31 token:a"]);
  for (const path of ["/shared/own", "/shared/app"]) {
    await expect(b.data(path)).rejects.toThrow("noAuth");
    await expect(b.set(path, "")).rejects.toThrow("noAuth");
    await (await as("any:admin")).set(path, "");
  }
  await (await as("other:a-old")).set("/shared/own", "");
  await b.authenticate("app:password");
  expect(await b.acl("/shared/app")).toEqual([`31 digest:${digest}`]);
});

test("`auth` leaves a node open where Dubbo's applications share it, and for the user anyone", async () => {
  const { a, as } = await twoTeams();
  await a.createWith("/services", "auth", "");
  await (await as("anyone:b")).createWith("/shared", "auth", "");
  expect([await a.acl("/services"), await a.acl("/shared")]).toEqual([
    ["31 world:anyone"],
    ["31 world:anyone"],
  ]);
});

test("`auth` protects the other nodes below Dubbo's roots", () => {
  const creator = [{ scheme: "token", id: "a" }];
  const isShared = ([path, data = ""]: readonly string[]): boolean =>
    creatorsOf(path!, Buffer.from(data), { all: creator, creator, isSuper: false }) !== creator;
  const shared = [
    ["/dubbo/com.example.Pay", "10.0.0.7"],
    ["/dubbo/com.example.Pay/providers/dubbo%3A%2F%2F10.0.0.7"],
    ["/dubbo/mapping/com.example.Pay", "pay"],
    ["/services/pay"],
    ["/services/pay/10.0.0.7:20880", "{}"],
  ];
  const own = [
    ["/services/pay/db-password"],
    ["/services/db-password", "secret"],
    ["/dubbo/pay/db-password"],
  ];
  expect([...shared, ...own].filter(isShared)).toEqual(shared);
});

test("a member that lags checks a write against the newest ACL", async () => {
  const { a, connect, follower } = await twoTeams();
  const [lateA, lateB] = [await connect(undefined, "follower"), await connect(undefined, "follower")];
  await lateA.authenticate("any:a");
  await lateB.authenticate("any:b");
  await a.create("/shared");
  follower.member.isLagging = true;
  await a.createWith("/shared/1", "auth", "");
  await expect(lateB.set("/shared/1", "")).rejects.toThrow("noAuth");
  await a.createWith("/shared/2", "auth", "");
  await lateA.set("/shared/2", "");
});

test("a member that lags takes a write that only the newest ACL permits", async () => {
  const { a, connect, follower } = await twoTeams();
  const lateB = await (await connect(undefined, "follower")).authenticate("any:b");
  await a.create("/shared");
  await a.createWith("/shared/1", "auth", "");
  await expect(lateB.set("/shared/1", "")).rejects.toThrow("noAuth");
  follower.member.isLagging = true;
  await a.ask("setAcl", (request) =>
    request.text("/shared/1").int(1).int(31).text("world").text("anyone").int(-1),
  );
  await lateB.set("/shared/1", "from b");
  expect(await a.data("/shared/1")).toBe("from b");
});

test("a session continues only with its own token, also after a rotation", async () => {
  const { a, as, connect } = await twoTeams();
  await expect(as("any:b", a)).rejects.toThrow("authFailed");
  await expect((await connect(a)).ask("closeSession")).rejects.toThrow("noAuth");
  await (await as("any:a-old", a)).ask("closeSession");
  expect((await connect(a)).session.timeoutMs).toBe(0);
});

test("a client whose token was removed cannot keep its session by reconnecting", async () => {
  const { a, connect, leader } = await twoTeams();
  leader.core.setTokens([admin]);
  await a.closed();
  for (let i = 0; i < 3; i += 1) {
    await (await connect(a)).ask("ping");
    leader.member.advance(25_000);
  }
  expect(leader.member.registry.lease(sessionName(a.session.id))).toBeNull();
});

/** The client's side of DIGEST-MD5, by RFC 2831. It checks the server's proof, as real clients do. */
async function logInBySasl(client: ZooKeeperClient, user: string, password: string): Promise<void> {
  const send = async (text: string) => (await client.ask("sasl", (request) => request.text(text))).text();
  const md5 = (text: string, as: "hex" | "binary" = "hex") =>
    createHash("md5").update(text, "latin1").digest(as);
  const nonce = /nonce="(.+?)"/.exec(await send(""))![1];
  const key = md5(`${md5(`${user}:zk-sasl-md5:${password}`, "binary")}:${nonce}:c`);
  const proof = (method: string) => md5(`${key}:${nonce}:00000001:c:auth:${md5(`${method}:zookeeper/h`)}`);
  const fields = `realm="zk-sasl-md5",nonce="${nonce}",nc=00000001,cnonce="c",digest-uri="zookeeper/h"`;
  expect(await send(`username="${user}",${fields},response=${proof("AUTHENTICATE")}`)).toBe(
    `rspauth=${proof("")}`,
  );
}

test("a login by SASL with the token as user name and password gives the rights of that token", async () => {
  const client = await (await twoTeams()).connect();
  await logInBySasl(client, "a", "a");
  await createAll(client, "/teams", "/teams/a");
  await expect(client.create("/teams/b")).rejects.toThrow("noAuth");
});

test.each([
  ["kafka", "a"],
  ["a", "wrong"],
  ["wrong", "wrong"],
])("a login by SASL as %s with the password %s fails, and ends the connection", async (user, password) => {
  const client = await (await twoTeams()).connect();
  await expect(logInBySasl(client, user, password)).rejects.toThrow("authFailed");
  await client.closed();
});

test("a login by SASL is no client without a token, and stays when the anonymous grants are closed", async () => {
  const { leader, connect, a } = await twoTeams();
  await leader.ask("PUT", "/v1/anonymous", { grants: { read: ["services"] }, networks: ["127.0.0.0/8"] });
  const [fresh, continued] = [await connect(), await connect(a)];
  for (const client of [fresh, continued]) await logInBySasl(client, "a", "a");
  expect(await (await leader.ask("GET", "/v1/clients?without=token")).json()).toMatchObject({ clients: [] });
  expect(leader.member.registry.lease(sessionName(fresh.session.id))?.owner).toBe("a");
  await leader.ask("DELETE", "/v1/anonymous");
  await createAll(fresh, "/teams", "/teams/a");
});

test("a node of a team's own that looks like a provider stays hidden from other teams", async () => {
  const { a, b } = await twoTeams();
  await createAll(a, "/teams", "/teams/a", "/teams/a/shards");
  await a.create("/teams/a/shards/7", "worker:9000", flags.ephemeral);
  expect(await b.children("/teams/a/shards")).toEqual([]);
  await expect(b.data("/teams/a/shards/7")).rejects.toThrow("noAuth");
});
