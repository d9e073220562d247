/**
 * `npm run record-data` records each release that has no file in test/fixtures/releases yet, with that release's own
 * program. `./scripts/release` runs it for the new version. Never record a release again to make a test pass.
 *
 * The members end differently. n1 has everything in its log, and a last entry that was never committed. n2 has a
 * snapshot from the middle. n3 has nearly everything in its snapshot, and misses the last acknowledged writes.
 */

import { execFile } from "node:child_process";
import { globSync, readFileSync, statSync } from "node:fs";
import { homedir, hostname } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { ownVersion } from "../../../src/base/config/package.ts";
import { linksNamespace } from "../../../src/base/lib/link-marks.ts";
import { EtcdClient } from "../../support/clients/etcd-client.ts";
import { steadyLeader, TestCluster, type StateHash } from "../../support/clusters/cluster.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { ask, storeOneOfEach, type Addresses } from "../contents.ts";
import { run } from "../members.ts";
import { nodeOf, releaseNames, releases, unpackRelease, type ReleaseName } from "../releases.ts";
import { administrationAt, bearer, newAddresses, pictureAt } from "./pictures.ts";
import {
  checkedPort,
  claimPorts,
  isRecorded,
  memberList,
  peerPorts,
  writeRecording,
  type Administration,
} from "./recording.ts";

const names = [...new Set([...releaseNames, ownVersion()])];
const isSince = (name: string, first: ReleaseName): boolean => names.indexOf(name) >= names.indexOf(first);

const instance = { host: "127.0.0.1", port: 1, ttlMs: 3_600_000 };
const bytes = (text: string): Uint8Array => Buffer.from(text);

test.for(names)("the data of release %s is recorded", async (name) => {
  if (isRecorded(name)) return;
  const commit = releases[name as ReleaseName] as string | undefined;
  const { program } = commit === undefined ? { program: "src/cli/main.ts" } : await unpackRelease(commit);
  const checked = await claimPorts();
  // So that a snapshot is written only where this script asks for one.
  const flags = { ...steadyLeader, members: memberList, "flush-interval-ms": "60000" };
  const cluster = await TestCluster.prepare({ flags });
  const [n1, n2, n3] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
  const { addresses, flags: ports } = await newAddresses(isSince(name, "second"));
  n1.settings = { ...n1.settings, clientUrl: addresses.http };
  for (const [id, peerPort] of Object.entries(peerPorts))
    cluster.member(id).settings = { ...cluster.member(id).settings, peerPort };
  run(n1, program, ports);
  run(n2, program);
  // Only n3 asks for tokens, so that the clients of n1 need none.
  run(n3, program, isSince(name, "third") ? cluster.useTokens() : {});
  const post = async (member: MemberProcess, path: string, body?: object): Promise<void> =>
    expect((await cluster.request(member, "POST", path, body)).status).toBe(200);
  if ((await cluster.ready()) !== n1.id) await post(n1, "/v1/cluster/leader", { to: n1.id });
  await cluster.ready();

  const administration = isSince(name, "third") ? await administer(cluster, name, program) : null;
  const { session } = (await storeOneOfEach(addresses, checked)).session;
  await cluster.sameState();
  await post(n2, "/v1/cluster/compact");
  await storeOddities(addresses);
  await cluster.sameState();
  const inBackup = await pictureAt(addresses, session);
  const backup = join(cluster.folder, "backup");
  // At n3, because a backup also writes the member's snapshot.
  const token = cluster.token === null ? [] : ["--token", cluster.token];
  await promisify(execFile)(nodeOf(program), [program, "--server", n3.clientUrl, ...token, "backup", backup]);
  const shown =
    administration && (await administrationAt(n3.clientUrl, cluster.token!, administration.paths));

  const hashOf = async (member: MemberProcess): Promise<StateHash> =>
    (await cluster.request<StateHash>(member, "GET", "/v1/cluster/hash")).body;
  await post(n3, "/v1/cluster/compact");
  await ask("PUT", `${addresses.http}/v1/services/tail/instances/everywhere`, instance);
  await cluster.sameState();
  const last3 = await hashOf(n3);
  await n3.kill();
  await writeTail(addresses, isSince(name, "1.1.0"));
  const inFolders = await pictureAt(addresses, session);
  await cluster.sameState();
  const last: Record<string, StateHash> = { n1: await hashOf(n1), n2: await hashOf(n2), n3: last3 };
  await (name === "third" ? stopWithHugePort(addresses, n2) : n2.kill());
  const unacknowledged = "/v1/services/unacknowledged/instances/a?timeoutMs=500";
  expect((await cluster.request(n1, "PUT", unacknowledged, instance)).body).toMatchObject({
    outcome: "unknown",
  });
  await n1.kill();

  writeRecording(name, {
    folders: Object.fromEntries(
      cluster.members.map(({ id, settings }) => [
        id,
        { files: filesIn(settings.dataFolder), last: last[id]! },
      ]),
    ),
    inFolders,
    backup: readFileSync(backup),
    inBackup,
    administration: shown && { shown, secret: administration.secret },
    zookeeperSession: session,
  });
});

