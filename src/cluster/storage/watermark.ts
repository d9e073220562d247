/**
 * The file `watermark`: how far the log was durable, and how this member voted. It is kept apart from the log
 * so that it survives the loss of the log's end, which would otherwise look like a shorter log.
 *
 * It is written after the log: with every vote and term before another member learns of them, and otherwise about
 * a second later. Two slots are written in turn, so that a crash during one write leaves the other.
 */

import { crc32 } from "node:zlib";
import { decode, DecodeError, encode } from "../../base/lib/message-pack.ts";
import type { EntryId, HardState } from "../raft/types.ts";
import { type Disk, DiskError, type DiskFile } from "./disk/disk.ts";
import { mustHaveOurFormat, type Owner, storageFormat } from "./identity.ts";
import { type DiskSteps, wait } from "./steps.ts";

export const watermarkPath = "watermark";

/** Each slot has a block of its own, so that writing one cannot harm the other. */
const slotBytes = 4096;

/** The text in a watermark is cut to this length, so that a slot always holds it. */
const damageCharsMax = 512;

/** length u32, checksum u32; little-endian, the body follows. */
const slotHeaderBytes = 8;

export interface Watermark {
  readonly owner: Owner;
  readonly hardState: HardState;
  /** The last durable group of the log, the checksum that it ends with, and where the log ended then. */
  readonly group: number;
  readonly chain: number;
  readonly end: EntryId;
  /**
   * Why this member is recovering: what was damaged or missing when it started. Null when it has all that it
   * ever acknowledged.
   */
  readonly damage: string | null;
}

export interface WatermarkReading {
  /** The newest slot that can be read. */
  readonly watermark: (Watermark & { readonly generation: number }) | null;
  /** Whether the file exists. */
  readonly exists: boolean;
}

/** Throws StorageRefusal when the watermark has another format. */
export function readWatermark(disk: Disk): WatermarkReading {
  const bytes = disk.read(watermarkPath);
  if (bytes === null) return { watermark: null, exists: false };
  const slots = [0, 1]
    .map((slot) => readSlot(bytes.subarray(slot * slotBytes, (slot + 1) * slotBytes)))
    .filter((slot) => slot !== null)
    .toSorted((a, b) => b.generation - a.generation);
  return { watermark: slots[0] ?? null, exists: true };
}

/** Keeps the file open, and knows which slot is next. */
export class WatermarkFile {
  readonly #file: DiskFile;
  #generation: number;

  /** `generation` comes from the newest slot that can be read, and is 0 if there is none. */
  constructor(file: DiskFile, generation: number) {
    this.#file = file;
    this.#generation = generation;
  }

  /** The generation of the newest durable slot. */
  get generation(): number {
    return this.#generation;
  }

  /**
   * Makes `watermark` the newest slot. One at a time. After an error the old one may count, or the new one.
   */
  *write(watermark: Watermark): DiskSteps {
    const generation = this.#generation + 1;
    const slot = encodeSlot(watermark, generation);
    yield* wait((done) => this.#file.write((generation % 2) * slotBytes, slot, done));
    try {
      yield* wait((done) => this.#file.sync(done));
    } catch (error) {
      // After a failed sync nothing may be tried again, not even when only space was missing.
      throw error instanceof DiskError ? new DiskError("failed", error.message, error) : error;
    }
    this.#generation = generation;
  }

  *close(): DiskSteps {
    yield* wait((done) => this.#file.close(done));
  }
}

function encodeSlot(watermark: Watermark, generation: number): Uint8Array {
  const { owner, hardState, end } = watermark;
  const body = encode([
    storageFormat,
    generation,
    owner.clusterId,
    owner.memberId,
    owner.incarnation,
    [hardState.term, hardState.vote],
    watermark.group,
    watermark.chain,
    [end.term, end.index],
    watermark.damage?.slice(0, damageCharsMax) ?? null,
  ]);
  if (body.length > slotBytes - slotHeaderBytes)
    throw new RangeError(`a watermark of ${body.length} bytes does not fit`);
  const slot = Buffer.alloc(slotBytes);
  slot.writeUInt32LE(body.length, 0);
  slot.writeUInt32LE(crc32(body), 4);
  slot.set(body, slotHeaderBytes);
  return slot;
}

/** Null when the slot was never written, was torn, or is damaged. */
function readSlot(slot: Uint8Array): (Watermark & { readonly generation: number }) | null {
  if (slot.length < slotHeaderBytes) return null;
  const view = new DataView(slot.buffer, slot.byteOffset, slot.byteLength);
  const length = view.getUint32(0, true);
  const body = slot.subarray(slotHeaderBytes, slotHeaderBytes + length);
  if (length === 0 || body.length !== length || crc32(body) !== view.getUint32(4, true)) return null;
  try {
    return decode(body, "watermark", (fields) => {
      mustHaveOurFormat(fields.integer(), `the file ${watermarkPath}`);
      return {
        generation: fields.integer(),
        owner: { clusterId: fields.text(), memberId: fields.text(), incarnation: fields.text() },
        hardState: fields.nested("hard state", (hardState) => ({
          term: hardState.integer(),
          vote: hardState.textOrNull(),
        })),
        group: fields.integer(),
        chain: fields.integer(),
        end: fields.nested("end of the log", (id) => ({ term: id.integer(), index: id.integer() })),
        damage: fields.textOrNull(),
      };
    });
  } catch (error) {
    if (error instanceof DecodeError) return null;
    throw error;
  }
}
