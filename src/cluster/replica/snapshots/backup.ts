/**
 * A backup as a stream of bytes: the durable snapshot with checksums, so that a missing or changed part is
 * noticed. `cluster/storage/disaster/backup-file.ts` reads it.
 *
 * | Frame | Body |
 * |---|---|
 * | 1 header | JSON: format, cluster, member, position, version, time |
 * | 2 chunk | of the snapshot, as snapshots have it, with its own checksum |
 * | 3 end | SHA-256 of all bytes before this frame |
 *
 * A frame is its body's length (u32, little-endian), its type (u8) and the body.
 */

import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { SnapshotSource } from "../ports.ts";
import { unknownStaleMs } from "../registry-member.ts";

export const backupFormat = 1;
export const backupFrames = { header: 1, chunk: 2, end: 3 } as const;
export const frameHeaderBytes = 5;

export interface BackupHeader {
  readonly format: number;
  readonly clusterId: string;
  readonly member: string;
  /** The position in the log of that cluster that the snapshot stands for. */
  readonly index: number;
  readonly term: number;
  /** The version of the program that wrote it. */
  readonly version: string;
  /**
   * The state has all writes that were acknowledged before this time. Wall clock, ms since 1970. Absent if the member
   * did not know, and in backups of the first releases.
   */
  readonly savedAtMs?: number | undefined;
  /** How far the member may have been behind the cluster, as in `Rollcall-Stale-Ms`. Absent in backups up to 1.3. */
  readonly staleMs?: number;
}

/** The times in the header of a backup that is made at `nowMs`. */
export function backupTimes(nowMs: number, staleMs: number): Pick<BackupHeader, "savedAtMs" | "staleMs"> {
  return {
    savedAtMs: staleMs >= unknownStaleMs ? undefined : nowMs - staleMs,
    staleMs,
  };
}

/** Encodes the frames of one backup, in their order. */
export class BackupEncoder {
  readonly #hash = createHash("sha256");

  header(header: BackupHeader): Uint8Array {
    return this.#hashed(frame(backupFrames.header, Buffer.from(JSON.stringify(header))));
  }

  chunk(chunk: Uint8Array): Uint8Array {
    return this.#hashed(frame(backupFrames.chunk, chunk));
  }

  end(): Uint8Array {
    return frame(backupFrames.end, this.#hash.digest());
  }

  #hashed(bytes: Uint8Array): Uint8Array {
    this.#hash.update(bytes);
    return bytes;
  }
}

/** Throws when the snapshot cannot be read to its end; closes the source in any case. */
export async function* backupBytes(source: SnapshotSource, header: BackupHeader): AsyncGenerator<Uint8Array> {
  const encoder = new BackupEncoder();
  try {
    yield encoder.header(header);
    for (let position = 0; ; position += 1) {
      const startedMs = performance.now();
      const chunk = await readChunk(source, position);
      if (chunk === null) break;
      yield encoder.chunk(chunk);
      // A backup uses at most half of the time, because requests come first.
      await sleep(performance.now() - startedMs);
    }
    yield encoder.end();
  } finally {
    source.close();
  }
}

function readChunk(source: SnapshotSource, position: number): Promise<Uint8Array | null> {
  return new Promise((resolve, reject) => {
    source.read(position, (failure, chunk) => {
      if (failure === null) resolve(chunk);
      else reject(new Error(failure.message));
    });
  });
}

function frame(type: number, body: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(frameHeaderBytes + body.length);
  bytes.writeUInt32LE(body.length, 0);
  bytes.writeUInt8(type, 4);
  bytes.set(body, frameHeaderBytes);
  return bytes;
}
