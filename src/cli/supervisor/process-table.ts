/** The living processes of this machine. Linux has them in /proc, also in an image without `ps`. */

import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";

export interface ProcessEntry {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** Whether its group gets the keys of a terminal, such as Ctrl-C. */
  readonly isInForeground: boolean;
  /** Tells it from a later process with the same pid. */
  readonly startedAt: string;
}

/** Empty on a system that does not tell. */
export function processTable(platform = process.platform): readonly ProcessEntry[] {
  try {
    return platform === "linux" ? fromProc() : fromPs();
  } catch {
    return [];
  }
}

/** Whether the process was started with this `NAME=VALUE`. Only Linux tells. */
export function hasVariable(pid: number, variable: string): boolean {
  return procFile(pid, "environ").split("\0").includes(variable);
}

function fromProc(): readonly ProcessEntry[] {
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) => {
    // See proc_pid_stat(5). The name before these fields may have any characters.
    const stat = procFile(Number(pid), "stat");
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return entryOf([pid, ...[0, 1, 2, 5, 19].map((index) => fields[index] ?? "")]);
  });
}

function fromPs(): readonly ProcessEntry[] {
  const columns = ["pid", "stat", "ppid", "pgid", "tpgid", "lstart"].flatMap((name) => ["-o", `${name}=`]);
  const text = execFileSync("ps", ["-A", ...columns], { encoding: "utf8", stdio: "pipe", timeout: 1_000 });
  return text.split("\n").flatMap((line) => entryOf(line.trim().split(/\s+/)));
}

function entryOf([pid, state = "", parent, group, foreground, ...start]: readonly string[]): ProcessEntry[] {
  // A zombie has ended. In a container, nobody may ever reap it.
  if (state === "" || state.startsWith("Z")) return [];
  const ids = { pid: Number(pid), parent: Number(parent), group: Number(group) };
  return [{ ...ids, isInForeground: foreground === group, startedAt: start.join(" ") }];
}

/** Empty if the process has ended, or is not ours to read. */
function procFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, "latin1");
  } catch {
    return "";
  }
}
