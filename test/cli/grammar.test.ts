import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { Command } from "commander";
import { expect, test } from "vitest";
import { detailInWords } from "../../src/base/lib/audit.ts";
import { storeEndpoints } from "../../src/protocols/native/endpoints.ts";
import { nounNames, preferredArguments } from "../../src/cli/grammar.ts";
import { wholeProgram } from "../../src/cli/program.ts";
import { fakeApi } from "./fake-api.ts";
import { rollcall } from "./commands.ts";
import { servedMember } from "./served-member.ts";

const program = await wholeProgram();
const preferred = (line: string): string => preferredArguments(line.split(" "), program.options).join(" ");

test.each([
  ["services list", "services"],
  ["service", "services"],
  ["get services", "services"],
  ["get -A -n team services -o json", "services -A -n team -o json"],
  ["-ojson --server=list list tokens --file get", "tokens list -ojson --server=list --file get"],
  ["get service web", "instances web"],
  ["get service/web", "instances web"],
  ["services web -o json", "instances web -o json"],
  ["describe member n1", "members list n1"],
  ["describe instance web/a1", "instances web/a1"],
  ["instances get web/a1", "instances web/a1"],
  ["instances list web", "instances web"],
  ["instances get", "instances get"],
  ["instances delete", "instances delete"],
  ["consumers list", "consumers list"],
  ["delete instance --host h", "deregister --host h"],
  ["member add n4", "members add n4"],
  ["members -w", "members list -w"],
  ["delete token shop", "tokens remove shop"],
  ["get keys etcd", "keys list etcd"],
  ["get key etcd a", "keys get etcd a"],
  ["keys get etcd", "keys get etcd"],
  ["configurations get -g G a", "configurations get -g G a"],
  ["link status", "links status"],
  ["help member", "members --help"],
  ["run --port 1 -- get -h x --version", "run --port 1 -- get -h x --version"],
  ["-V -o json", "version -o json"],
  ["-o json --version", "version -o json"],
])("%s means %s", (typed, meant) => {
  expect(preferred(typed)).toBe(meant);
});

/** What is wrong with a command line whose values are placeholders; null if its command and its flags exist. */
function faultOf(line: string): string | null {
  const words = preferred(line).split(" -- ")[0]!.split(" ");
  let command: Command = program;
  for (const word of words) {
    const below = command.commands.find((one) => one.name() === word);
    if (below === undefined) break;
    command = below;
  }
  // `agent` runs by itself, and also has a verb.
  if (command.commands.length > 0 && !line.startsWith("agent --")) return `${line}: no such command`;
  const options = [...command.options, ...program.options];
  const unknown = words.find(
    (word) => word.startsWith("-") && !options.some(({ short, long }) => word === short || word === long),
  );
  return unknown === undefined ? null : `${line}: no option ${unknown}`;
}

test("every noun lists when it is alone, with list, and with get", () => {
  const lines = nounNames.flatMap((noun) => [noun, `${noun} list`, `get ${noun}`, noun.slice(0, -1)]);
  expect(lines.flatMap((line) => faultOf(line) ?? [])).toEqual([]);
});

