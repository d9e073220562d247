// The dry run of an import, and writes on the condition of a revision.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { storeEndpoints } from "../../../src/protocols/native/endpoints.ts";
import { admin, aToken } from "../../guarantees/world.ts";
import { serve } from "../../protocols/native/harness.ts";
import { rollcall } from "../commands.ts";

/** `ZIP` in a line stands for an export of the configurations with these names, which all have the content `exported`. */
async function withExportOf(...names: readonly string[]) {
  const served = await serve({ gateways: storeEndpoints });
  const folder = mkdtempSync(join(tmpdir(), "rollcall-configurations-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const run = (line: string) => {
    const words = line.split(" ").map((word) => (word === "ZIP" ? join(folder, "all.zip") : word));
    return rollcall("-s", served.url, "configurations", ...words);
  };
  for (const name of names) await run(`put ${name} exported`);
  await run("export ZIP");
  return { ...served, run, json: async (line: string) => JSON.parse((await run(`${line} -o json`)).printed) };
}

test("a dry run of an import names what is missing or different, and changes nothing", async () => {
  const { run, json } = await withExportOf("equal", "missing", "text", "type");
  for (const line of ["delete missing", "put text changed", "put type exported --type yaml"]) await run(line);
  expect((await run("import ZIP --dry-run")).printed).toMatch(
    /^missing +DEFAULT_GROUP\/missing\ndifferent +DEFAULT_GROUP\/text\ndifferent +DEFAULT_GROUP\/type\n.*1 missing, 2 different, 1 equal/,
  );
  expect((await json("import ZIP --dry-run")).different[0].contents).toEqual({
    present: "changed",
    given: "exported",
  });
  expect([(await run("get missing")).status, (await run("get text")).printed]).toEqual([3, "changed"]);
});

test("an import skips what was changed or deleted since its dry run", async () => {
  const { run, json } = await withExportOf("changed", "deleted", "seen");
  await run("put seen other");
  const { revision } = await json("import ZIP --dry-run");
  for (const line of ["put changed newer", "delete deleted"]) await run(line);
  expect(await json(`import ZIP --if-present overwrite --unchanged-since ${revision}`)).toMatchObject({
    imported: [{ dataId: "seen" }],
    skipped: [{ dataId: "changed" }, { dataId: "deleted" }],
  });
  expect([(await run("get changed")).printed, (await run("get deleted")).status]).toEqual(["newer", 3]);
});

test("a dry run shows nothing to a token that may not read the configurations", async () => {
  const { run, core } = await withExportOf("a");
  await run("put a secret");
  core.setTokens([admin, { ...aToken("writer"), rights: ["write"] }, aToken("other", { read: ["keys"] })]);
  for (const token of ["writer", "other"])
    expect(await run(`import ZIP --dry-run -o json --token ${token}`), token).toMatchObject({
      status: 7,
      printed: expect.not.stringContaining("secret"),
    });
});

test("a revision as the condition also notices a change of the type", async () => {
  const { run, json } = await withExportOf("a");
  const { revision } = await json("get a");
  await run("put a exported --type yaml");
  expect((await run(`put a mine --if-revision ${revision}`)).status).toBe(4);
  expect((await run(`put a mine --if-revision ${(await json("get a")).revision}`)).status).toBe(0);
});

test("a publication into the namespace public warns that Nacos clients do not read it", async () => {
  const { run } = await withExportOf("a");
  for (const line of ["put b 1", "import ZIP"])
    expect((await run(`${line} -n public`)).noted).toContain("read the namespace default");
});
