/** What `split` and `doctor` say about the consumers that may not follow a traffic split. */

import { expect, test } from "vitest";
import { doubtsInWords, followingOf, leftoversInWords, sharesOf } from "../../../src/api/diagnosis/split.ts";
import type { ClusterClient } from "../../../src/api/types.ts";
import { defaultConfig } from "../../../src/base/config/options.ts";
import { Registry } from "../../../src/client/registry.ts";
import { gatewayRoutes } from "../../../src/member/gateways.ts";
import { rollcall } from "../commands.ts";
import { servedMember } from "../served-member.ts";

const versions = ["v1", "v1", "v1", "v2"];
const evenly =
  "A consumer that ignores the split and calls all instances equally sends 75% to v1, 25% to v2.";

test("split and doctor name a consumer that ignores the split, and the share that it sends", async () => {
  const { url } = await servedMember({ gateways: await gatewayRoutes(defaultConfig()) });
  for (const [i, version] of versions.entries())
    await rollcall(
      "register",
      "pay",
      `a${i}`,
      "--host",
      "h",
      "--port",
      `${i + 1}`,
      "--version",
      version,
      "-s",
      url,
    );
  await fetch(`${url}/text/pay`);
  const ignoring =
    "These consumers get no version at 0%, and follow other percentages only if they balance by SRV records or by ?column=weight: 127.0.0.1 (text).";

  const split = await rollcall("split", "pay", "v2=1", "-s", url);
  expect(split.printed).toBe("VERSION\tSHARE\tUP\tTARGET\nv1\t\t3\t99%\nv2\t1%\t1\t1%\n");
  const doctor = await rollcall("doctor", "-s", url);
  expect([split.status, doctor.status]).toEqual([0, 0]);
  for (const said of [split.noted, doctor.printed]) {
    expect(said).toContain(ignoring);
    expect(said).toContain(evenly);
  }
  expect(doctor.printed).not.toContain("All is well");
  expect(JSON.parse((await rollcall("doctor", "-o", "json", "-s", url)).printed)).toMatchObject({
    splits: [
      {
        name: "pay",
        versions: [{ evenPercent: 75 }, { callsPercent: 1, evenPercent: 25 }],
        mayNotFollow: expect.arrayContaining([
          expect.objectContaining({ protocol: "text", followsSplit: "ifWeighted" }),
        ]),
      },
    ],
  });

  expect((await rollcall("split", "pay", "--clear", "-s", url)).noted).toBe("");
  expect((await rollcall("doctor", "-s", url)).printed).toContain("All is well");
});

test.each([
  { other: "a script", userAgent: "python-requests/2.32" },
  { other: "a link", userAgent: "rollcall-client (link old)" },
])("split trusts the Node client, until $other reads from the same address", async ({ userAgent }) => {
  const { url } = await servedMember();
  await rollcall("register", "pay", "a1", "--host", "h", "--port", "1", "--version", "v2", "-s", url);
  await using registry = new Registry({ servers: url, clientName: "linker" });
  await registry.service("pay").ready();
  const doubt = "only if they use the Node client: 127.0.0.1 (native)";
  expect(await rollcall("split", "pay", "v2=1", "-s", url)).toMatchObject({ status: 0, noted: "" });
  await fetch(`${url}/v1/services/other/instances`, { headers: { "user-agent": userAgent } });
  expect((await rollcall("split", "pay", "-s", url)).noted).toBe("");
  await fetch(`${url}/v1/services/pay/instances`, { headers: { "user-agent": userAgent } });
  expect((await rollcall("split", "pay", "-s", url)).noted).toContain(doubt);
});

