// A release of the last commit, as users get it: made in a fresh clone, installed into an empty folder, and run there.

import { execFile } from "node:child_process";
import { Resolver } from "node:dns/promises";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { Agent, get } from "node:https";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import type { TLSSocket } from "node:tls";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeEach, expect, test } from "vitest";
import { gatewaysWithPort } from "../../../src/base/config/gateways.ts";
import { cacheSuffix } from "../../../src/cli/startup/code-cache.ts";
import { releases } from "../../release/releases.ts";
import { certificatesFor } from "../../support/machine/certificates.ts";
import { EtcdClient } from "../../support/clients/etcd-client.ts";
import { freePortRun } from "../../support/machine/free-ports.ts";
import { needs, needsCommits, needsMounts } from "../../support/needs.ts";
import { nodeFromNpm } from "../../support/machine/node-from-npm.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { XdsClient } from "../../support/clients/xds-client.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const version = "9.8.7";
const platform = `${process.platform}-${process.arch}`;
const env = {
  // Without what `npm run` and ./scripts/test have set for the checkout.
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^npm_|^TEST_REPORT$/i.test(name))),
  GIT_AUTHOR_NAME: "test",
  GIT_AUTHOR_EMAIL: "test@example.com",
  GIT_COMMITTER_NAME: "test",
  GIT_COMMITTER_EMAIL: "test@example.com",
};
let folder = "";
let clone = "";
let app = "";
let installed = "";

async function run(command: string, args: readonly string[], cwd = app): Promise<string> {
  return (await promisify(execFile)(command, args, { cwd, env, maxBuffer: 1e8 })).stdout;
}

let installation: Promise<void> | undefined;
beforeEach((context) => {
  // The release lists the changes since the last of them.
  needsCommits(context, ...Object.values(releases));
  needs(context, "ps", "sha256sum");
  return (installation ??= install());
}, 600_000);

async function install(): Promise<void> {
  folder = mkdtempSync(join(tmpdir(), "rollcall-installed-"));
  [clone, app] = [join(folder, "clone"), join(folder, "app")];
  installed = join(app, "node_modules/rollcall");
  await run("git", ["clone", "--quiet", root, clone], folder);
  // The dependencies are there already, and not older than the list of them.
  await run("cp", ["-a", join(root, "node_modules/."), join(clone, "node_modules")], folder);
  utimesSync(join(clone, "package-lock.json"), 0, 0);
  await removeKnownFailures();
  // The README unpacks an archive in the checkout.
  mkdirSync(join(clone, "rollcall-unpacked"));
  writeFileSync(join(clone, "rollcall-unpacked/README.md"), "");
  await run("./scripts/release", [version, "--tested", "--no-image", "--one-archive"], clone);

  mkdirSync(app);
  writeFileSync(join(app, "package.json"), `{ "name": "app", "private": true }`);
  const tarball = join(clone, "release", version, `rollcall-${version}.tgz`);
  await run("npm", ["install", "--prefer-offline", "--no-audit", "--no-fund", tarball]);
}

/** A release refuses known failures, and names their files. One is added here, so that there always is one. */
async function removeKnownFailures(): Promise<void> {
  const [planted, helper] = ["test/protocols/native/faulty.test.ts", "../../support/known-failure.ts"];
  writeFileSync(join(clone, planted), `import { unlessKnown } from "${helper}";\n`);
  await run("git", ["add", planted], clone);
  await run("git", ["commit", "--quiet", "--message", "test: add a known failure"], clone);
  const refusal = await run("./scripts/release", [version, "--tested"], clone).catch(
    ({ stderr }: { readonly stderr: string }) => stderr,
  );
  const [reason, ...files] = refusal.trim().split("\n");
  expect(reason).toContain("these files have known failures");
  expect(files).toContain(planted);
  await run("git", ["rm", "--quiet", ...files], clone);
  await run("git", ["commit", "--quiet", "--message", "test: remove the known failures"], clone);
}

