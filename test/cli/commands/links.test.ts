import { expect, test } from "vitest";
import { recordId } from "../../../src/api/diagnosis/links.ts";
import { rollcall } from "../commands.ts";
import { fakeApi } from "../fake-api.ts";

test("not even --force reverses a link whose process would delete the keys that differ", async () => {
  const report = JSON.stringify({ failures: [], flows: [], notes: { total: 0, items: [] }, left: null });
  const instances = [
    { id: recordId, metadata: {} },
    { id: "process", metadata: { report } },
  ];
  const { url } = await fakeApi(() => ({ body: { instances } }));
  expect(await rollcall("links", "reverse", "old", "--force", "-s", url)).toMatchObject({
    status: 4,
    noted: expect.stringContaining("runs a release before 1.4.0"),
  });
});
