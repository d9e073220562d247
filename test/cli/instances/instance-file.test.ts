import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { readInstances } from "../../../src/cli/instances/instance-file.ts";

const folder = mkdtempSync(join(tmpdir(), "rollcall-instances-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

function read(text: string, encoding: BufferEncoding) {
  const file = join(folder, "instances");
  writeFileSync(file, text, encoding);
  return readInstances(file);
}

test("a file of instances from PowerShell keeps its umlauts", async () => {
  expect(await read('\ufeff{"service": "web",\r\n"zone": "Zürich"}', "utf16le")).toEqual([
    { service: "web", zone: "Zürich" },
  ]);
});

test.each([
  ['{"service": "web",\n"zone": "Zürich"}', "a character in line 2 is not UTF-8"],
  ['{"port": 1,\n"port": 2}', 'in line 1: "port" is repeated further down'],
  ['[{"service": "web"},\n"db"]', "in line 2: an instance must be an object"],
  ['{"service": {"name": "redis", "port": 6379}}', "consul services register"],
  ['{"Services": [{"Name": "redis"}]}', "consul services register"],
  ['# redis\nservice {\n  name = "redis"\n}', "consul services register"],
  ['services = [{ name = "redis" }]', "consul services register"],
])("the file %j in Windows-1252 is refused with its cause", async (text, says) => {
  await expect(read(text, "latin1")).rejects.toThrow(says);
});
