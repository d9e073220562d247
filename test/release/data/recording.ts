/** The data that a release has written, with what that release said about it. `record.ts` makes the files. */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { gunzipSync, gzipSync } from "node:zlib";
import { Packr } from "msgpackr";
import type { StateHash } from "../../support/clusters/cluster.ts";
import type { Session } from "../../support/clients/zookeeper-client.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { startChecked } from "../contents.ts";
import type { Picture } from "./pictures.ts";

export interface Recording {
  /** By member: the files by their paths, and the state hash that the member reported before it was killed. */
  readonly folders: Readonly<Record<string, { files: Record<string, Uint8Array>; last: StateHash }>>;
  readonly inFolders: Picture;
  readonly backup: Uint8Array;
  readonly inBackup: Picture;
  /** The same in the folders and in the backup. Null if the release stores no tokens. */
  readonly administration: Administration | null;
  readonly zookeeperSession: Session;
}

export interface Administration {
  /** The responses by their paths. */
  readonly shown: Readonly<Record<string, object>>;
  /** Of the token `shop`. It is valid only in these files. */
  readonly secret: string;
}

/** The data has these ports, so they cannot be chosen anew. They are below those of `free-ports.ts`. */
export const peerPorts = { n1: 7591, n2: 7592, n3: 7593 } as const;
export const checkedPort = 7590;

export const memberList = Object.entries(peerPorts)
  .map(([id, port]) => `${id}=http://127.0.0.1:${port}`)
  .join(",");

/** Starts the server that the stored checks ask. Until the test ends, its port keeps other runs away from all four. */
export function claimPorts(): ReturnType<typeof startChecked> {
  return waitFor(() => startChecked(checkedPort), { what: `port ${checkedPort} is free`, everyMs: 5 });
}

const packr = new Packr({ useRecords: false });
const fileOf = (name: string): URL => new URL(`../../fixtures/releases/${name}.msgpack.gz`, import.meta.url);

export function isRecorded(name: string): boolean {
  return existsSync(fileOf(name));
}

export function readRecording(name: string): Recording {
  return packr.unpack(gunzipSync(readFileSync(fileOf(name)))) as Recording;
}

export function writeRecording(name: string, recording: Recording): void {
  writeFileSync(fileOf(name), gzipSync(packr.pack(recording), { level: 9 }));
}
