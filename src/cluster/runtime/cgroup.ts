/**
 * The memory limit that Linux enforces on this process: the lowest of its cgroup and the parents of that. See
 * https://docs.kernel.org/admin-guide/cgroup-v2.html#memory-interface-files and cgroup-v1/memory.html.
 *
 * `process.constrainedMemory()` takes a reservation of cgroup v1 for a limit, and does not look at parents.
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";

/**
 * Bytes; Infinity without a limit, and on other systems. Throws if a file is there but cannot be read now.
 * @param root Tests have files of their own.
 */
export function cgroupMemoryLimit(root = "/"): number {
  const groups = textOf(join(root, "proc/self/cgroup"));
  const [, version1] = /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)$/m.exec(groups) ?? [];
  const [, version2] = /^0::(.*)$/m.exec(groups) ?? [];
  if (version1 !== undefined) return limitOfVersion1(foldersOf(join(root, "sys/fs/cgroup/memory"), version1));
  return version2 === undefined
    ? Infinity
    : limitOfVersion2(foldersOf(join(root, "sys/fs/cgroup"), version2));
}

function limitOfVersion1(folders: readonly string[]): number {
  const limits = folders.map((folder) => textOf(join(folder, "memory.limit_in_bytes")));
  // A container sees only its own folder, but that names the lowest limit of its parents.
  const own = folders[limits.findLastIndex((limit) => limit !== "")];
  const statistics = own === undefined ? "" : textOf(join(own, "memory.stat"));
  const [, inherited = ""] = /^hierarchical_memory_limit (\d+)$/m.exec(statistics) ?? [];
  return lowest([...limits, inherited]);
}

/** Above `memory.high` the kernel does not end a process, but slows it down until it stands still. */
function limitOfVersion2(folders: readonly string[]): number {
  const files = folders.flatMap((folder) => [join(folder, "memory.max"), join(folder, "memory.high")]);
  return lowest(files.map(textOf));
}

/** From the top to the group. In a container the top may be the group itself, and the others are missing. */
function foldersOf(top: string, group: string): readonly string[] {
  const names = group.split("/").filter((name) => name !== "");
  // The process is outside of its cgroup namespace, so none of the folders is its own.
  if (names.includes("..")) return [];
  return [top, ...names.map((_, i) => join(top, ...names.slice(0, i + 1)))];
}

/** No limit is written as `max`, or as a number near 2^63. */
function lowest(limits: readonly string[]): number {
  return Math.min(...limits.map(Number).filter((bytes) => bytes > 0 && Number.isSafeInteger(bytes)));
}

/** Empty for a file that this process will never see. */
function textOf(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (["ENOENT", "ENOTDIR", "EACCES", "EPERM"].includes(code)) return "";
    throw error;
  }
}