/** Stores a token, a quota, a typed check, anonymous grants and a link. Returns the paths that show them. */
async function administer(
  cluster: TestCluster,
  name: string,
  program: string,
): Promise<Pick<Administration, "secret"> & { readonly paths: readonly string[] }> {
  const { clientUrl } = cluster.member("n3");
  const send = (method: string, path: string, body?: object): Promise<unknown> =>
    ask(method, clientUrl + path, body, bearer(cluster.token!));
  // The leader puts its command version in force a moment after it is ready.
  await expect.poll(() => send("PUT", "/v1/quotas/token/shop", { instances: 2 })).toBeDefined();
  await send("POST", "/v1/tokens", { name: "shop", grants: { write: ["services:owned"] }, lifetimeMs: null });
  const { token: secret } = (await send("POST", "/v1/tokens/shop/rotate")) as { readonly token: string };
  await ask("PUT", `${clientUrl}/v1/services/owned/instances/a`, instance, bearer(secret));
  const checks = [{ kind: "http", path: "/native", intervalMs: 1_000, headers: { "x-key": "k" } }];
  const native = "/v1/services/native/instances/a";
  await send("PUT", native, { ...instance, port: checkedPort, checks, heartbeats: false });
  await expect.poll(() => send("GET", native)).toMatchObject({ instance: { status: "up" } });
  const hasAnonymous = isSince(name, "1.0.0");
  if (hasAnonymous)
    await send("PUT", "/v1/anonymous", { grants: { read: ["services:shop"] }, networks: ["10.9.0.0/16"] });

  const west = await TestCluster.prepare({ size: 1 });
  const there = west.member("n1");
  run(there, program);
  await west.ready();
  await west.request(there, "PUT", "/v1/services/remote/instances/a", instance);
  const link = new ShellProcess(
    `env ROLLCALL_TOKEN=${cluster.token} ${nodeOf(program)} ${program} link run west rollcall://${new URL(there.clientUrl).host} --server ${clientUrl}`,
  );
  const record = `/v1/namespaces/${linksNamespace}/services/west/instances/settings`;
  await expect
    .poll(() => send("GET", "/v1/namespaces/default@west/services/remote/instances"))
    .toMatchObject({ instances: { length: 1 } });
  await expect.poll(() => send("GET", record)).not.toMatchObject({ instance: { metadata: { hosts: "" } } });
  link.signal("SIGTERM");
  await link.ended();
  await there.kill();
  const paths = ["/v1/tokens", "/v1/quotas", "/v1/audit", "/v1/services/native/history", record];
  return { secret, paths: hasAnonymous ? [...paths, "/v1/anonymous"] : paths };
}

