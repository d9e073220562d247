/** Packs and unpacks ZIP archives, in steps that leave the event loop to other work. */

import { isUtf8 } from "node:buffer";
import { crc32, deflateRawSync } from "node:zlib";
import { Inflate, Zip, type ZipInputFile } from "fflate";
import { RollcallError } from "../../../base/lib/errors.ts";
import type { Steps } from "../../../base/lib/steps.ts";

const unpackedMax = { files: 10_000, bytes: 64 * 1024 * 1024 };

/** Deflate expands data about 1,000 times at most, so one step yields up to 4 MiB. */
const stepBytes = 4_096;

/** A ZIP counts its files in 16 bits, and fflate does not write ZIP64. */
export const zippedFilesMax = 0xffff;

/** The numbers of the compression methods in a ZIP. */
const [stored, deflate] = [0, 8];

export function* zipTexts(files: Iterable<readonly [path: string, text: string]>): Steps<Uint8Array> {
  const chunks: Uint8Array[] = [];
  const zip = new Zip((error, chunk) => {
    if (error !== null) throw error;
    chunks.push(chunk);
  });
  for (const [filename, text] of files) {
    const bytes = Buffer.from(text);
    // The archive would keep the buffers of a `ZipDeflate` until its end: about 200 KiB for each file.
    const file: ZipInputFile = { filename, size: bytes.length, crc: crc32(bytes), compression: deflate };
    zip.add(file);
    // A copy, because zlib's result is part of a buffer of 16 KiB.
    file.ondata?.(null, new Uint8Array(deflateRawSync(bytes)), true);
    yield;
  }
  zip.end();
  yield;
  return Buffer.concat(chunks);
}

/** A file as the directory of the archive describes it. */
export interface ZippedFile {
  readonly path: string;
  readonly size: number;
  readonly crc: number;
  readonly method: number;
  readonly packed: Buffer;
}

/**
 * The files by path, without folders. Throws `invalid_argument` or `too_large`. This reads the directory itself, because
 * fflate does not give the CRC, and guesses where a file ends if its sizes follow it. The format:
 * https://pkware.cachefly.net/webdocs/casestudies/APPNOTE.TXT
 */
export function* filesInZip(bytes: Uint8Array): Steps<Map<string, ZippedFile>> {
  const zip = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const files = new Map<string, ZippedFile>();
  let [unpackedBytes, packedBytes] = [0, 0];
  try {
    const { count, start } = directoryOf(zip);
    for (let [i, at] = [0, start]; i < count; i += 1) {
      const { file, end } = entryAt(zip, at);
      at = end;
      unpackedBytes += file.size;
      packedBytes += file.packed.length;
      if (i >= unpackedMax.files || unpackedBytes > unpackedMax.bytes)
        throw new RollcallError(
          "too_large",
          `A ZIP may have ${unpackedMax.files} files, and ${unpackedMax.bytes} bytes in all. This one exceeds that at ${file.path}.`,
        );
      if (packedBytes > zip.length) throw unreadable("its files overlap");
      if (files.has(file.path)) throw unreadable(`${file.path} occurs twice`);
      if (file.path !== "" && !file.path.endsWith("/")) files.set(file.path, file);
      yield;
    }
  } catch (error) {
    throw error instanceof RangeError ? damagedDirectory() : error;
  }
  return files;
}

/** In place of a size or an offset: the value is in a field of ZIP64. Programs that write to a pipe use these. */
const inZip64 = 0xffff_ffff;

function directoryOf(zip: Buffer): { readonly count: number; readonly start: number } {
  const end = zip.lastIndexOf("PK\x05\x06");
  if (end < 0) throw unreadable("it is not a ZIP, or its end is missing");
  const locator = end - 20;
  if (locator < 0 || !hasAt(zip, locator, "PK\x06\x07"))
    return { count: zip.readUInt16LE(end + 10), start: zip.readUInt32LE(end + 16) };
  const end64 = longAt(zip, locator + 8);
  return { count: longAt(zip, end64 + 32), start: longAt(zip, end64 + 48) };
}

