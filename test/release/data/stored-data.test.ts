/**
 * What any release has stored opens whole. The folders, the backups and everything that is expected here come from
 * the releases' own programs. If a test fails, a change has altered what old data means: put it behind a rule in
 * src/state/common/versions.ts.
 */

import { hash } from "node:crypto";
import { on } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { flagOf, optionNames } from "../../../src/base/config/options.ts";
import { readConfig } from "../../../src/base/config/read-config.ts";
import { accessRights } from "../../../src/base/lib/access-token.ts";
import { silentLogger } from "../../../src/base/observability/logger.ts";
import { openMemberStorage } from "../../../src/cluster/storage/open-member.ts";
import { Member } from "../../../src/member/member.ts";
import { decodeEntry } from "../../../src/state/machine/command-codec.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { rollcall } from "../../cli/commands.ts";
import { EtcdClient } from "../../support/clients/etcd-client.ts";
import type { StateHash } from "../../support/clusters/cluster.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { ask, withEndedSessions, type Addresses } from "../contents.ts";
import { releaseNames } from "../releases.ts";
import { administrationAt, bearer, newAddresses, pictureAt } from "./pictures.ts";
import { claimPorts, memberList, peerPorts, readRecording, type Administration } from "./recording.ts";

type Id = keyof typeof peerPorts;

const admin = "the-secret-of-the-administrator";
const tenYearsMs = 10 * 365 * 86_400_000;

let root: string;
beforeEach(() => {
  const { now } = Date;
  vi.spyOn(Date, "now").mockImplementation(() => now() + tenYearsMs);
  const folder = (root = mkdtempSync(join(tmpdir(), "rollcall-stored-")));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
});

function unpack(id: string, files: Readonly<Record<string, Uint8Array>>): string {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, id, path)), { recursive: true });
    writeFileSync(join(root, id, path), content);
  }
  return join(root, id);
}

/** In this process, so that it has the planted bugs and the later date. */
async function start(id: Id, { members = memberList, hasTokens = false, hasNacos = false }) {
  const { addresses, flags: ports } = await newAddresses(hasNacos);
  const tokensFile = join(root, "tokens.json");
  const tokens = [{ name: "admin", sha256: hash("sha256", admin), rights: accessRights }];
  writeFileSync(tokensFile, JSON.stringify({ tokens }));
  const given: Record<string, string> = {
    ...ports,
    ...(hasTokens && { "auth-tokens-file": tokensFile }),
    id,
    members,
    data: join(root, id),
    "peer-listen": `127.0.0.1:${peerPorts[id]}`,
    "tick-ms": "25",
    "heartbeat-ms": "75",
    "election-ms": "500",
    "disk-reserve-bytes": "0",
  };
  const flags = Object.fromEntries(
    optionNames.filter((name) => flagOf(name) in given).map((name) => [name, given[flagOf(name)]]),
  );
  const member = await Member.create(readConfig({ flags, env: {}, file: null }), silentLogger);
  await member.start();
  onTestFinished(() => member.stop());
  await waitFor(async () => (await fetch(`${addresses.http}/readyz`)).ok, { what: `${id} is ready` });
  return { member, addresses };
}

async function mustAdminister({ http }: Addresses, { shown, secret }: Administration): Promise<void> {
  const found = await administrationAt(http, admin, Object.keys(shown));
  // A restore adds entries.
  const { "/v1/audit": audit, ...others } = shown;
  const entries = (audit as { readonly entries: readonly object[] }).entries;
  // The secret from before the rotation has expired since.
  const text = JSON.stringify(others).replaceAll(/(?<="previousExpiresAt":)"[^"]+"/g, "null");
  expect(found).toMatchObject(JSON.parse(text) as object);
  expect(found["/v1/audit"]).toMatchObject({
    entries: expect.arrayContaining(entries.map((entry) => expect.objectContaining(entry) as unknown)),
  });
  const register = (id: string): Promise<unknown> =>
    ask("PUT", `${http}/v1/services/owned/instances/${id}`, { host: id, port: 1 }, bearer(secret));
  await register("b");
  await expect(register("c"), "the quota").rejects.toThrow(": 507");
}

