import { execFileSync } from "node:child_process";
import { createPrivateKey, X509Certificate } from "node:crypto";
import {
  chmodSync,
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, type TestContext } from "vitest";
import { needs } from "../../support/needs.ts";
import { rollcall } from "../commands.ts";

const certify = (folder: string, id = "n1", ...more: readonly string[]) =>
  rollcall("certificates", folder, "--members", `${id}=https://127.0.0.1:7501`, ...more);

async function certified(context: TestContext) {
  needs(context, "openssl");
  const root = mkdtempSync(join(tmpdir(), "rollcall-certificates-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const folder = join(root, "tls");
  expect(await certify(folder)).toMatchObject({ status: 0, noted: expect.not.stringContaining("warning") });
  return { root, folder, file: (name: string): string => join(folder, name) };
}

function contentsOf(folder: string): Record<string, string> {
  const read = (path: string): string => (statSync(path).isFile() ? readFileSync(path, "utf8") : "a folder");
  return Object.fromEntries(readdirSync(folder).map((name) => [name, read(join(folder, name))]));
}

test("whichever file is missing, the CA and the token stay, and each key matches its certificate", async (context) => {
  const { root, folder } = await certified(context);
  const before = contentsOf(folder);
  const ca = new X509Certificate(before["ca.crt"]!);
  const without = async (...missing: readonly string[]) => {
    const copy = join(root, `without ${missing.join()}`);
    cpSync(folder, copy, { recursive: true });
    for (const name of missing) rmSync(join(copy, name));
    const left = contentsOf(copy);
    return { left, ...(await certify(copy)), after: contentsOf(copy) };
  };
  for (const missing of [["ca.crt"], ["ca.key"], ["ca.crt", "ca.key"]]) {
    const { status, left, after } = await without(...missing);
    expect([status, after]).toEqual([4, left]);
  }
  for (const missing of Object.keys(before).filter((name) => !name.startsWith("ca."))) {
    const { status, noted, left, after } = await without(missing);
    expect([status, noted.includes("warning")]).toEqual([0, missing === "tokens.json"]);
    for (const name of ["ca.crt", "ca.key", "client.token", "tokens.json"])
      expect(after[name]).toBe(left[name]);
    for (const name of ["n1", "client"]) {
      const certificate = new X509Certificate(after[`${name}.crt`]!);
      expect(certificate.checkPrivateKey(createPrivateKey(after[`${name}.key`]!))).toBe(true);
      expect(certificate.verify(ca.publicKey)).toBe(true);
    }
  }
});

test("a call that fails changes nothing, and leaves no new folder", async (context) => {
  const { root, folder, file } = await certified(context);
  mkdirSync(file("n2.key"));
  const before = contentsOf(folder);
  const badName = ["--names", "$unknown"];
  expect((await certify(folder, "n1", ...badName)).status).toBe(1);
  expect((await certify(folder, "n2")).status).toBe(4);
  for (const id of ["ca", "client"]) expect((await certify(folder, id)).status).toBe(2);
  expect(contentsOf(folder)).toEqual(before);
  expect((await certify(join(root, "new/tls"), "n1", ...badName)).status).toBe(1);
  expect(readdirSync(root)).toEqual(["tls"]);
});

test("a renewal keeps other files, and the links and modes of those that it replaces", async (context) => {
  const { root, folder, file } = await certified(context);
  const mine = { "openssl.cnf": "mine", request: "mine", extensions: "mine" };
  for (const [name, text] of Object.entries(mine)) writeFileSync(file(name), text);
  renameSync(file("n1.key"), join(root, "n1.key"));
  symlinkSync("../n1.key", file("n1.key"));
  chmodSync(file("n1.key"), 0o640);
  const before = contentsOf(folder);
  expect((await certify(folder, "n1", "--names", "lb.test, ")).status).toBe(0);
  const after = contentsOf(folder);
  expect(after).toMatchObject(mine);
  expect(Object.keys(after)).toEqual(Object.keys(before));
  expect(after["n1.key"]).not.toBe(before["n1.key"]);
  expect(lstatSync(file("n1.key")).isSymbolicLink()).toBe(true);
  const modes = ["n1.key", "ca.key", "client.key", "client.token"].map(
    (name) => statSync(file(name)).mode & 0o777,
  );
  expect(modes).toEqual([0o640, 0o600, 0o600, 0o600]);
});

test("git ignores a folder that the command has created, and no other", async (context) => {
  needs(context, "git");
  const { root } = await certified(context);
  const git = (...args: readonly string[]): string =>
    execFileSync("git", args, {
      cwd: root,
      encoding: "utf8",
      env: { PATH: process.env["PATH"] },
      stdio: "pipe",
    });
  git("init");
  expect(git("status", "--porcelain")).toBe("");
  await certify(root);
  expect(existsSync(join(root, ".gitignore"))).toBe(false);
});
