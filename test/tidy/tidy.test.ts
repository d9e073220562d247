// Rules for the repository that no other tool checks.

import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, join, matchesGlob } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { renderPage } from "../../scripts/lib/manual.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** The patterns of .gitignore as globs. Git itself is not asked, because an unpacked archive has none. */
const ignored = [".git", ...linesOf(".gitignore").filter((line) => line !== "")].map((line) => {
  const pattern = line.replace(/\/$/, "");
  return pattern.includes("/") ? pattern.replace(/^\//, "") : `**/${pattern}`;
});

/** All files that are not ignored. Paths from the root, with forward slashes. */
const files = filesIn("");

/** TypeScript files, without the planted violations and this file, which contains what it looks for. */
const sources = files.filter(
  (file) =>
    /^(?:src|test|scripts)\/.*\.ts$/.test(file) &&
    !file.startsWith("test/fixtures/lint/") &&
    file !== "test/tidy/tidy.test.ts",
);

const tests = sources.filter((file) => file.startsWith("test/"));

function filesIn(folder: string): readonly string[] {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = folder + entry.name;
    if (ignored.some((glob) => matchesGlob(path, glob))) return [];
    return entry.isDirectory() ? filesIn(`${path}/`) : [path];
  });
}

function linesOf(file: string): readonly string[] {
  return readFileSync(join(root, file), "utf8").split("\n");
}

/** All matching lines, as "file:line: text". */
function find(among: readonly string[], pattern: RegExp): readonly string[] {
  return among.flatMap((file) =>
    linesOf(file).flatMap((line, index) =>
      pattern.test(line) ? [`${file}:${index + 1}: ${line.trim()}`] : [],
    ),
  );
}

/** Binary files are not read. */
function isText(file: string): boolean {
  return (
    !/\.(?:png|jpe?g|gif|ico|woff2?|ldb|wal|bin|gz|zip)$/.test(file) && statSync(join(root, file)).isFile()
  );
}

test("the list of files is not empty", () => {
  expect(files).toContain("package.json");
  expect(sources).toContain("test/tidy/lint-canary.test.ts");
});

test(".gitignore has no exceptions, because the list of files would not follow them", () => {
  expect(find([".gitignore"], /^!/)).toEqual([]);
});

test("the top level has only the files and folders that are listed here", () => {
  const allowed = new Set([
    "package.json",
    "package-lock.json",
    "tsconfig.json",
    "src",
    "test",
    "scripts",
    "docker-compose.yml",
    "README.md",
    "LICENSE",
  ]);
  const entries = new Set(files.map((file) => file.split("/")[0] ?? file));
  expect([...entries].filter((entry) => !allowed.has(entry) && !entry.startsWith("."))).toEqual([]);
});

test("the tests are in the folders that src has, or in the suites that are listed here", () => {
  const suites = ["browser", "compatibility", "guarantees", "real-clusters", "release", "simulation", "tidy"];
  const others = new Set([...suites, "fixtures", "support"]);
  const folders = new Set(tests.filter((file) => !others.has(file.split("/")[1]!)).map(dirname));
  expect([...folders].filter((folder) => !existsSync(join(root, folder.replace("test", "src"))))).toEqual([]);
});

test("src has no index files that only export others", () => {
  expect(
    files.filter((file) => file.startsWith("src/") && /^index\.[cm]?[jt]sx?$/.test(basename(file))),
  ).toEqual([]);
});