// It holds several installations, which a busy disk needs minutes to delete.
afterAll(() => rmSync(folder, { recursive: true, force: true }), 300_000);

test("a cluster starts, is used with the command and the client, and starts again with its data", async () => {
  const base = await freePortRun([1, 2, 3, 101, 102, 103]);
  const rollcall = join(app, "node_modules/.bin/rollcall");
  const server = `http://127.0.0.1:${base + 2}`;
  const program = `import { Registry } from "rollcall/client";
    const registry = new Registry({ servers: "${server}" });
    const { instances } = await registry.discover("web");
    console.log(instances.map(({ id }) => id).join());
    await registry.close();`;
  writeFileSync(join(app, "find.mjs"), program);

  for (const start of ["first", "second"]) {
    const cluster = new ShellProcess(`${rollcall} dev --data ${app}/data --port ${base}`);
    await cluster.printed("Ctrl-C stops all members");
    const [, pid = ""] = /pid (\d+)/.exec(cluster.output) ?? [];
    expect(await run("ps", ["-o", "args=", "-p", pid])).toMatch(/--disable-proto=delete.*--disable-sigusr1/);
    if (start === "first") {
      const address = ["--host", "127.0.0.1", "--port", "3000", "--ttl", "10m"];
      await run(rollcall, ["register", "web", "a1", ...address, "--server", server]);
    }
    expect(await run(rollcall, ["instances", "web", "--server", server])).toContain("127.0.0.1:3000");
    expect(await run(process.execPath, ["find.mjs"])).toBe("a1\n");
    const page = await fetch(server, { headers: { accept: "text/html" } });
    expect(await page.text()).toContain("/console/");
    cluster.signal("SIGINT");
    expect(await cluster.ended()).toBe(0);
  }
});

test("the package brings a code cache that its members accept", async () => {
  const parts = join(installed, "dist/cli/parts");
  const largest = readdirSync(parts)
    .filter((name) => name.endsWith(".js"))
    .reduce((left, right) =>
      statSync(join(parts, left)).size > statSync(join(parts, right)).size ? left : right,
    );
  // A member writes the missing files together, and with them those that V8 has rejected.
  const missing = readdirSync(parts).find((name) => name.startsWith("serve-") && name.endsWith(cacheSuffix))!;
  const { ino } = statSync(join(parts, largest + cacheSuffix));
  rmSync(join(parts, missing));
  const base = await freePortRun([1, 101]);
  const rollcall = join(app, "node_modules/.bin/rollcall");
  const cluster = new ShellProcess(`${rollcall} dev --members 1 --data ${app}/cached --port ${base}`);
  await cluster.printed("Ctrl-C stops");
  await waitFor(() => existsSync(join(parts, missing)), { what: "the member has written its cache" });
  cluster.signal("SIGINT");
  expect(await cluster.ended()).toBe(0);
  expect(statSync(join(parts, largest + cacheSuffix)).ino).toBe(ino);
});

test("the manual's command installs it globally from a git URL, and a member starts", async () => {
  const page = readFileSync(join(installed, "src/manual/install.md"), "utf8");
  const args = /^npm (.*) git\+URL$/m.exec(page)![1]!.split(" ");
  const prefix = join(folder, "global");
  await run("npm", [...args, "--prefix", prefix, "--prefer-offline", "--no-audit", `git+file://${clone}`]);

  const rollcall = join(prefix, "bin/rollcall");
  expect(await run(rollcall, ["--version"])).toBe(`${version}\n`);
  const base = await freePortRun([1, 101]);
  const cluster = new ShellProcess(`${rollcall} dev --members 1 --data ${prefix}/data --port ${base}`);
  await cluster.printed("Ctrl-C stops all members");
}, 600_000);