const keyOf = (prefix: string): Uint8Array => bytes(`${prefix}/twice/127.0.0.1:1`);

/** Data that releases store in different ways. */
async function storeOddities({ consul, etcd }: Addresses): Promise<void> {
  await ask("PUT", `${consul}/v1/agent/service/register`, {
    Name: "probed",
    Check: { HTTP: `http://127.0.0.1:${checkedPort}/consul`, Interval: "1s", Timeout: "5s" },
  });
  await expect.poll(() => ask("GET", `${consul}/v1/health/service/probed?passing`)).toHaveLength(1);
  await ask("PUT", `${consul}/v1/kv/doubled//slash`, "as written");
  const client = new EtcdClient(etcd);
  const { id: lease } = await client.ask("leaseGrant", { ttl: 3_600 });
  const value = bytes('{"Addr":"127.0.0.1:1","Metadata":null}');
  for (const prefix of ["canary", "stable"]) await client.ask("put", { key: keyOf(prefix), value, lease });
}

/** Acknowledged writes that only n1 and n2 have. */
async function writeTail({ http, consul, etcd }: Addresses, hasHolds: boolean): Promise<void> {
  const list = (service: string): Promise<unknown> => ask("GET", `${http}/v1/services/${service}/instances`);
  for (const id of ["kept", "removed"])
    await ask("PUT", `${http}/v1/services/tail/instances/${id}`, instance);
  await ask("PATCH", `${http}/v1/services/tail/instances/kept`, { version: "2" });
  await ask("DELETE", `${http}/v1/services/tail/instances/removed`);
  await ask("PUT", `${consul}/v1/kv/tail`, "green");
  const client = new EtcdClient(etcd);
  for (const value of ["1", "2", "2"]) await client.ask("put", { key: bytes("tail"), value: bytes(value) });
  await ask("PUT", `${http}/v1/services/expired/instances/a`, { ...instance, ttlMs: 1_000 });
  await expect.poll(() => list("expired")).toMatchObject({ instances: [] });
  if (!hasHolds) return;
  // Their last renewal is one entry, so that they fall silent together.
  for (const ttlMs of [3_600_000, 1_000]) {
    const operations = Array.from({ length: 30 }, (_, i) => ({
      op: "register",
      service: i % 2 === 0 ? "silent" : "silent-too",
      id: `s${i}`,
      host: `10.1.0.${i}`,
      port: 1,
      ttlMs,
    }));
    await ask("POST", `${http}/v1/batch`, { operations });
  }
  await expect.poll(() => ask("GET", `${http}/v1/holds`)).toMatchObject({ holds: [{ cause: "silence" }] });
}

/** The third release commits an entry that its followers cannot decode, and they exit. */
async function stopWithHugePort({ consul }: Addresses, follower: MemberProcess): Promise<void> {
  const service = { Name: "tail", Check: { TCP: "127.0.0.1:80808080808080808080" } };
  await expect(ask("PUT", `${consul}/v1/agent/service/register`, service)).rejects.toThrow(": 400");
  expect(await follower.ended()).toMatchObject({ code: 1 });
}

/** Without the reserve of disk space and LevelDB's messages, which are no data. */
function filesIn(folder: string): Record<string, Uint8Array> {
  const paths = globSync("**", { cwd: folder, exclude: ["reserve", "**/LOG", "**/LOG.old"] });
  const files = paths
    .filter((path) => statSync(join(folder, path)).isFile())
    .map((path) => [path, readFileSync(join(folder, path))] as const);
  // A very short name identifies no machine, and checksums can contain it by chance.
  const ownNames = [folder, `${homedir()}/`, hostname()].filter(({ length }) => length > 4);
  for (const [path, content] of files)
    for (const own of ownNames) expect(content.includes(own), `${path} names ${own}`).toBe(false);
  return Object.fromEntries(files);
}