/** The first two releases stored checks without types. */
async function mustHaveTypedChecks({ http, consul, nacos }: Addresses): Promise<void> {
  const checksOf = async (service: string): Promise<unknown> => {
    const list = await ask("GET", `${http}/v1/services/${service}/instances?status=any`);
    return (list as { instances: { checks?: unknown }[] }).instances[0]?.checks;
  };
  const kinds = { mail: "ttl", checked: "tcp", probed: "http", ...(nacos && { "SHOP@@stock": "tcp" }) };
  for (const [service, kind] of Object.entries(kinds))
    await expect.poll(() => checksOf(service), { message: service }).toMatchObject([{ kind }]);
  await ask("PUT", `${consul}/v1/agent/check/fail/beat`);
  expect(await checksOf("mail")).toMatchObject([{ status: "critical" }]);
}

async function mustStayWithOneKey({ http, etcd }: Addresses): Promise<void> {
  const client = new EtcdClient(etcd);
  for (const [prefix, length] of [
    ["stable", 1],
    ["canary", 0],
  ] as const) {
    await client.ask("deleteRange", { key: Buffer.from(`${prefix}/twice/127.0.0.1:1`) });
    expect(await ask("GET", `${http}/v1/services/twice/instances`)).toMatchObject({ instances: { length } });
  }
}

describe.each(releaseNames)("release %s", (name) => {
  const { folders, inFolders, backup, inBackup, administration, zookeeperSession } = readRecording(name);
  const hasNacos = inFolders.contents.later !== null;

  test("each member's snapshot and log give the state hash that it reported", async () => {
    const logs = new Set<string>();
    for (const [id, { files, last }] of Object.entries(folders)) {
      const storage = await openMemberStorage({ dir: unpack(id, files), memberId: id });
      onTestFinished(() => storage.close());
      expect(storage.report).toMatchObject({ damage: [], recovering: null });
      const { boot, snapshot } = storage.recovered!;
      const machine = Machine.load(snapshot.records);
      const tail = boot.entries.filter(({ index }) => index > snapshot.base.last.index);
      for (const entry of tail.filter(({ index }) => index <= last.appliedIndex))
        if (entry.kind === "command") machine.apply(decodeEntry(entry.payload), entry.clusterTime);
        else machine.advance(entry.clusterTime);
      expect(machine.stateHash(), `the state hash of ${id}`).toBe(last.hash);
      logs.add(`from ${tail[0]!.index}`).add(`to ${tail.at(-1)!.index}`);
    }
    expect(logs.size, "the tails begin and end at different entries").toBe(6);
  });

  test("three killed members start with everything that was acknowledged, and agree (long)", async () => {
    const checked = await claimPorts();
    const requests = on(checked, "request") as AsyncIterable<[IncomingMessage]>;
    for (const [id, { files }] of Object.entries(folders)) unpack(id, files);
    const started = await Promise.all(
      (["n1", "n2", "n3"] as const).map((id) => start(id, { hasNacos, hasTokens: id === "n3" })),
    );
    const all = started.map(({ addresses }) => addresses);
    const [n1, n2, n3] = all as [Addresses, Addresses, Addresses];
    const agree = async (): Promise<boolean> => {
      const states = all.map(({ http }) => ask("GET", `${http}/v1/cluster/hash`, undefined, bearer(admin)));
      return new Set(((await Promise.all(states)) as StateHash[]).map((state) => state.hash)).size === 1;
    };
    await waitFor(agree, { what: "the members have one state hash" });
    for (const addresses of [n1, n2])
      expect(await pictureAt(addresses, zookeeperSession)).toMatchObject(inFolders);
    if (administration !== null) await mustAdminister(n3, administration);
    await mustHaveTypedChecks(n1);
    await mustStayWithOneKey(n1);
    for await (const [{ url }] of requests) if (url === "/consul") break;
    await waitFor(agree, { what: "the members still have one state hash" });
    await Promise.all(started.map(({ member }) => member.stop()));
  });

  test("the backup is restored with everything in it (long)", async () => {
    await claimPorts();
    const [file, peerUrl] = [join(root, "backup"), `http://127.0.0.1:${peerPorts.n1}`];
    writeFileSync(file, backup);
    const place = ["--data", join(root, "n1"), "--id", "n1", "--peer-url", peerUrl, "--client-url", peerUrl];
    const restored = await rollcall("restore", file, ...place, "--keep-tokens", "all");
    expect(restored.status, restored.noted).toBe(0);
    const members = `n1=${peerUrl}`;
    const { member, addresses } = await start("n1", { members, hasNacos });
    expect(await pictureAt(addresses)).toMatchObject({
      ...inBackup,
      contents: withEndedSessions(inBackup.contents),
    });
    await mustHaveTypedChecks(addresses);
    await member.stop();
    if (administration === null) return;
    await mustAdminister((await start("n1", { members, hasTokens: true })).addresses, administration);
  });
});
