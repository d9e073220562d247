// A member that cannot start says why in one sentence on standard error, and exits with status 1.

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { rollcall } from "../../support/machine/command.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { MemberProcess, type MemberSettings } from "../../support/clusters/member-process.ts";

const getCluster = TestCluster.forFile({ size: 1 });

/**
 * The sentence with which a member refuses to start. `changes`: what differs from the settings of the member
 * that runs.
 */
async function refusal(changes: Partial<MemberSettings>): Promise<string> {
  const [client = 0, peerPort = 0] = await freePorts(2);
  const clientUrl = `http://127.0.0.1:${client}`;
  const member = new MemberProcess({
    ...getCluster().member("n1").settings,
    clientUrl,
    peerPort,
    ...changes,
  });
  member.start();
  const { code } = await member.ended();
  const [sentence = "", ...more] = member.log
    .split("\n")
    .filter((line) => line !== "" && !line.startsWith("{"));
  const isSentence = more.length === 0 && /^rollcall: [A-Z-].*\.$/.test(sentence);
  return isSentence && code === 1 ? sentence : `status ${code}, not one sentence: ${member.log}`;
}

test("its data folder is in use, is new, or cannot be made", async () => {
  const { folder } = getCluster();
  expect(await refusal({})).toMatch(/in use by another process/);
  expect(await refusal({ dataFolder: join(folder, "new"), flags: {} })).toMatch(
    /is new: give --members .* or --join/,
  );
  writeFileSync(join(folder, "file"), "");
  expect(await refusal({ dataFolder: join(folder, "file", "n1") })).toMatch(
    /data folder .* cannot be used: a part of the path is a file/,
  );
});

test("one of its ports is in use", async () => {
  const { folder } = getCluster();
  const { clientUrl, peerPort } = getCluster().member("n1").settings;
  const dataFolder = join(folder, "elsewhere");
  const { port } = new URL(clientUrl);
  expect(await refusal({ dataFolder, clientUrl })).toMatch(
    new RegExp(`--listen 127.0.0.1:${port} cannot be used: another process`),
  );
  expect(await refusal({ dataFolder, peerPort })).toMatch(
    new RegExp(`--peer-listen 127.0.0.1:${peerPort} cannot be used: another process`),
  );
});

test("its data folder belongs to another member, or to a newer version", async () => {
  const member = getCluster().member("n1");
  await member.kill("SIGTERM");
  const { dataFolder } = member.settings;
  expect(await refusal({ id: "n2", flags: { members: "n2=http://127.0.0.1:1" } })).toMatch(
    /belongs to member n1/,
  );
  const file = join(dataFolder, "identity.json");
  const identity = readFileSync(file, "utf8");
  writeFileSync(file, JSON.stringify({ ...(JSON.parse(identity) as object), formatVersion: 99 }));
  expect(await refusal({})).toMatch(/format 99.*newer version/);
  writeFileSync(file, identity);
});

test("its config file has an error", async () => {
  const file = join(getCluster().folder, "rollcall.json");
  writeFileSync(file, "{");
  const result = await rollcall(["serve", "--id", "n1", "--config", file]);
  expect(result).toMatchObject({ status: 1, stdout: "" });
  expect(result.stderr).toMatch(/^rollcall: The config file [^\n]* has an error in line 1: [^\n]*\n$/);
});