test.each([
  ["command-line.md", /^(Noun|To|Question or task)$/],
  ["from-consul.md", /^`consul`$/],
  ["from-nacos.md", /^In Nacos' console$/],
])("every command in the tables of %s exists, with its flags", (page, firstHeading) => {
  const text = readFileSync(new URL(`../../src/manual/${page}`, import.meta.url), "utf8");
  const lines = [...text.matchAll(/(?:^\|.*\n)+/gm)]
    .map(([table]) => table.split("\n").map((row) => row.split("|").map((cell) => cell.trim())))
    .filter(([headings]) => firstHeading.test(headings![1]!))
    .flatMap((rows) => rows.slice(2).flatMap((cells) => cells.slice(2)))
    .flatMap((cell) => [...cell.matchAll(/`([^`]+)`/g)].map(([, line]) => line!));
  expect(lines.length).toBeGreaterThan(10);
  expect(lines.flatMap((line) => faultOf(line) ?? [])).toEqual([]);
  expect(["members evict", "drain --rack r"].map(faultOf)).not.toContain(null);
});

test("no flag of a command is hidden by a global flag of the same name", () => {
  const flagsOf = ({ options }: Command): string[] =>
    options.flatMap(({ short, long }) => [short ?? [], long ?? []].flat());
  const below = (command: Command): string[] =>
    command.commands.flatMap((one) => [...flagsOf(one), ...below(one)]);
  expect(below(program).filter((flag) => flagsOf(program).includes(flag))).toEqual([]);
});

async function cluster() {
  const { url } = await servedMember({ gateways: storeEndpoints });
  const ask = (line: string) => rollcall("-s", url, ...line.split(" "));
  const names = async (line: string): Promise<readonly string[]> =>
    (await ask(`${line} -o name`)).printed.split("\n").slice(0, -1);
  await ask("register web/a1 --host 10.0.0.1 --port 80 --zone z1 --tag x --tag y --check tcp");
  await ask("register web/a2 --host 10.0.0.2 --port 80 --zone z2 --tag y");
  await ask("register web/b1 --host 10.0.0.1 --port 81 -n team");
  return { ask, names };
}

test("a service that is named like a verb or like an instance keeps its name", async () => {
  const { ask, names } = await cluster();
  expect(await names("instances list")).toEqual(["web/a1", "web/a2"]);
  expect((await ask("get instances list")).status).toBe(3);
  for (const service of ["list", "get", "web%2Fa1"]) await ask(`register ${service} own --host h --port 1`);
  for (const line of ["instances list", "instances get", "instances web/a1", "get service list"])
    expect(await names(line), line).toEqual(["own"]);
});

test("instances takes the filters of drain", async () => {
  const { names } = await cluster();
  expect(await names("instances --host 10.0.0.1")).toEqual(["web/a1"]);
  expect(await names("instances web --zone z2")).toEqual(["a2"]);
  expect(await names("instances web --host 10.0.0.1 -A")).toEqual(["web/a1", "web/b1"]);
  expect(await names("instances --tag x --tag y")).toEqual(["web/a1"]);
  expect(await names("deregister --tag x --tag y --yes")).toEqual(["web/a1"]);
});

test("instances SERVICE -A lists the service in all namespaces", async () => {
  const { ask, names } = await cluster();
  expect(await names("instances web -A")).toEqual(["web/a1", "web/a2", "web/b1"]);
  expect((await ask("instances nope -A")).status).toBe(3);
});

test("-A for one instance is refused, and so is a second host, but not the same host twice", async () => {
  const { ask, names } = await cluster();
  for (const line of ["deregister web/a2 -A", "deregister --host 10.0.0.1 --host 10.0.0.2 -A --yes"])
    expect(await ask(line)).toMatchObject({ status: 2 });
  await ask("deregister web/a2");
  expect(await names("deregister --host 10.0.0.1 --host 10.0.0.1 -n default --yes")).toEqual(["web/a1"]);
  expect(await names("instances -A")).toEqual(["web/b1"]);
});

test("a second list of rights is refused, and an option that collects its values takes two", async () => {
  const { ask } = await cluster();
  expect(await ask("tokens add shop --rights read --rights write")).toMatchObject({
    status: 2,
    noted: expect.stringContaining("--rights takes one value"),
  });
  const line = "register web c1 --host 10.0.0.3 --port 80 --tag a --tag b --meta a=1 --meta b=2 -o json";
  expect(JSON.parse((await ask(line)).printed)).toMatchObject({
    instance: { tags: ["a", "b"], metadata: { a: "1", b: "2" } },
  });
});

test("a name in the place of a verb is answered with the command that shows one", async () => {
  expect(await rollcall("configurations", "app.yaml")).toMatchObject({
    status: 2,
    noted: expect.stringMatching(/To show one, use \S*rollcall configurations get\./),
  });
});

test("one member is shown by its id", async () => {
  const { ask, names } = await cluster();
  const [id] = await names("members");
  expect(await names(`describe member ${id}`)).toEqual([id]);
  expect(await ask("describe member other")).toMatchObject({ status: 3, printed: "" });
});

test.each(["drain", "deregister", "instances"])(
  "%s refuses an empty service, as from a variable that is not set",
  async (command) => {
    const { ask } = await cluster();
    expect(await ask(`${command}  --host 10.0.0.1`)).toMatchObject({
      status: 2,
      noted: expect.stringContaining("the argument <service> is empty"),
    });
  },
);

test("tokens create is tokens add", async () => {
  expect((await rollcall("tokens", "create", "--help")).printed).toContain("makes a token");
});

test.each(["serve --version", "status -V"])("%s prints the version", async (line) => {
  const { printed } = await rollcall("version");
  expect(await rollcall(...line.split(" "))).toMatchObject({ status: 0, printed });
});

test("one instance is shown with its checks", async () => {
  const { ask, names } = await cluster();
  const { printed } = await ask("describe instance web/a1");
  expect(printed).toContain("address\t10.0.0.1:80\n");
  expect(printed).toMatch(/\n\nCHECK\tKIND\tTARGET\tSTATUS.*\n\S+\ttcp\t/);
  expect(await names("instances web/a1")).toEqual(["web/a1"]);
  expect(await names("describe instance web a1")).toEqual(["web/a1"]);
  expect(await ask("instances web/a9")).toMatchObject({
    status: 3,
    noted: expect.stringContaining("no instance a9"),
  });
});

test.each(["--version 2.0.0", "--version=2.0.0", "--release 2.0.0"])(
  "register %s registers that version",
  async (flag) => {
    const { ask } = await cluster();
    await ask(`register pay/a1 --host h --port 1 ${flag}`);
    expect((await ask("instances pay/a1")).printed).toContain("version\t2.0.0\n");
  },
);

test.each([
  "--version register pay/a1 --host h --port 1",
  "drain web/a1 --version",
  "register pay/a1 -h 10.0.0.1 --port 1",
  "register --file instances.json --ttl 10m",
  "override web/a1 --clear --status down",
  "drain --host 10.0.0.1 --host 10.0.0.2 --yes",
  "instances web/a1 --zone z2",
  "tokens add a --read services --file tokens.json --cluster",
  "delete namespace team",
  "get pods",
])("%s is a usage error, and not a success that skips a part", async (line) => {
  const { ask } = await cluster();
  expect(await ask(line)).toMatchObject({ status: 2, printed: "" });
});

test.each([
  ["register a/b --host h --port 1 --ttl 30", "--ttl must be a time from 1s to 1d; got 30ms"],
  ["register a/b --host h --port 1 --ttl 30 --keep", "--ttl must be a time from 1s to 1d; got 30ms"],
  [
    "register a/b --host h --port 1 --check tcp:0",
    "The port of --check must be an integer from 1 to 65535; got 0",
  ],
  ["settings web --check tcp --check-interval 1", "--check-interval must be a time from 1s to 1d; got 1ms"],
  ["history --limit 0", '--limit must be an integer from 1 to 200; got "0"'],
])("the refusal of %s names the flag", async (line, words) => {
  const { ask } = await cluster();
  expect(await ask(line)).toMatchObject({ status: 8, noted: `rollcall: ${words}\n` });
});

test.each(["services", "status", "watch", "check leader"])(
  "%s without a token names --token",
  async (line) => {
    const sha256 = createHash("sha256").update("secret").digest();
    const { url } = await servedMember({
      tokens: [{ name: "a", sha256, rights: ["read"], namespace: null, servicePrefix: null }],
    });
    const { noted } = await rollcall(...line.split(" "), "-s", url);
    expect(noted).toMatch(/This needs a token\. Give it with --token, or in ROLLCALL_TOKEN\. .* login\.\n$/);
  },
);

test("a refused change of the members points to a command, and the only voter is told so", async () => {
  const members = [
    { id: "n1", voter: true },
    { id: "n2", voter: false },
  ];
  const refusal = { code: "conflict", outcome: "not_applied", detail: "no; look at GET /v1/cluster" };
  const { url } = await fakeApi((question) =>
    question.startsWith("GET") ? { body: { members } } : { status: 409, body: refusal },
  );
  expect((await rollcall("members", "remove", "n1", "-s", url)).noted).toContain("n1 is the only voter");
  expect((await rollcall("members", "remove", "n2", "-s", url)).noted).toMatch(
    /look at \S*rollcall members\n/,
  );
});

test("wait ends after --timeout, also if the member hangs", async () => {
  const { url } = await fakeApi(() => ({ instead: "hang" }));
  const { status, noted } = await rollcall("wait", "ready", "--timeout", "150ms", "-s", url);
  expect({ status, noted }).toEqual({ status: 5, noted: expect.stringContaining("Not ready after 150ms.") });
});

test("keys alone lists the keys of all stores", async () => {
  const { ask } = await cluster();
  await ask("keys put etcd a 1");
  await ask("keys put consul b 1");
  expect((await ask("keys --no-headings")).printed).toMatch(/^etcd\ta\t.*\nconsul\tb\t.*\n$/);
});

test("a rollback publishes an earlier version with its type, as a new version", async () => {
  const { ask } = await cluster();
  for (const version of ["one --type text", "two --type yaml", "three"])
    await ask(`configurations put c ${version}`);
  expect((await ask("configurations history c --back 1")).printed).toBe("two");
  expect((await ask("configurations rollback c --back 3")).status).toBe(3);
  await ask("configurations rollback c --back 2");
  expect(JSON.parse((await ask("configurations history c -o json")).printed)).toMatchObject([
    { back: 0, content: "one", type: "text" },
    { back: 1, content: "three", type: "yaml" },
    { back: 2, content: "two" },
    { back: 3, content: "one" },
  ]);
  await ask("configurations rollback c");
  expect((await ask("configurations get c")).printed).toBe("three");
});

test("a deleted configuration shows its history, and a rollback says to restore it", async () => {
  const { ask } = await cluster();
  for (const line of ["put c one", "put c two", "delete c"]) await ask(`configurations ${line}`);
  const noted = expect.stringContaining("configurations restore");
  expect(await ask("configurations history c --back 1")).toMatchObject({ status: 0, printed: "one", noted });
  expect(await ask("configurations rollback c")).toMatchObject({ status: 3, noted });
  expect(await ask("configurations history other")).toMatchObject({
    status: 3,
    noted: expect.stringContaining("There is no configuration"),
  });
});

test.each([
  ["token.add", "read services; expires after 7776000000 ms", "read services; expires after 90d"],
  ["token.rotate", "overlap 90000 ms", "overlap 90s"],
  ["override.set", "overlap 90000 ms", "overlap 90000 ms"],
])("the audit trail shows %s with %s as %s", (action, detail, shown) => {
  expect(detailInWords({ action, detail })).toBe(shown);
});