test("the built program serves an instance in every protocol", async () => {
  const names = ["api", "peer", "agent", ...gatewaysWithPort.map(({ name }) => name)] as const;
  const first = await freePortRun([...names.keys(), names.indexOf("nacos") + 1_000]);
  const port = (name: (typeof names)[number]): number => first + names.indexOf(name);
  const at = (name: (typeof names)[number]): string => `127.0.0.1:${port(name)}`;
  const config = {
    id: "n1",
    data: join(app, "protocols"),
    listen: at("api"),
    peerListen: at("peer"),
    members: `n1=http://${at("peer")}`,
    ...Object.fromEntries(gatewaysWithPort.map(({ name, switchedBy }) => [switchedBy, at(name)])),
  };
  writeFileSync(join(app, "member.json"), JSON.stringify(config));
  const rollcall = join(app, "node_modules/.bin/rollcall");
  const member = new ShellProcess(`${rollcall} serve --config ${app}/member.json`);
  await member.printed("became leader");
  const address = ["--host", "10.1.2.3", "--port", "3000", "--ttl", "10m"];
  await run(rollcall, ["register", "web", "a1", ...address, "--server", `http://${at("api")}`]);

  for (const [name, path, expected] of [
    ["api", "/eureka/apps/web", "10.1.2.3"],
    ["api", "/discovery/fetchs?appid=web", "10.1.2.3"],
    ["api", "/http_sd", "10.1.2.3"],
    ["api", "/text/web", "10.1.2.3"],
    // An empty ZIP.
    ["api", "/v1/configurations/export", "PK\u0005\u0006"],
    // A check that the bundler could take for dead code.
    ["api", "/v1/services/%ff/instances", "is not percent-encoded UTF-8"],
    ["api", "/metrics", "process_cpu_seconds_total"],
    ["api", "/openapi.json", "/v1/services/{service}/instances"],
    ["consul", '/v1/health/service/web?filter=Service.Service matches "^we[a-z]"', "10.1.2.3"],
    ["nacos", "/nacos/v1/ns/instance/list?serviceName=web", "10.1.2.3"],
  ] as const)
    expect(await (await fetch(`http://${at(name)}${path}`)).text(), path).toContain(expected);
  expect((await fetch(`http://${at("api")}/_geerpc_/registry`)).headers.has("X-Geerpc-Servers")).toBe(true);

  const resolver = new Resolver();
  resolver.setServers([at("dns")]);
  expect(await resolver.resolve4("web.service.consul")).toEqual(["10.1.2.3"]);
  const xds = new XdsClient(port("xds"));
  xds.ask("endpoints", ["web"]);
  expect(JSON.stringify(await xds.next())).toContain("10.1.2.3");
  const etcd = new EtcdClient(`http://${at("etcd")}`);
  const [key, value] = [Buffer.from("key"), Buffer.from("value")];
  await etcd.ask("put", { key, value });
  expect(await etcd.ask("range", { key })).toMatchObject({ kvs: [{ value }] });
  const zooKeeper = connect(port("zookeeper"), "127.0.0.1");
  zooKeeper.write("ruok");
  expect(await text(zooKeeper)).toBe("imok");

  const settings = { advertise_addr: "127.0.0.7", ports: { http: -1, dns: port("agent") } };
  writeFileSync(join(app, "agent.json"), JSON.stringify({ ...settings, service: { name: "db" } }));
  const agent = `${rollcall} agent --config-file ${app}/agent.json --server ${at("consul")}`;
  await new ShellProcess(agent).printed("node registered");
  resolver.setServers([at("agent")]);
  expect(await resolver.resolve4("db.service.consul")).toEqual(["127.0.0.7"]);
});

/** Such as "26". */
function neededNode(): string {
  const { engines } = JSON.parse(readFileSync(join(installed, "package.json"), "utf8")) as {
    engines: { node: string };
  };
  return engines.node.slice(2);
}

/** Installs the first version that `engines` allows from npm. Resolves with the path of the program. */
function oldestNode(): Promise<string> {
  return nodeFromNpm(`${neededNode()}.0.0`, join(folder, "oldest-node"));
}

