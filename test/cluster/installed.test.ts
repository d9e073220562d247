// A release of the last commit, as users get it: made in a fresh clone, installed into an empty folder, and run there.

import { execFile } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeEach, expect, test } from "vitest";
import { releases } from "../release/releases.ts";
import { freePortRun } from "../support/free-ports.ts";
import { needs, needsCommits } from "../support/needs.ts";
import { ShellProcess } from "../support/shell-process.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const version = "9.8.7";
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
  // The release lists the changes since then.
  needsCommits(context, releases.first);
  needs(context, "ps");
  return (installation ??= install());
}, 600_000);

async function install(): Promise<void> {
  folder = mkdtempSync(join(tmpdir(), "rollcall-installed-"));
  [clone, app] = [join(folder, "clone"), join(folder, "app")];
  installed = join(app, "node_modules/rollcall");
  await run("git", ["clone", "--quiet", root, clone], folder);
  // The dependencies are there already, and not older than the list of them.
  symlinkSync(join(root, "node_modules"), join(clone, "node_modules"));
  utimesSync(join(clone, "package-lock.json"), 0, 0);
  await removeKnownFailures();
  await run("./scripts/release", [version, "--tested"], clone);

  mkdirSync(app);
  writeFileSync(join(app, "package.json"), `{ "name": "app", "private": true }`);
  const tarball = join(clone, "release", version, `rollcall-${version}.tgz`);
  await run("npm", ["install", "--prefer-offline", "--no-audit", "--no-fund", tarball]);
}

/** A release refuses known failures, and names their files. One is added here, so that there always is one. */
async function removeKnownFailures(): Promise<void> {
  const [planted, helper] = ["test/native/faulty.test.ts", "../support/known-failure.ts"];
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

afterAll(() => rmSync(folder, { recursive: true, force: true }));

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
    expect(await run("ps", ["-o", "args=", "-p", pid])).toContain("--disable-proto=delete");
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

test("there are no tests and no second Node in it, and the README's links lead to files of the package", () => {
  const files = readdirSync(join(app, "node_modules"), { recursive: true, encoding: "utf8" });
  expect(files.filter((file) => /^rollcall.*\.test\.ts$|\/bin\/node$/.test(file))).toEqual([]);
  const readme = readFileSync(join(installed, "README.md"), "utf8");
  const links = [...readme.matchAll(/\]\((?!\w+:|#)([^)#\s]+)/g)].map(([, link = ""]) => link);
  expect(links.filter((link) => !existsSync(join(installed, link)))).toEqual([]);
});

test("a Node that is too old is told so in one sentence", async () => {
  const old = `Object.defineProperty(process.versions, "node", { value: "20.19.0" });`;
  writeFileSync(join(app, "old.cjs"), old);
  const { engines } = JSON.parse(readFileSync(join(installed, "package.json"), "utf8")) as {
    engines: { node: string };
  };
  const main = join(installed, "dist/cli/main.js");
  await expect(run(process.execPath, ["--require", "./old.cjs", main, "status"])).rejects.toMatchObject({
    code: 1,
    stderr: `rollcall: needs Node ${engines.node.slice(2)} or newer, and this is 20.19.0.\n`,
  });
});

test("a release has its version everywhere, is tagged with what has changed, and leaves nothing uncommitted", async () => {
  expect(await run(join(app, "node_modules/.bin/rollcall"), ["--version"])).toContain(version);
  expect(readdirSync(join(clone, "release", version))).toEqual([
    `rollcall-${version}.tgz`,
    `rollcall-client-${version}.tgz`,
    `rollcall-image-${version}.tar.gz`,
  ]);
  const message = await run("git", ["tag", "--list", "--format=%(contents)", `v${version}`], clone);
  expect(message).toMatch(/^Rollcall 9\.8\.7\n\n- \w+/);
  expect(await run("git", ["status", "--porcelain"], clone)).toBe("");
  await expect(run("./scripts/release", [version], clone)).rejects.toMatchObject({
    stderr: `release: there is a tag v${version} already.\n`,
  });
});