test("split says how many calls a version without a share keeps, until the command that it names has drained it", async () => {
  const { url } = await servedMember();
  const run = (words: string) => rollcall(...words.split(" "), "-s", url);
  await run("register pay a1 --host h --port 1 --version constructor");
  await run("register pay a2 --host h --port 2 --version v2");
  await run("register pay a3 --host h --port 3");
  expect((await run("split pay v2=5")).noted).toBe("");
  const { printed, noted } = await run("split pay v2=100");
  expect(printed).toContain("constructor\t\t1\t0%\n");
  expect(noted).toContain("still send 0.39% of their calls to version constructor.");
  const commands = noted.match(/drain pay.*/g)!;
  expect(commands).toEqual(["drain pay/a3", "drain pay --version constructor"]);
  for (const command of commands) await run(`${command} --yes`);
  expect((await run("split pay")).noted).toBe("");
});

test("explain says which instance has the weight 0, and which version has no share", async () => {
  const { url } = await servedMember();
  const run = (words: string) => rollcall(...words.split(" "), "-s", url);
  await run("register pay a1 --host h --port 1 --version v1");
  await run("register pay a2 --host h --port 2 --version v2");
  await run("register pay a3 --host h --port 3 --version v2 --weight 0");
  await run("split pay v2=100");
  const rows = (await run("explain pay")).printed.trim().split("\n").slice(1);
  expect(rows.map((row) => row.match(/no share|weight is 0/g))).toEqual([
    ["no share"],
    null,
    ["weight is 0"],
  ]);
});

test("a version in a suggested command stays one word", () => {
  const fleet = ["v2", "a b;c"].map((version) => ({ id: "a", version, status: "up", weight: 1 }) as const);
  expect(leftoversInWords({ namespace: "shop", name: "pay" }, { v2: 100 }, fleet)[0]).toMatch(
    /drain pay --version 'a b;c' -n shop$/,
  );
});

const shares = sharesOf(
  { v2: 1 },
  versions.map((version) => ({ version, status: "up", weight: 1 })),
);

function listOf(protocols: readonly string[]) {
  const clients = protocols.map((protocol): ClusterClient => ({
    protocol,
    address: "10.0.0.1",
    token: null,
    members: ["n1"],
    lastSeenAt: "",
    subscribed: false,
    followsSplit: followingOf(protocol),
  }));
  return { clients, total: clients.length, silentMembers: [] };
}

test("each consumer is named with the condition on which it follows a split", () => {
  expect(doubtsInWords(listOf(["xds", "native", "nacos", "dns", "eureka", "header"]), shares)).toEqual([
    "These consumers ignore the split: 10.0.0.1 (eureka).",
    "These consumers get no version at 0%, but cannot follow other percentages: 10.0.0.1 (header).",
    "These consumers follow the split only if they balance by weight: 10.0.0.1 (nacos).",
    "These consumers get no version at 0%, and follow other percentages only if they balance by SRV records or by ?column=weight: 10.0.0.1 (dns).",
    "These consumers follow the split only if they use the Node client: 10.0.0.1 (native).",
    evenly,
  ]);
  expect(doubtsInWords(listOf(["xds", "prometheus"]), shares)).toEqual([]);
});

test("a list of consumers that is missing or incomplete does not pass for good news", () => {
  expect(doubtsInWords(null, shares)).toEqual(["The consumers could not be read.", evenly]);
  expect(doubtsInWords({ ...listOf([]), silentMembers: ["n2"] }, shares)[0]).toContain("No response from n2");
});

test("a new split does not silently give calls to a version that it leaves out", async () => {
  const { url } = await servedMember();
  const run = (line: string) => rollcall(...line.split(" "), "-s", url);
  for (const n of [1, 2, 3]) await run(`register pay a${n} --host h --port ${n} --version v${n}`);
  await run("split pay v3=0");
  expect(await run("split pay v2=5")).toMatchObject({
    status: 4,
    noted: expect.stringContaining("has v3=0"),
  });
  expect((await run("split pay")).printed).toContain("v3\t0%");
  for (const shares of ["v2=5 v3=0", "v1=100", "v2=0 v3=0"])
    expect((await run(`split pay ${shares}`)).status).toBe(0);
  await run("deregister pay/a3");
  expect((await run("split pay v1=0")).printed).toContain("v2\t\t1\t100%");
});