test("no test is skipped, except through test/support/needs.ts, which gives the reason", () => {
  const others = tests.filter((file) => file !== "test/support/needs.ts");
  expect(
    find(others, /\b(?:test|it|describe|suite)\s*\.(?:\w+\.)*(?:only|skip|skipIf|runIf|todo|fails)\b/),
  ).toEqual([]);
  expect(find(others, /(?:\bcontext\.|(?<![.\w]))skip\(/)).toEqual([]);
});

test("every property test has a fixed seed, through test/support/property.ts", () => {
  const others = tests.filter((file) => file !== "test/support/property.ts");
  expect(find(others, /\bfc\.(?:assert|check|sample)\((?!.*\bseed\b)/)).toEqual([]);
});

test("no helper adds a hook when it is imported, because test files share their modules", () => {
  const helpers = tests.filter((file) => !file.endsWith(".test.ts"));
  expect(find(helpers, /^(?:before|after)(?:Each|All)\(/)).toEqual([]);
});

test("every TODO gives a reason: `TODO(when or who): what` or `TODO: what and why`", () => {
  expect(find(sources, /\b(?:TODO|FIXME|XXX)\b(?!\s*\([^)]+\):\s*\S|:\s*\S+\s+\S+)/)).toEqual([]);
});

test("no file contains a path of one particular machine", () => {
  const searched = files.filter(
    (file) => isText(file) && file !== "package-lock.json" && file !== "test/tidy/tidy.test.ts",
  );
  // A path begins after a quote or a space. This does not match an address like http://host/home/.
  expect(find(searched, /(?:^|[\s"'`=(:])\/(?:work|home\/\w+|Users\/\w+|root)\//)).toEqual([]);
});

test("scripts can be executed", () => {
  const scripts = files.filter((file) => isText(file) && (linesOf(file)[0] ?? "").startsWith("#!"));
  // npm makes the entry points in src executable when it installs the package.
  const ours = scripts.filter((file) => !file.startsWith("src/"));
  expect(ours.filter((file) => (statSync(join(root, file)).mode & 0o100) === 0)).toEqual([]);
});

test("the lock file is complete, so that `npm ci` works on every platform", () => {
  type Lock = { packages: Record<string, { optionalDependencies?: Record<string, string> }> };
  const { packages } = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8")) as Lock;
  const missing = Object.entries(packages).flatMap(([place, { optionalDependencies = {} }]) =>
    Object.keys(optionalDependencies).filter(
      (name) =>
        packages[`node_modules/${name}`] === undefined &&
        packages[`${place}/node_modules/${name}`] === undefined,
    ),
  );
  expect(missing, "npm run lock").toEqual([]);
});

test("the package brings along each library that has dependencies, so that npm installs the versions in the bundle", () => {
  type Entry = { dependencies?: Record<string, string>; bundleDependencies?: string[] };
  const read = (file: string): unknown => JSON.parse(readFileSync(join(root, file), "utf8"));
  const { dependencies = {}, bundleDependencies } = read("package.json") as Entry;
  const { packages } = read("package-lock.json") as { packages: Record<string, Entry> };
  expect(bundleDependencies).toEqual(
    Object.keys(dependencies).filter((name) => packages[`node_modules/${name}`]?.dependencies !== undefined),
  );
});

test("every document that is mentioned is in the repository", () => {
  const documents = new Set(files.map((file) => basename(file)));
  const missing = files
    .filter((file) => isText(file) && file !== "test/tidy/tidy.test.ts")
    .flatMap((file) => {
      const text = readFileSync(join(root, file), "utf8").replaceAll(/https?:\/\/\S+/g, "");
      const mentioned = text.match(/\b[\w-]+\.md\b|\.\.\/shared\b|\b[A-Z]\d+ of the catalogue\b/g) ?? [];
      return mentioned.filter((name) => !documents.has(name)).map((name) => `${file}: ${name}`);
    });
  expect(missing).toEqual([]);
});

test("links in Markdown files lead to files and headings that exist", () => {
  const pages = new Map<string, ReturnType<typeof renderPage>>();
  const leadsSomewhere = (file: string, link: string): boolean => {
    const [path = "", anchor] = link.split("#");
    const target = path === "" ? join(root, file) : join(root, file, "..", path);
    if (!existsSync(target)) return false;
    if (anchor === undefined) return true;
    if (!pages.has(target)) pages.set(target, renderPage("", readFileSync(target, "utf8")));
    return pages.get(target)!.headings.some((heading) => heading.anchor === anchor);
  };
  const broken = files
    .filter((file) => file.endsWith(".md"))
    .flatMap((file) =>
      [...readFileSync(join(root, file), "utf8").matchAll(/\]\((?!\w+:)([^)\s]+)/g)]
        .filter(([, link = ""]) => !leadsSomewhere(file, link))
        .map(([, link]) => `${file}: ${link}`),
    );
  expect(broken).toEqual([]);
});
