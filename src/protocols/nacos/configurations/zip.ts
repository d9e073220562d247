/** Packs and unpacks ZIP archives, in steps that leave the event loop to other work. */

import { isUtf8 } from "node:buffer";
import { crc32, deflateRawSync } from "node:zlib";
import { Inflate, Zip, type ZipInputFile } from "fflate";
import { fromBufferPromise, type Entry } from "yauzl";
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
 * The files by path, without folders. Throws `invalid_argument` or `too_large`. yauzl reads the directory, because fflate
 * does not give the CRC, and guesses where a file ends if its sizes follow it.
 */
export async function filesInZip(bytes: Uint8Array): Promise<Map<string, ZippedFile>> {
  const zip = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const files = new Map<string, ZippedFile>();
  let [unpackedBytes, packedBytes] = [0, 0];
  try {
    const directory = await fromBufferPromise(zip, { decodeStrings: false, validateEntrySizes: false });
    for await (const entry of directory.eachEntry()) {
      const { uncompressedSize: size, compressedSize, crc32: crc, compressionMethod: method } = entry;
      const path = pathOf(entry);
      unpackedBytes += size;
      packedBytes += compressedSize;
      if (directory.entriesRead > unpackedMax.files || unpackedBytes > unpackedMax.bytes)
        throw new RollcallError(
          "too_large",
          `A ZIP may have ${unpackedMax.files} files, and ${unpackedMax.bytes} bytes in all. This one exceeds that at ${path}.`,
        );
      if (entry.isEncrypted()) throw unreadable(`${path} is encrypted`);
      if (packedBytes > zip.length) throw unreadable("its files overlap");
      if (files.has(path)) throw unreadable(`${path} occurs twice`);
      if (path === "" || path.endsWith("/")) continue;
      const { fileDataStart: start } = await directory.readLocalFileHeaderPromise(entry, { minimal: true });
      files.set(path, { path, size, crc, method, packed: zip.subarray(start, start + compressedSize) });
    }
  } catch (error) {
    throw error instanceof RollcallError ? error : unreadable((error as Error).message.replace(/[.?]$/, ""));
  }
  return files;
}

/**
 * Some programs write UTF-8 names without marking them. Others use the code page of their system, which the archive does
 * not name, and may add the name in UTF-8 as an extra field. PowerShell 5 separates folders by backslashes.
 */
function pathOf({ fileNameRaw: name, extraFields }: Entry): string {
  const unicode = isUtf8(name) ? name : extraFields.find(({ id }) => id === 0x7075)?.data.subarray(5);
  if (!unicode?.length || !isUtf8(unicode))
    throw unreadable(`the name ${name.toString()} is not UTF-8. Pack the files with UTF-8 names`);
  const path = unicode.toString();
  return (path.includes("/") ? path : path.replaceAll("\\", "/")).replace(/^\.?\//, "");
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

function unreadable(why: string): RollcallError {
  return new RollcallError("invalid_argument", `The ZIP cannot be read: ${why}.`);
}
