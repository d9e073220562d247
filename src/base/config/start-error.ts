/** Why a member cannot start, in one sentence for the operator that says what to correct. */

import { hostAndPort } from "../lib/host-and-port.ts";
import type { Address } from "./option-kinds.ts";

export class StartError extends Error {
  override readonly name: string = "StartError";
}

/** The options cannot be used. Each problem names the option as the operator wrote it. */
export class ConfigError extends StartError {
  override readonly name = "ConfigError";
  readonly problems: readonly string[];

  constructor(problems: readonly string[], options?: ErrorOptions) {
    super(problems.join("\n"), options);
    this.problems = problems;
  }
}

const portReasons: Readonly<Record<string, string>> = {
  EADDRINUSE: "another process uses this port",
  EACCES: "this user may not use this port",
  EADDRNOTAVAIL: "this machine does not have this address",
  ENOTFOUND: "there is no such host",
};

const folderReasons: Readonly<Record<string, string>> = {
  EACCES: "this user may not write there",
  EPERM: "this user may not write there",
  EROFS: "the file system is read-only",
  EEXIST: "there is a file with this name",
  ENOTDIR: "a part of the path is a file",
  ENOSPC: "the disk is full",
};

/** `flag`: the option with the address, such as --listen. */
function portError(flag: string, address: Address, error: NodeJS.ErrnoException): StartError {
  const why = portReasons[error.code ?? ""] ?? error.message;
  return new StartError(`${flag} ${hostAndPort(address)} cannot be used: ${why}.`, { cause: error });
}

/** Null if the error is not about the folder, but a defect of this program. */
export function folderError(folder: string, error: NodeJS.ErrnoException): StartError | null {
  const { code = "", path = "" } = error;
  const why = folderReasons[code];
  if (why === undefined) return null;
  const where = path === "" ? "" : ` (${path})`;
  return new StartError(`The data folder ${folder} cannot be used: ${why}${where}.`, { cause: error });
}

/** Rejects with a StartError when the port cannot be used. */
export async function openPort<T>(flag: string, address: Address, open: () => Promise<T>): Promise<T> {
  try {
    return await open();
  } catch (error) {
    throw portError(flag, address, error as NodeJS.ErrnoException);
  }
}
