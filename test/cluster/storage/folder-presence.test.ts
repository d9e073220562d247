import { cpSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { FolderPresence } from "../../../src/cluster/storage/disk/folder-presence.ts";
import { folderWith } from "../../agent/folder.ts";

const aFolder = (): string => folderWith({ anchor: "a", "1.wal": "b", "2.wal": "c" });

test("a deleted log file is a loss, unless the member has just removed it itself", async () => {
  const dir = aFolder();
  let needed = ["1.wal", "2.wal"];
  const presence = new FolderPresence(dir, "anchor", () => needed);
  expect(await presence.loss()).toBeNull();
  rmSync(join(dir, "1.wal"));
  expect(await presence.loss()).toContain("1.wal was deleted");
  const lists = [needed];
  needed = ["2.wal"];
  expect(await new FolderPresence(dir, "anchor", () => lists.shift() ?? needed).loss()).toBeNull();
});

test("a copy in place of the folder is a loss, because the member writes to the original", async () => {
  const dir = aFolder();
  const presence = new FolderPresence(dir, "anchor", () => []);
  renameSync(dir, `${dir}.moved`);
  onTestFinished(() => rmSync(`${dir}.moved`, { recursive: true }));
  cpSync(`${dir}.moved`, dir, { recursive: true });
  expect(await presence.loss()).toContain("replaced");
});
