import { expect, test } from "vitest";
import { readFolder } from "../../../src/cluster/storage/disaster/read-folder.ts";
import { runPage } from "../../support/manual/manual-page.ts";

test("the audit trail is as the manual says, and a backup has it and the hashes of stored tokens", async () => {
  const page = await runPage("audit.md");
  const actions = async (filter: string): Promise<readonly string[]> =>
    (await page.run(`rollcall audit ${filter}`)).match(/\b(?:key|token)\.\w+/g) ?? [];
  expect(await actions("--kind tokens")).toEqual(["token.add"]);
  expect(await actions("--by shop --since 7d")).toEqual(["key.delete", "key.write"]);
  expect(await actions("--since 2999-01-01")).toEqual([]);
  await page.run("rollcall backup saved && rollcall restore saved --data restored --id m1 --keep-tokens all");
  expect(await page.run("rollcall inspect restored")).toMatch(/token: 1\n +trailblock: 1\n/);
  // LevelDB compresses its tables, so the records are searched and not the files.
  const { search } = await readFolder((await page.run("realpath restored")).trim());
  const stored = [...search.snapshot!.records].map(([, bytes]) => Buffer.from(bytes).toString()).join();
  for (const action of ["token.add", "key.write", "key.delete", "cluster.restore"])
    expect(stored).toContain(action);
  await page.run(`! grep -qFe "$(cat shop.token)" saved`);
});
