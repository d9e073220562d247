// scripts/prune-libraries.ts on a small tree. real-clusters/packages/installed.test.ts runs the pruned archive.

import { spawnSync } from "node:child_process";
import { globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const script = join(import.meta.dirname, "../../scripts/prune-libraries.ts");

/** `packages`: the names that each package depends on, by its folder. */
function prune(packages: Readonly<Record<string, readonly string[]>>, platform = "linux-x64") {
  const cwd = mkdtempSync(join(tmpdir(), "rollcall-prune-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  for (const [place, names] of Object.entries(packages)) {
    const dependencies = Object.fromEntries(names.map((name) => [name, "*"]));
    const manifest = { name: basename(place), version: "1.0.0", dependencies };
    mkdirSync(join(cwd, place, "lib"), { recursive: true });
    writeFileSync(join(cwd, place, "package.json"), JSON.stringify(manifest));
    for (const file of ["LICENSE", "lib/code.js"]) writeFileSync(join(cwd, place, file), "");
  }
  const { stderr } = spawnSync(process.execPath, [script, cwd, platform], { encoding: "utf8" });
  return { stderr, left: (name: string) => globSync(`**/${name}`, { cwd }).toSorted() };
}

test("only level and its dependencies keep their code, and all keep manifest and licence (long)", () => {
  const { left } = prune({
    "": ["level", "express", "@scope/editor"],
    "node_modules/level": ["native"],
    "node_modules/native": ["shared"],
    "node_modules/shared": [],
    "node_modules/express": ["native", "shared"],
    "node_modules/express/node_modules/native": [],
    "node_modules/@scope/editor": [],
  });
  expect(left("code.js")).toEqual([
    "lib/code.js",
    ...["level", "native", "shared"].map((name) => `node_modules/${name}/lib/code.js`),
  ]);
  expect(left("package.json")).toHaveLength(7);
  expect(left("LICENSE")).toHaveLength(7);
});

test("nothing is deleted in a folder without level (long)", () => {
  const { stderr, left } = prune({ "": ["express"], "node_modules/express": [] });
  expect(stderr).toMatch(/^Error: level is not installed/m);
  expect(left("code.js")).toHaveLength(2);
});

test.for([
  ["linux-arm64", "linux-arm64"],
  ["darwin-arm64", "darwin-x64+arm64"],
])("for %s, LevelDB keeps only the binary %s (long)", ([platform, kept]) => {
  const prebuilds = "node_modules/classic-level/prebuilds";
  const all = ["android-arm64", "darwin-x64+arm64", "linux-arm", "linux-arm64", "linux-x64"];
  const packages = {
    "": ["level"],
    "node_modules/level": ["classic-level"],
    "node_modules/classic-level": [],
    ...Object.fromEntries(all.map((name) => [`${prebuilds}/${name}`, []])),
  };
  expect(prune(packages, platform).left("prebuilds/*")).toEqual([`${prebuilds}/${kept}`]);
});
