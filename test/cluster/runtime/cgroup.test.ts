import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { cgroupMemoryLimit } from "../../../src/cluster/runtime/cgroup.ts";

const none = "9223372036854771712";

type Case = readonly [title: string, groups: string | null, files: Record<string, string>, limit: number];

const cases: readonly Case[] = [
  ["another system", null, {}, Infinity],
  ["v2 without a limit", "0::/a", { "a/memory.max": "max", "a/memory.high": "max" }, Infinity],
  ["v2 in a container", "0::/", { "memory.max": "4000", "memory.low": "100" }, 4000],
  ["v2 in a slice", "0::/a.slice/b", { "a.slice/memory.max": "3000", "a.slice/b/memory.max": "max" }, 3000],
  ["v2 with throttling", "0::/a", { "a/memory.max": "4000", "a/memory.high": "3000" }, 3000],
  ["v2 outside its namespace", "0::/../a", { "memory.max": "4000" }, Infinity],
  ["v1 without a limit", "4:memory:/", { "memory/memory.limit_in_bytes": none }, Infinity],
  [
    "v1 with a reservation, in a container",
    "5:cpu:/\n4:memory:/docker/1\n0::/",
    { "memory/memory.limit_in_bytes": "4000", "memory/memory.soft_limit_in_bytes": "100" },
    4000,
  ],
  [
    "v1 in a slice",
    "4:cpu,memory:/a/b",
    { "memory/a/memory.limit_in_bytes": "3000", "memory/a/b/memory.limit_in_bytes": none },
    3000,
  ],
  [
    "v1 in a container that cannot see its parent",
    "4:memory:/pod/1",
    { "memory/memory.limit_in_bytes": none, "memory/memory.stat": "rss 1\nhierarchical_memory_limit 2000" },
    2000,
  ],
];

test.each(cases)("the memory limit is found for %s", (_title, groups, files, limit) => {
  const root = mkdtempSync(join(tmpdir(), "rollcall-cgroup-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `${text}\n`);
  };
  if (groups !== null) write("proc/self/cgroup", groups);
  for (const [path, text] of Object.entries(files)) write(`sys/fs/cgroup/${path}`, text);
  expect(cgroupMemoryLimit(root)).toBe(limit);
});
