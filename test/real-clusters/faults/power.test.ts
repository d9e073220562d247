// The simulated power failures of ./scripts/torture: a process loses exactly what it has not synced.

import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { UnsyncedNames } from "../../../scripts/lib/torture/power-names.ts";
import { compileShim, PowerSupply } from "../../../scripts/lib/torture/power.ts";
import { needsPowerShim } from "../../support/needs.ts";

const durablePath = new URL("../../../src/cluster/storage/disk/durable-path.ts", import.meta.url);

let root = "";
let data = "";

beforeEach((context) => {
  needsPowerShim(context);
  root = fs.mkdtempSync(join(tmpdir(), "rollcall-names-"));
  data = join(root, "data");
});

afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

/** Runs the code in a process with the shim, and kills it at the end. */
function runAndKill(shim: string, environment: Readonly<Record<string, string>>, code: string): void {
  const begin = `
    const fs = require("node:fs");
    const at = (path) => require("node:path").join(${JSON.stringify(data)}, path);
    const sync = (path) => { const file = fs.openSync(at(path), "r"); fs.fsyncSync(file); fs.closeSync(file); };`;
  const end = `process.kill(process.pid, "SIGKILL");`;
  const args = ["-e", `(async () => {${begin}${code}\n${end}})()`];
  const env = { ...process.env, LD_PRELOAD: shim, ...environment };
  const { signal, stderr } = spawnSync(process.execPath, args, { env });
  expect(signal, stderr.toString()).toBe("SIGKILL");
}

function filesBelow(folder: string): readonly string[] {
  if (!fs.existsSync(folder)) return [];
  return fs
    .readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((name) => fs.statSync(join(folder, name)).isFile())
    .map((name) => `${name}: ${fs.readFileSync(join(folder, name), "utf8")}`)
    .toSorted();
}

/** A random source with which everything unsynced is lost. */
const losesAll = (): number => 0;

const changes = `
  fs.renameSync(at("renamed"), at("replaced"));
  fs.unlinkSync(at("removed"));
  fs.writeFileSync(at("new"), "new");
  fs.mkdirSync(at("made"));
  fs.writeFileSync(at("made/file"), "in it");
  fs.renameSync(at("moved"), at("other/moved"));
  fs.rmSync(at("gone"), { recursive: true });`;

const before = [
  "gone/file: in it",
  "moved: moved",
  "removed: removed",
  "renamed: renamed",
  "replaced: replaced",
];
const after = ["made/file: in it", "new: new", "other/moved: moved", "replaced: renamed"];

function prepare(): void {
  fs.mkdirSync(join(data, "other"), { recursive: true });
  fs.mkdirSync(join(data, "gone"));
  for (const line of before) {
    const [path = "", bytes = ""] = line.split(": ");
    fs.writeFileSync(join(data, path), bytes);
  }
  expect(filesBelow(data)).toEqual(before);
}

test("bytes are lost unless their file was synced after they were written", () => {
  fs.mkdirSync(data);
  const power = new PowerSupply(data);
  const shim = compileShim(root);
  runAndKill(
    shim,
    power.environment(shim),
    `for (const name of ["synced", "unsynced"]) fs.writeFileSync(at(name), "x".repeat(20_000));
    for (const name of ["synced", ""]) sync(name);
    fs.appendFileSync(at("synced"), "y".repeat(20_000));`,
  );
  expect(power.cut(losesAll)).toEqual({ bytes: 40_000, names: 0 });
  expect(filesBelow(data)).toEqual([`synced: ${"x".repeat(20_000)}`, "unsynced: "]);
});

test("changes of names are lost if their folder was not synced", () => {
  prepare();
  const names = new UnsyncedNames(data);
  runAndKill(compileShim(root), names.environment(), changes);
  expect(filesBelow(data)).toEqual(after);
  expect(names.cut(losesAll)).toBeGreaterThan(6);
  expect(filesBelow(data)).toEqual(before);
  expect(names.cut(losesAll)).toBe(0);
});

test("a synced folder keeps its names, and loses later changes", () => {
  prepare();
  const names = new UnsyncedNames(data);
  const syncs = `for (const path of ["made", "other", ""]) sync(path);`;
  runAndKill(
    compileShim(root),
    names.environment(),
    `${changes}${syncs} fs.writeFileSync(at("late"), "late");`,
  );
  expect(names.cut(losesAll)).toBe(1);
  expect(filesBelow(data)).toEqual(after);
});

test("syncing a folder does not sync the folders below or above it", () => {
  const names = new UnsyncedNames(data);
  const shim = compileShim(root);
  const make = `fs.mkdirSync(at("")); fs.mkdirSync(at("below")); fs.writeFileSync(at("below/file"), "file");`;
  runAndKill(shim, names.environment(), `${make} sync(".."); sync("");`);
  names.cut(losesAll);
  expect(fs.readdirSync(join(data, "below"))).toEqual([]);
  fs.rmdirSync(join(data, "below"));
  fs.rmdirSync(data);
  runAndKill(shim, names.environment(), `${make} sync("below"); sync("");`);
  names.cut(losesAll);
  expect(fs.existsSync(data)).toBe(false);
});

test("a folder whose name was never synced is durable once the next process has opened it", () => {
  const names = new UnsyncedNames(data);
  const shim = compileShim(root);
  const make = `fs.mkdirSync(at("")); fs.mkdirSync(at("below"));`;
  runAndKill(shim, names.environment(), make);
  names.cut(losesAll);
  expect(fs.existsSync(data)).toBe(false);
  runAndKill(shim, names.environment(), make);
  runAndKill(
    shim,
    names.environment(),
    `await (await import(${JSON.stringify(durablePath.href)})).makeDurablePath(at("below"));`,
  );
  names.cut(losesAll);
  expect(fs.existsSync(join(data, "below"))).toBe(true);
});
