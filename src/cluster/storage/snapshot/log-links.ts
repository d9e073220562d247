/**
 * Gives LevelDB's log files a second name while a full disk keeps it closed. That is when people delete files named
 * `*.log`, and a closed LevelDB has no other copy of their contents. A hard link needs no space for data.
 */

import { link, readdir, rm } from "node:fs/promises";
import { join } from "node:path";

export async function linkLogs(folder: string): Promise<void> {
  for (const number of await numbersIn(folder, "log")) await linkIfAbsent(folder, number, "log", "link");
}

/** Before LevelDB opens. It ignores and deletes a log file that it no longer needs. */
export async function restoreLogs(folder: string): Promise<void> {
  for (const number of await numbersIn(folder, "link")) await linkIfAbsent(folder, number, "link", "log");
}

/** After LevelDB has opened, which moves the contents of its log files into tables. */
export async function removeLogLinks(folder: string): Promise<void> {
  for (const number of await numbersIn(folder, "link")) await rm(join(folder, `${number}.link`));
}

type Extension = "log" | "link";

async function numbersIn(folder: string, extension: Extension): Promise<readonly string[]> {
  const pattern = new RegExp(`^(\\d+)\\.${extension}$`);
  return (await readdir(folder)).flatMap((name) => pattern.exec(name)?.[1] ?? []);
}

async function linkIfAbsent(folder: string, number: string, from: Extension, to: Extension): Promise<void> {
  try {
    await link(join(folder, `${number}.${from}`), join(folder, `${number}.${to}`));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
  }
}
