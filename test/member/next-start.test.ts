import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { readConfig } from "../../src/base/config/read-config.ts";
import { readConfigFile } from "../../src/base/config/read-file.ts";
import { silentLogger } from "../../src/base/observability/logger.ts";
import { NextStart } from "../../src/member/next-start.ts";
import { certificatesFor } from "../support/machine/certificates.ts";
import { membershipOf } from "../support/clusters/replica-options.ts";

const listOf = (...ids: readonly string[]): string => ids.map((id) => `${id}=http://${id}:7501`).join(",");

async function aMember() {
  const { file } = certificatesFor("n1");
  const [path, tokens, secret, key] = [
    file("rollcall.json"),
    file("tokens.json"),
    file("secret"),
    file("n1.key"),
  ];
  const usual = {
    id: "n1",
    members: listOf("n1", "n2", "n3"),
    authTokensFile: tokens,
    peerSecretFile: secret,
    tlsCertFile: file("n1.crt"),
    tlsKeyFile: key,
  };
  const setOptions = (changes: object): void => writeFileSync(path, JSON.stringify({ ...usual, ...changes }));
  setOptions({});
  writeFileSync(
    tokens,
    JSON.stringify({ tokens: [{ name: "admin", sha256: hash("sha256", "x"), rights: ["read"] }] }),
  );
  writeFileSync(secret, "s".repeat(32));
  const read = () => readConfig({ flags: {}, env: {}, file: readConfigFile(path) });
  const nextStart = new NextStart({ ...read(), id: "n1" }, { path, read }, silentLogger);
  const warnings = async (voters = ["n1", "n2", "n3"]) => {
    await nextStart.check();
    return nextStart.checks(membershipOf(voters));
  };
  expect(await warnings()).toEqual([]);
  return { path, tokens, secret, key, setOptions, warnings };
}

test.each(["path", "tokens", "secret", "key"] as const)(
  "a broken or deleted file is named, and the member stays ready: %s",
  async (which) => {
    const member = await aMember();
    const named = [{ ok: true, code: "start_fails", detail: expect.stringContaining(member[which]) }];
    writeFileSync(member[which], "{");
    expect(await member.warnings()).toMatchObject(named);
    rmSync(member[which]);
    expect(await member.warnings()).toMatchObject(named);
  },
);

test("options that name a missing file, another member or another folder are reported until they are corrected", async () => {
  const { setOptions, warnings, secret } = await aMember();
  for (const mistake of [
    { peerSecretFile: `${secret}.new` },
    { id: "n2" },
    { data: "dtaa" },
    { electionMS: 500 },
  ]) {
    setOptions(mistake);
    expect(await warnings()).toMatchObject([{ code: "start_fails" }]);
    setOptions({});
    expect(await warnings()).toEqual([]);
  }
});

test("nothing from a broken token file is repeated", async () => {
  const { tokens, warnings } = await aMember();
  writeFileSync(tokens, JSON.stringify({ tokens: [{ "pasted-by-mistake": 1 }] }));
  expect(JSON.stringify(await warnings())).toMatch(/^(?!.*pasted).*start_fails/);
});

test("a secret that comes through a pipe is not read again, and a join token is not needed", async () => {
  const { secret, setOptions, warnings } = await aMember();
  rmSync(secret);
  execFileSync("mkfifo", [secret]);
  setOptions({ members: "", join: "http://n2:7401", joinTokenFile: `${secret}.gone` });
  expect(await warnings()).toEqual([]);
});

test("a founder is warned about while its list is a minority of the voters", async () => {
  const { setOptions, warnings } = await aMember();
  expect(await warnings(["n1", "n2", "n3", "n4", "n5"])).toEqual([]);
  setOptions({ members: listOf("n1") });
  expect(await warnings(["n1"])).toEqual([]);
  expect(await warnings()).toMatchObject([{ code: "would_found_cluster" }]);
});