test("on the oldest supported Node a cluster and an agent run with TLS, and a member judges a client that offers its earlier session like a new one", async () => {
  const { folder: certificates, file, of } = certificatesFor();
  const [node, main] = [await oldestNode(), join(installed, "dist/cli/main.js")];
  const base = await freePortRun([1, 2, 11, 12, 21, 22, 23]);
  const at = (offset: number): string => `127.0.0.1:${base + offset}`;
  const list = `n1=https://${at(11)},n2=https://${at(12)}`;
  await run(node, [main, "certificates", certificates, "--members", list]);
  const members = [1, 2].map((n) => {
    const tls = ["tls", "peer-tls"].map(
      (port) =>
        `--${port}-cert-file ${file(`n${n}.crt`)} --${port}-key-file ${file(`n${n}.key`)} --${port}-ca-file ${file("ca.crt")}`,
    );
    const addresses = `--listen ${at(n)} --peer-listen ${at(10 + n)} --consul-listen ${at(20 + n)} --members ${list}`;
    return new ShellProcess(
      `${node} ${main} serve --id n${n} --data ${app}/tls${n} ${addresses} ${tls.join(" ")} --auth-tokens-file ${file("tokens.json")}`,
    );
  });
  const { ca } = of("client");
  /** The outcomes of two connections. The second offers the session of the first. */
  const twice = async (url: string, certificate?: string): Promise<readonly string[]> => {
    const agent = new Agent(certificate === undefined ? { ca } : of(certificate));
    const ask = () =>
      new Promise<string>((resolve) => {
        get(`https://${url}`, { agent }, (response) => {
          const outcome = `${response.statusCode}${(response.socket as TLSSocket).isSessionReused() ? " resumed" : ""}`;
          response.resume().on("end", () => resolve(outcome));
        }).on("error", () => resolve("closed"));
      });
    return [await ask(), await ask()];
  };
  await waitFor(async () => (await twice(`${at(1)}/readyz`))[0] === "200", { what: "n1 is ready" });
  const token = readFileSync(file("client.token"), "utf8").trim();
  const access = ["--server", `https://${at(1)}`, `--token=${token}`, "--ca-file", file("ca.crt")];
  await run(node, [main, "anonymous", "set", "--read", "services", "--networks", "127.0.0.0/8", ...access]);

  expect(await twice(`${at(1)}/v1/services`)).toEqual(["200", "200"]);
  expect(await twice(`${at(1)}/v1/tokens`)).toEqual(["403", "403"]);
  expect(await twice(`${at(1)}/v1/tokens`, "client")).toEqual(["200", "200"]);
  expect(await twice(at(11), "n2")).toEqual(["404", "404 resumed"]);
  expect(await twice(at(11), "client")).toEqual(["closed", "closed"]);
  expect(await twice(at(11))).toEqual(["closed", "closed"]);

  writeFileSync(`${app}/web.hcl`, 'service { name = "web", check { args = ["true"], interval = "1s" } }');
  const agent = new ShellProcess(
    `${node} ${main} agent --config-file ${app}/web.hcl --data-dir ${app}/agent --enable-local-script-checks --advertise 127.0.0.7 --http-port ${base + 23} --dns-port -1 --server https://${at(21)} --ca-file ${file("ca.crt")} --token=${token}`,
  );
  await agent.printed("node registered");
  const passing = async () => (await fetch(`http://${at(23)}/v1/health/service/web?passing`)).text();
  await waitFor(async () => (await passing()).includes("127.0.0.7"), { what: "the script passes" });
  for (const { output } of [...members, agent]) expect(output).not.toContain("TypeError");
});

test("the example services of the built program register themselves", async () => {
  const base = await freePortRun([1, 101]);
  const cluster = new ShellProcess(
    `${app}/node_modules/.bin/rollcall dev --members 1 --demo --data ${app}/demo --port ${base}`,
  );
  await cluster.printed("Ctrl-C stops all members");
  const services = async () => (await fetch(`http://127.0.0.1:${base + 1}/v1/services`)).text();
  await waitFor(async () => (await services()).includes("demo-caller"), { what: "the demo has started" });
  expect(await services()).toContain("payments");
});

