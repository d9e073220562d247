// Single cases of the command in a script. The rules for all commands are in rules.test.ts.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import type { AccessToken } from "../../src/base/lib/access-token.ts";
import { RollcallError } from "../../src/base/lib/errors.ts";
import { storeEndpoints } from "../../src/protocols/native/endpoints.ts";
import { aToken } from "../guarantees/world.ts";
import { serve } from "../protocols/native/harness.ts";
import { rollcall } from "./commands.ts";
import { fakeApi } from "./fake-api.ts";

async function aMember(tokens?: readonly AccessToken[]) {
  const served = await serve({ gateways: storeEndpoints, ...(tokens && { tokens }) });
  return { ...served, run: (line: string) => rollcall("-s", served.url, ...line.split(" ")) };
}

function pipeIn(...parts: readonly string[]): void {
  vi.spyOn(process, "stdin", "get").mockReturnValue(Readable.from(parts) as typeof process.stdin);
}

test.each([
  ["keys put consul limit -", "keys get consul limit"],
  ["configurations put shop.yaml -", "configurations get shop.yaml"],
])("%s takes what is piped in, and changes nothing if the pipe is empty", async (put, get) => {
  const { run } = await aMember();
  pipeIn("limit: 30\n");
  expect(await run(put)).toMatchObject({ status: 0, noted: "" });
  expect((await run(get)).printed).toBe("limit: 30\n");
  for (const line of [put, put.replace(/-$/, "--file -")]) {
    pipeIn();
    expect(await run(line)).toMatchObject({
      status: 2,
      noted: expect.stringContaining("Nothing was piped in"),
    });
  }
  expect((await run(get)).printed).toBe("limit: 30\n");
  pipeIn("-");
  await run(put);
  expect((await run(get)).printed).toBe("-");
});

test.each([
  ["true --ttl 30 -nshop --token=secret --restart", "--ttl, -n, --token, --restart"],
  ["true --zone z1 -- --timeout 30", "--zone, --"],
  ["true a -- b", "--"],
  ["-- true --timeout 30", undefined],
  ["--zone true --restart true 30", undefined],
])("run %s is refused if it would take this from its program: %s", async (line, taken) => {
  // Without --port it ends before it starts the program.
  const { noted } = await rollcall("run", "--service", "web", ...line.split(" "));
  expect(noted).toContain(taken === undefined ? "--port is missing" : `error: ${taken} may be meant for run`);
});

test("a namespace in the environment stops a change of keys or holds, but no read", async () => {
  const { run } = await aMember();
  await run("keys put consul shop/limit 20");
  vi.stubEnv("ROLLCALL_NAMESPACE", "staging");
  for (const line of ["keys delete consul shop/ --prefix --yes", "keys put consul shop/limit 0", "holds end"])
    expect(await run(line)).toMatchObject({
      status: 2,
      noted: expect.stringContaining("ROLLCALL_NAMESPACE="),
    });
  expect(await run("keys get consul shop/limit")).toMatchObject({ status: 0, printed: "20" });
});

test("a later flag of a server overrides that of its start script", async () => {
  const { noted } = await rollcall(..."dev --data first --data second --members 0".split(" "));
  expect(noted).toContain("a number from 1 to 9");
});

test("a second override keeps the status of the first", async () => {
  const { run, get } = await aMember();
  await run("register web a1 --host h --port 1 --ttl 1h");
  await run("override web/a1 --status down --reason disk --for 1h");
  await run("override web/a1 --weight 5 --reason later");
  const override = async (): Promise<unknown> =>
    (await get("/v1/services/web/instances/a1")).json.instance.override;
  expect(await override()).toEqual({
    status: "down",
    weight: 5,
    reason: "later",
    endsInMs: expect.any(Number),
  });
  await run("override web/a1 --status up --weight 1 --reason repaired");
  expect(await override()).toEqual({ status: "up", weight: 1, reason: "repaired" });
});

test.each(["keys put etcd a 2", "keys delete etcd a", "configurations restore gone.yaml"])(
  "%s gets past a first member that is frozen",
  async (line) => {
    const { run, url } = await aMember();
    for (const step of [
      "keys put etcd a 1",
      "configurations put gone.yaml 1",
      "configurations delete gone.yaml",
    ])
      await run(step);
    const frozen = await fakeApi(() => ({ instead: "hang" }));
    expect(await rollcall(...line.split(" "), "-s", `${frozen.url},${url}`)).toMatchObject({ status: 0 });
  },
);

