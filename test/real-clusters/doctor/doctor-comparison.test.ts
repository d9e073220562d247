// `doctor` compares real members. test/api/diagnosis/comparison.test.ts compares hosts too.

import { hash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Verdict } from "../../../src/api/diagnosis/verdict.ts";
import type { Cluster } from "../../../src/api/types.ts";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { rollcall } from "../../support/machine/command.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";

function doctor(members: readonly MemberProcess[], token: string | null, ...args: string[]) {
  const servers = members.map(({ clientUrl }) => clientUrl).join();
  const environment = token === null ? {} : { ROLLCALL_TOKEN: token };
  return rollcall(["doctor", "--server", servers, "--timeout", "10s", ...args], environment);
}

async function codes(members: readonly MemberProcess[], token: string | null) {
  const { status, stdout } = await doctor(members, token, "-o", "json");
  const { problems, remarks = [] } = JSON.parse(stdout) as { problems: Verdict[]; remarks?: Verdict[] };
  return { status, problems: problems.map(({ code }) => code), remarks: remarks.map(({ code }) => code) };
}

const nothing = { status: 0, problems: [], remarks: [] };

/** Each member has its own copy of the token file. `change` edits the original, and `copyTo` hands it out. */
async function withTokenFiles() {
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const original = cluster.useTokens()["auth-tokens-file"]!;
  const fileOf = ({ id }: MemberProcess): string => join(cluster.folder, `${id}.json`);
  const change = async (...args: string[]): Promise<string> =>
    (await rollcall(["tokens", ...args, "--file", original])).stdout.trim();
  const shop = await change("add", "shop", "--read", "services");
  for (const member of cluster.members) {
    writeFileSync(fileOf(member), readFileSync(original));
    member.start({ "auth-tokens-file": fileOf(member) });
  }
  await cluster.ready();
  const copyTo = async (members: readonly MemberProcess[]): Promise<void> => {
    for (const member of members) {
      const before = member.log.length;
      writeFileSync(fileOf(member), readFileSync(original));
      process.kill(member.pid, "SIGHUP");
      await waitFor(() => member.log.includes("tokens reloaded", before), { what: `${member.id} reloads` });
    }
  };
  return { cluster, original, shop, change, copyTo };
}

test("a member without tokens is a problem, whichever member is asked, and with or without a token", async () => {
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const [n1, n2, n3] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
  const tokens = cluster.useTokens();
  for (const member of [n1, n2]) member.start(tokens);
  n3.start();
  await cluster.ready();
  const named = {
    status: 1,
    stdout: expect.stringMatching(
      /1\. n3 takes every request without a token.* at n1, n2\..*\n.*--auth-tokens-file/,
    ),
  };
  // On a busy machine, a passing problem may come first in the list.
  await expect.poll(() => doctor([n1], cluster.token)).toMatchObject(named);
  await expect.poll(() => doctor([n3], null)).toMatchObject(named);
  await expect.poll(() => doctor([n1, n2, n3], null)).toMatchObject(named);

  await n3.kill();
  n3.start(tokens);
  await expect.poll(() => codes([n1], cluster.token)).toEqual(nothing);
});

test("a token file that was not copied is a problem, also if only a secret differs", async () => {
  const { cluster, change, copyTo } = await withTokenFiles();
  const { members, token } = cluster;
  await change("rotate", "shop");
  await change("remove", "shop-old");
  await copyTo(members.slice(0, 2));
  await expect
    .poll(() => doctor(members, token))
    .toMatchObject({
      status: 1,
      stdout: expect.stringMatching(/differ in their secrets: .* at n1, n2; .* at n3/),
    });
  await copyTo(members.slice(2));
  await expect.poll(() => codes(members, token)).toEqual(nothing);
});

test("a token that only some members know leads to the token file, also if the first server refuses it", async () => {
  const { cluster, change, copyTo } = await withTokenFiles();
  const { members } = cluster;
  const token = await change("rotate", "admin");
  await change("remove", "admin-old");
  await copyTo(members.slice(1));
  expect(await doctor(members, token)).toMatchObject({
    status: 1,
    stdout: expect.stringMatching(
      /n1 refuses a request that n\d accepts.*\n.*Copy the right --auth-tokens-file/,
    ),
  });
  await copyTo(members.slice(0, 1));
  await expect.poll(() => codes(members, token)).toEqual(nothing);
});

test("only the hash of the secrets depends on them, none depends on the order of the file, and a team sees no hash", async () => {
  const { cluster, original, shop, copyTo } = await withTokenFiles();
  const n1 = cluster.member("n1");
  const setup = async (token = cluster.token) => {
    const headers = { authorization: `Bearer ${token}` };
    return (await cluster.request<Cluster>(n1, "GET", "/v1/cluster", undefined, headers)).body.setup;
  };
  expect(await setup(shop)).toEqual({ tokens: true, gateways: [] });
  await expect
    .poll(async () => (await doctor([n1], shop)).stdout)
    .toMatch(/Found no problem\.\n\nNot compared: the token files/);

  const before = await setup();
  const [admin, team] = (JSON.parse(readFileSync(original, "utf8")) as { tokens: object[] }).tokens;
  const setupWith = async (file: object) => {
    writeFileSync(original, JSON.stringify(file));
    await copyTo([n1]);
    return setup();
  };
  expect(await setupWith({ tokens: [team, admin] })).toEqual(before);
  const rotated = await setupWith({ tokens: [{ ...team, sha256: hash("sha256", "another") }, admin] });
  expect(rotated!.tokenFile!.hash).toBe(before!.tokenFile!.hash);
  expect(rotated!.tokenFile!.secretsHash).not.toBe(before!.tokenFile!.secretsHash);
  await setupWith({ tokens: [admin, { ...team, grants: { read: ["cluster"] } }] });
  expect(Object.keys((await setup(shop))!.tokenFile!)).toEqual(["tokens", "hash"]);
  expect(await setupWith({ tokens: [admin, { ...team, grants: { read: ["keys"] } }] })).not.toEqual(before);
  const rules = [{ when: [{ claim: "sub", equals: "ann" }], token: "team" }];
  const issuers = [{ name: "corp", issuer: "http://127.0.0.1:1", audience: "rollcall", rules }];
  expect(await setupWith({ tokens: [admin, team], issuers })).not.toEqual(before);
});

test("a gateway at one member is a remark, and doctor exits with 0", async () => {
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const [port] = await freePorts(1);
  for (const member of cluster.members)
    member.start(member.id === "n2" ? { "consul-listen": `127.0.0.1:${port}` } : {});
  await cluster.ready();
  await expect
    .poll(() => doctor(cluster.members, null))
    .toMatchObject({
      status: 0,
      stdout: expect.stringMatching(/Found no problem\.\n\nRemark: .* consul: on at n2, and off at n1, n3\./),
    });
});