test("every file of the built program is strict code, and finds what it imports", async () => {
  const parts = join(installed, "dist/cli/parts");
  const files = readdirSync(parts).filter((file) => file.endsWith(".js"));
  const imports = files.map((file) => `import ${JSON.stringify(join(parts, file))};\n`);
  writeFileSync(join(app, "parts.mjs"), `${imports.join("")}console.log("loaded");`);
  expect(await run(process.execPath, ["parts.mjs"])).toBe("loaded\n");

  const isStrict = (file: string) => readFileSync(join(parts, file), "utf8").startsWith('"use strict";');
  expect(files.filter((file) => !isStrict(file))).toEqual([]);
});

/** The components of the SBOM in this folder, such as "express@5.3.0". */
function sbomOf(packageFolder: string): readonly string[] {
  const { components } = JSON.parse(readFileSync(join(packageFolder, "dist/sbom.cdx.json"), "utf8")) as {
    components: { name: string; version: string }[];
  };
  return components.map((component) => `${component.name}@${component.version}`);
}

test("every bundled library has its notices in the package, and the SBOM and npm list it at that version", async () => {
  const parts = join(installed, "dist/cli/parts");
  const files = readdirSync(parts).filter((file) => file.endsWith(".js"));
  const code = files.map((file) => readFileSync(join(parts, file), "utf8")).join("\n");
  const origins = code.matchAll(/^\/\/.*node_modules\/((?:@[\w.-]+\/)?[\w.-]+)\//gm);
  const libraries = [...new Set(Array.from(origins, ([, name = ""]) => name))];
  expect(libraries).toContain("zod");
  const licences = ["cli", "console"]
    .map((bundle) => readFileSync(join(installed, "dist", bundle, "LICENSES.txt"), "utf8"))
    .join("");
  expect([...libraries, "preact"].filter((name) => !licences.includes(`## ${name} - `))).toEqual([]);
  // @bufbuild/protobuf has this notice only in a comment.
  expect(licences).toContain("Copyright 2008 Google Inc.");

  const bundled = Array.from(licences.matchAll(/^## (\S+) - (\S+) /gm), ([, name, its]) => `${name}@${its}`);
  const sbom = sbomOf(installed);
  expect(bundled.filter((library) => !sbom.includes(library))).toEqual([]);
  const listed = await run("npm", ["ls", "--all", "--parseable", "--long"]);
  const seen = listed.split("\n").map((line) => line.split(":")[1]);
  expect(sbom.filter((library) => !seen.includes(library))).toEqual([]);
});

/** Runs the manual's commands for the archive, with `system` in the place of the root folder. */
async function installArchive(system: string): Promise<void> {
  for (const place of ["opt", "usr/local/bin"]) mkdirSync(join(system, place), { recursive: true });
  const page = readFileSync(join(installed, "src/manual/install.md"), "utf8");
  const commands = (/^```sh archive\n(.*?)^```$/ms.exec(page)?.[1] ?? "")
    .replaceAll("sudo ", "")
    .replaceAll("linux-x64", platform)
    .replaceAll(/ \/(?=opt|usr)/g, ` ${system}/`);
  const checked = await run("bash", ["-ec", commands], join(clone, "release", version));
  expect(checked.match(/: OK$/gm)).toHaveLength(4);
}

test("the archive has no second copy of the bundled code, and npm still finds every library in it", async () => {
  await installArchive(join(folder, "pruned"));
  const unpacked = join(folder, "pruned/opt/rollcall");
  expect(readdirSync(join(unpacked, "node_modules/express"))).toEqual(["LICENSE", "package.json"]);
  const found = JSON.parse(await run("npm", ["query", "*"], unpacked)) as { pkgid: string }[];
  expect(found.map(({ pkgid }) => pkgid)).toEqual(expect.arrayContaining([...sbomOf(installed)]));
  const loadAll = `for (const part of fs.globSync("dist/cli/parts/*.js")) require("./" + part); "loaded"`;
  expect(await run(process.execPath, ["--print", loadAll], unpacked)).toBe("loaded\n");
});

test("the archive runs dev, serve and agent without Node on the path, also after its files are deleted", async () => {
  const system = join(folder, "system");
  await installArchive(system);
  const [bin, unpacked] = [join(system, "usr/local/bin"), join(system, "opt/rollcall")];
  symlinkSync((await run("bash", ["-c", "command -v readlink"])).trim(), join(bin, "readlink"));
  // As in the systemd units.
  const start = (args: string) => new ShellProcess(`/usr/bin/env -i PATH=${bin} rollcall ${args}`);
  const node = (await run(join(unpacked, "node/node"), ["--print", "process.versions.node"])).trim();
  expect(sbomOf(unpacked)).toEqual([...sbomOf(installed), `node@${node}`]);
  const named = ["LICENSE", "node/LICENSE", "dist/cli/LICENSES.txt", "scripts/deploy/rollcall.service"];
  expect(named.filter((file) => !existsSync(join(unpacked, file)))).toEqual([]);

  const base = await freePortRun([1, 2, 3, 4, 5, 101]);
  const at = (offset: number): string => `127.0.0.1:${base + offset}`;
  const cluster = start(`dev --members 1 --data ${system}/dev --port ${base}`);
  await cluster.printed("Ctrl-C stops all members");
  const page = await fetch(`http://${at(1)}`, { headers: { accept: "text/html" } });
  expect(await page.text()).toContain("/console/");

  const addresses = `--listen ${at(2)} --peer-listen ${at(3)} --consul-listen ${at(4)}`;
  const member = start(`serve --id n1 --data ${system}/n1 --members n1=http://${at(3)} ${addresses}`);
  await member.printed("became leader");
  writeFileSync(`${system}/db.hcl`, 'service { name = "db", port = 5432 }');
  await start(
    `agent --config-file ${system}/db.hcl --advertise 127.0.0.7 --http-port ${base + 5} --dns-port -1 --server ${at(4)}`,
  ).printed("node registered");

  // Both requests need code that is loaded on first use.
  rmSync(join(system, "opt"), { recursive: true });
  const exported = await fetch(`http://${at(2)}/v1/configurations/export`);
  expect(await exported.text()).toContain("PK\u0005\u0006");
  const filtered = await fetch(`http://${at(5)}/v1/agent/services?filter=Service matches "^d"`);
  expect(await filtered.json()).toMatchObject({ db: { Port: 5432 } });
  const missing = await fetch(`http://${at(2)}`, { headers: { accept: "text/html" } });
  expect(await missing.text()).toContain("Restart the member");
});

test("a stack trace of the built program names functions, and with source maps the lines of src/", async () => {
  const trace = `process.stdout.write = () => { console.error(new Error().stack); return true; };`;
  writeFileSync(join(app, "trace.cjs"), trace);
  const args = ["--require", "./trace.cjs", join(installed, "dist/cli/main.js"), "options"];
  const traceWith = async (...flags: string[]) =>
    (await promisify(execFile)(process.execPath, [...flags, ...args], { cwd: app, env })).stderr;
  expect(await traceWith()).toMatch(/at \S*print .*dist\/cli\/parts\/[\w-]+\.js:\d+/);
  expect(await traceWith("--enable-source-maps")).toMatch(
    /node_modules\/rollcall\/src\/cli\/output\/output\.ts:\d+/,
  );
});

test("there are no tests, no unpacked archive and no second Node in it, and the README's links lead to files of the package", () => {
  const files = readdirSync(join(app, "node_modules"), { recursive: true, encoding: "utf8" });
  expect(
    files.filter((file) =>
      /^rollcall\/(?!node_modules\/).*\.test\.ts$|rollcall-unpacked|\/bin\/node$/.test(file),
    ),
  ).toEqual([]);
  const readme = readFileSync(join(installed, "README.md"), "utf8");
  const links = [...readme.matchAll(/\]\((?!\w+:|#)([^)#\s]+)/g)].map(([, link = ""]) => link);
  expect(links.filter((link) => !existsSync(join(installed, link)))).toEqual([]);
});

test("a Node that is too old is told so in one sentence, by the command and by the scripts", async () => {
  const node = await nodeFromNpm("20.20.2", join(folder, "old-node"));
  const sentence = `needs Node ${neededNode()} or newer, and this is 20.20.2.\n`;
  await expect(run(node, [join(installed, "dist/cli/main.js"), "status"])).rejects.toMatchObject({
    code: 1,
    stderr: `rollcall: ${sentence}`,
  });
  const path = `PATH=${dirname(node)}:${process.env["PATH"]}`;
  await expect(run("env", [path, "./scripts/test"], clone)).rejects.toMatchObject({
    code: 1,
    stderr: `test: ${sentence}`,
  });
});

test("on a system without libatomic, the archive names the package to install", async (context) => {
  needsMounts(context);
  const system = join(folder, "minimal");
  await installArchive(system);
  const programs = `/bin/sh $(command -v readlink)`;
  const libraries = `$(ldd ${programs} ${system}/opt/rollcall/node/node | grep -o '/[^ ]*\\.so[^ ]*' | sort -u)`;
  const copy = (filter: string) =>
    run("bash", [
      "-ec",
      `cp --parents -L $(printf '%s\\n' ${programs} ${libraries} /etc/ld.so.cache | grep ${filter}) ${system}`,
    ]);
  const askVersion = () => run("chroot", [system, "/opt/rollcall/rollcall", "--version"]);
  await copy("-v libatomic");
  await expect(askVersion()).rejects.toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/^rollcall: needs libatomic.so.1. Install the package libatomic1 .*\n$/),
  });
  await copy("libatomic");
  expect(await askVersion()).toContain(version);
});

test("a release has its version everywhere, is tagged with what has changed, and leaves nothing uncommitted", async () => {
  expect(await run(join(app, "node_modules/.bin/rollcall"), ["--version"])).toContain(version);
  expect(readdirSync(join(clone, "release", version))).toEqual([
    "SHA256SUMS",
    `rollcall-${version}-${platform}.tar.gz`,
    `rollcall-${version}.tgz`,
    `rollcall-chart-${version}.tgz`,
    `rollcall-client-${version}.tgz`,
  ]);
  const packed = (name: string, file: string): Promise<string> =>
    run("tar", ["-xzOf", `release/${version}/rollcall-${name}-${version}.tgz`, file], clone);
  expect(await packed("chart", "rollcall/Chart.yaml")).toContain(
    `version: ${version}\nappVersion: ${version}\n`,
  );
  expect(JSON.parse(await packed("client", "package/package.json"))).toMatchObject({ version });
  expect(readFileSync(join(installed, "scripts/deploy/kubernetes.yaml"), "utf8")).toContain(
    `image: rollcall:${version}\n`,
  );
  const message = await run("git", ["tag", "--list", "--format=%(contents)", `v${version}`], clone);
  expect(message).toMatch(/^Rollcall 9\.8\.7\n\n- \w+/);
  const tested: unknown = JSON.parse(readFileSync(join(clone, "test/release/releases.json"), "utf8"));
  const commit = (await run("git", ["rev-parse", `v${version}^{commit}`], clone)).trim();
  expect(tested, "the tests open its data from now on").toEqual({ ...releases, [version]: commit });
  expect(await run("git", ["status", "--porcelain"], clone)).toBe("");
  await expect(run("./scripts/release", [version], clone)).rejects.toMatchObject({
    stderr: `release: there is a tag v${version} already.\n`,
  });
});
