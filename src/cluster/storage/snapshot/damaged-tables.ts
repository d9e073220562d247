/**
 * Removes damaged tables before LevelDB opens its folder. LevelDB does not verify them. One flipped bit in
 * twenty then fails an assertion while LevelDB merges tables, which ends the process, at every start again.
 *
 * A table is a row of blocks. Each is followed by its type (1 byte) and a CRC-32C of both (4 bytes). Two of
 * them are indexes, which the last 48 bytes point to, and which point to all others. LevelDB's documentation
 * calls this the table format.
 */

import { readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";

/**
 * Returns the names of the removed files. LevelDB refuses to open without a table that it needs. One that it
 * does not need was left half written by a crash, and LevelDB would remove it too.
 */
export async function removeDamagedTables(folder: string): Promise<readonly string[]> {
  const damaged: string[] = [];
  for (const name of await readdir(folder)) {
    if (!name.endsWith(".ldb") || isWholeTable(await readFile(join(folder, name)))) continue;
    await rm(join(folder, name));
    damaged.push(name);
  }
  return damaged;
}

interface Block {
  readonly start: number;
  readonly length: number;
}

const footerBytes = 48;
const magic = Buffer.from("57fb808b247547db", "hex");
/** The type of a compressed block. */
const snappy = 1;

function isWholeTable(table: Buffer): boolean {
  if (table.length < footerBytes || !table.subarray(-magic.length).equals(magic)) return false;
  const footer = new Reader(table, table.length - footerBytes);
  const indexes = [footer.block(), footer.block()];
  return indexes.every(
    (index) => isIntact(table, index) && blocksIn(table, index).every((block) => isIntact(table, block)),
  );
}

function isIntact(table: Buffer, { start, length }: Block): boolean {
  const end = start + length + 1;
  if (end + 4 > table.length) return false;
  // LevelDB stores the checksum rotated, and with a constant added.
  const crc = crc32c(table, start, end);
  return table.readUInt32LE(end) === (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0;
}

/** The blocks that an index names. */
function blocksIn(table: Buffer, { start, length }: Block): readonly Block[] {
  const stored = table.subarray(start, start + length);
  const index = table[start + length] === snappy ? uncompress(stored) : stored;
  // The entries are followed by a list of 4-byte positions, and by its length.
  const end = index.length - 4 - 4 * index.readUInt32LE(index.length - 4);
  const blocks: Block[] = [];
  const reader = new Reader(index, 0);
  while (reader.at < end) {
    reader.varint(); // How much of the key is as in the entry before.
    const keyLength = reader.varint();
    reader.varint(); // The length of the value, which is a block.
    reader.at += keyLength;
    blocks.push(reader.block());
  }
  return blocks;
}

/** Snappy's format: pieces of text, and copies of what came before. See its `format_description.txt`. */
function uncompress(compressed: Buffer): Buffer {
  const reader = new Reader(compressed, 0);
  const text = Buffer.alloc(reader.varint());
  let end = 0;
  while (reader.at < compressed.length) {
    const tag = reader.integer(1);
    const kind = tag & 3;
    let length = (tag >> 2) + 1;
    if (kind === 0) {
      if (length > 60) length = reader.integer(length - 60) + 1;
      compressed.copy(text, end, reader.at, reader.at + length);
      reader.at += length;
    } else {
      if (kind === 1) length = ((tag >> 2) & 7) + 4;
      const distance =
        kind === 1 ? ((tag >> 5) << 8) + reader.integer(1) : reader.integer(kind === 2 ? 2 : 4);
      // Byte by byte, because a copy may overlap itself.
      for (let i = end; i < end + length; i += 1) text[i] = text[i - distance]!;
    }
    end += length;
  }
  return text;
}

class Reader {
  readonly #bytes: Buffer;
  at: number;

  constructor(bytes: Buffer, at: number) {
    this.#bytes = bytes;
    this.at = at;
  }

  integer(bytes: number): number {
    this.at += bytes;
    return this.#bytes.readUIntLE(this.at - bytes, bytes);
  }

  /** Seven bits in each byte, the lowest first. The highest bit says that more follow. */
  varint(): number {
    let value = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = this.integer(1);
      value += (byte & 127) * factor;
      if (byte < 128) return value;
    }
  }

  block(): Block {
    return { start: this.varint(), length: this.varint() };
  }
}

/** Node has only the CRC-32 of zlib, which has another polynomial. */
const crcTable = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  return crc;
});

function crc32c(bytes: Buffer, start: number, end: number): number {
  let crc = -1;
  for (let i = start; i < end; i += 1) crc = crcTable[(crc ^ bytes[i]!) & 255]! ^ (crc >>> 8);
  return ~crc;
}