test("members add succeeds again only for the same member, while the leader reaches it", async () => {
  const { run, member } = await aMember();
  const add = (id: string, peerPort: number, clientPort: number) => {
    member.refusals.push(new RollcallError("conflict", "refused"));
    return run(
      `members add ${id} --peer-url http://127.0.0.1:${peerPort} --client-url http://127.0.0.1:${clientPort}`,
    );
  };
  expect(await add("n2", 7502, 7402)).toMatchObject({ status: 0, printed: "n2 is a voter already.\n" });
  expect((await add("n2", 7509, 7402)).status).toBe(4);
  expect((await add("n4", 7504, 7404)).status).toBe(4);
});

test.each([
  [6_000, 5],
  [1_000, 0],
])("after a refusal that took %d ms of its 10 s, members add exits with %d", async (tookMs, status) => {
  const [one, other] = [await aMember(), await aMember()];
  const now = performance.now.bind(performance);
  // Either member may be the first to get the change: a command goes on with the next one if its read is slow.
  one.member.changeMembership = other.member.changeMembership = vi
    .fn<() => Promise<void>>(async () => {})
    .mockImplementationOnce(() => {
      vi.spyOn(performance, "now").mockImplementation(() => now() + tookMs);
      return Promise.reject(new RollcallError("unavailable", "n9 cannot be added"));
    });
  const urls = ["--peer-url", "http://127.0.0.1:1", "--client-url", "http://127.0.0.1:2"];
  other.member.clusterId = one.member.clusterId;
  expect((await rollcall("members", "add", "n9", ...urls, "-s", `${one.url},${other.url}`)).status).toBe(
    status,
  );
});

test("configurations restore does not take another content for the restored one", async () => {
  const { run } = await aMember();
  for (const line of ["put a one", "delete a", "put a two"]) await run(`configurations ${line}`);
  expect((await run("configurations restore a")).status).toBe(4);
});

test("configurations delete --purge erases a configuration that is deleted already", async () => {
  const { run } = await aMember();
  for (const line of ["put a secret", "delete a"]) await run(`configurations ${line}`);
  expect((await run("configurations delete a --purge")).printed).toContain("was erased");
  expect((await run("configurations history a")).status).toBe(3);
});

test("a token that may only write can purge, and is told that the name was not checked", async () => {
  const tokens = [aToken("admin"), { ...aToken("writer"), rights: ["write" as const] }];
  const { run } = await aMember(tokens);
  await run("configurations put a secret --token admin");
  expect(await run("configurations delete a --purge --token writer")).toMatchObject({
    status: 0,
    printed: "DEFAULT_GROUP/a was erased if it existed.\n",
    noted: expect.stringContaining("was not checked"),
  });
  expect((await run("configurations history a --token admin")).status).toBe(3);
  expect((await run("configurations delete a --purge --token wrong")).status).toBe(7);
});

test("configurations export only warns of a namespace that exists and has none", async () => {
  const { run } = await aMember();
  await run("register web a1 --host h1 --port 80 -n shop");
  const warned = { status: 0, noted: expect.stringContaining("the ZIP is empty") };
  for (const namespace of ["default", "shop"])
    expect(await run(`configurations export - -n ${namespace}`)).toMatchObject(warned);
  expect(await run("configurations export - -n shpo")).toMatchObject({ status: 3, printed: "" });
});

test("a name of dots is refused, and one with dots is not", async () => {
  const { run, register } = await aMember();
  await register("..a");
  expect((await run("deregister web ..")).status).toBe(8);
  expect((await run("deregister web ..a")).status).toBe(0);
  expect((await run("keys put etcd /.. 1")).status).toBe(0);
});

test("dev refuses in a sentence a folder that it cannot make, or that has somebody else's files", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-dev-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [file, text] = [join(folder, "n1.json"), '{"id": "n1"}'];
  writeFileSync(file, text);
  expect((await rollcall("dev", "--members", "1", "--data", join(file, "below"))).status).toBe(1);
  expect((await rollcall("dev", "--members", "1", "--data", folder)).status).toBe(4);
  expect(readFileSync(file, "utf8")).toBe(text);
});