function entryAt(zip: Buffer, at: number): { readonly file: ZippedFile; readonly end: number } {
  if (!hasAt(zip, at, "PK\x01\x02")) throw damagedDirectory();
  const nameEnd = at + 46 + zip.readUInt16LE(at + 28);
  const extraEnd = nameEnd + zip.readUInt16LE(at + 30);
  const extra = zip.subarray(nameEnd, extraEnd);
  const path = pathOf(zip.subarray(at + 46, nameEnd), extra);
  if ((zip.readUInt16LE(at + 8) & 1) !== 0) throw unreadable(`${path} is encrypted`);
  let longs = 0;
  const [size = 0, packedSize = 0, header = 0] = [24, 20, 42]
    .map((field) => zip.readUInt32LE(at + field))
    .map((value) => (value === inZip64 ? longAt(extraField(extra, 1), 8 * longs++) : value));
  if (!hasAt(zip, header, "PK\x03\x04")) throw damagedDirectory();
  const start = header + 30 + zip.readUInt16LE(header + 26) + zip.readUInt16LE(header + 28);
  const packed = zip.subarray(start, start + packedSize);
  const file = { path, size, crc: zip.readUInt32LE(at + 16), method: zip.readUInt16LE(at + 10), packed };
  return { file, end: extraEnd + zip.readUInt16LE(at + 32) };
}

/**
 * Some programs write UTF-8 names without marking them. Others use the code page of their system, which the archive does
 * not name, and may add the name in UTF-8 as an extra field. PowerShell 5 separates folders by backslashes.
 */
function pathOf(name: Buffer, extra: Buffer): string {
  const unicode = isUtf8(name) ? name : extraField(extra, 0x7075).subarray(5);
  if (unicode.length === 0 || !isUtf8(unicode))
    throw unreadable(`the name ${name.toString()} is not UTF-8. Pack the files with UTF-8 names`);
  const path = unicode.toString();
  return (path.includes("/") ? path : path.replaceAll("\\", "/")).replace(/^\.?\//, "");
}

/** Empty if there is none with this id. */
function extraField(extra: Buffer, id: number): Buffer {
  for (let at = 0; at + 4 <= extra.length; at += 4 + extra.readUInt16LE(at + 2))
    if (extra.readUInt16LE(at) === id) return extra.subarray(at + 4, at + 4 + extra.readUInt16LE(at + 2));
  return Buffer.alloc(0);
}

function hasAt(zip: Buffer, at: number, signature: string): boolean {
  return zip.toString("latin1", at, at + signature.length) === signature;
}

function longAt(bytes: Buffer, at: number): number {
  return Number(bytes.readBigUInt64LE(at));
}

/** Stops as soon as the file is larger than the directory says. Throws `invalid_argument` or `too_large`. */
export function* unzip({ path, size, crc, method, packed }: ZippedFile, bytesMax: number): Steps<Buffer> {
  if (size > bytesMax)
    throw new RollcallError("too_large", `${path} has ${size} bytes, and may have ${bytesMax}.`);
  if (method !== stored && method !== deflate)
    throw unreadable(`${path} is compressed by method ${method}. Pack it with Deflate`);
  const chunks: Uint8Array[] = [];
  let length = 0;
  const take = (chunk: Uint8Array): void => {
    chunks.push(chunk);
    length += chunk.length;
  };
  const unpacker = method === stored ? { push: take } : new Inflate(take);
  for (let at = 0; at < packed.length && length <= size; at += stepBytes) {
    try {
      unpacker.push(packed.subarray(at, at + stepBytes), at + stepBytes >= packed.length);
    } catch (error) {
      throw unreadable(`${path} is damaged: ${(error as Error).message}`);
    }
    yield;
  }
  if (length !== size) throw unreadable(`${path} has a wrong size`);
  const content = Buffer.concat(chunks);
  if (crc32(content) !== crc) throw unreadable(`${path} is damaged: its CRC is wrong`);
  return content;
}

function damagedDirectory(): RollcallError {
  return unreadable("its directory is damaged");
}

function unreadable(why: string): RollcallError {
  return new RollcallError("invalid_argument", `The ZIP cannot be read: ${why}.`);
}
