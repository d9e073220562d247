import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { readName, writeInstance, writeName } from "../../../src/base/lib/written-names.ts";

const names = [
  "web",
  "10.0.0.7:8080",
  "a@b_c-d+e=f,g",
  "zahlung-größe",
  "支付",
  "a/b",
  "a%2Fb",
  "%",
  "%%41",
  "100%",
  "%/",
  "%2/",
  "redis master",
  "-rf",
  "$HOME`id`",
  "~root",
  'it\'s "x" & (y) | z; <w> #1 !2 {3} [4] \\5 *?',
];

test.each(names)("%s is read back as it was written, also through a shell", (name) => {
  const written = writeName(name);
  expect(written).not.toContain("/");
  expect(readName(written)).toBe(name);
  const throughShell = execFileSync("sh", ["-c", `printf '%s' ${written}`], { encoding: "utf8" });
  expect(throughShell).toBe(written);
});

test("usual names are written as they are, and a slash parts the service from the id", () => {
  expect(writeInstance({ service: "web", id: "10.0.0.7:8080" })).toBe("web/10.0.0.7:8080");
  expect(writeInstance({ service: "a/b", id: "c d" })).toBe("a%2Fb/c%20d");
});
