/** Packs and unpacks ZIP archives of text files, in steps that leave the event loop to other work. */

import { isUtf8 } from "node:buffer";
import { crc32, deflateRawSync } from "node:zlib";
import { Unzip, UnzipInflate, unzipSync, Zip, type ZipInputFile } from "fflate";
import { RollcallError } from "../../base/lib/errors.ts";
import type { Steps } from "../../base/lib/steps.ts";

const unpackedMax = { files: 10_000, bytes: 64 * 1024 * 1024 };

/** Deflate expands data about 1,000 times at most, so one step yields up to 4 MiB. */
const stepBytes = 4_096;

/** A ZIP counts its files in 16 bits, and fflate does not write ZIP64. */
export const zippedFilesMax = 0xffff;

/** The number of the compression method in a ZIP. */
const deflate = 8;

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

/** The files by path, without folders. Throws `invalid_argument` or `too_large`. */
export function* unzipTexts(
  zip: Uint8Array,
  bytesMaxOf: (path: string) => number,
): Steps<Map<string, string>> {
  try {
    const sizes = announcedSizes(zip, bytesMaxOf);
    const texts = yield* unpack(zip, sizes);
    if (texts.size < sizes.size) throw new Error("files are missing");
    return texts;
  } catch (error) {
    if (error instanceof RollcallError) throw error;
    throw new RollcallError("invalid_argument", `The ZIP cannot be read: ${(error as Error).message}.`);
  }
}

/** Reads only the directory at the end of the archive. */
function announcedSizes(zip: Uint8Array, bytesMaxOf: (path: string) => number): ReadonlyMap<string, number> {
  const sizes = new Map<string, number>();
  let [entries, bytes] = [0, 0];
  unzipSync(zip, {
    filter: ({ name, originalSize }) => {
      entries += 1;
      bytes += originalSize;
      if (entries > unpackedMax.files || bytes > unpackedMax.bytes || originalSize > bytesMaxOf(name))
        throw new RollcallError(
          "too_large",
          `A ZIP may have ${unpackedMax.files} files of up to ${bytesMaxOf(name)} bytes, and ${unpackedMax.bytes} bytes in all. This one exceeds that at ${name}.`,
        );
      // macOS adds the folder __MACOSX, with binary files.
      if (!name.endsWith("/") && !name.startsWith("__MACOSX/")) sizes.set(name, originalSize);
      return false;
    },
  });
  return sizes;
}

/** Stops as soon as a file is larger than the directory says. */
function* unpack(zip: Uint8Array, sizes: ReadonlyMap<string, number>): Steps<Map<string, string>> {
  const texts = new Map<string, string>();
  const started = new Set<string>();
  let failure = null as Error | null;
  const unzip = new Unzip((file) => {
    const size = sizes.get(file.name);
    if (size === undefined) return;
    if (started.has(file.name)) throw new Error(`${file.name} occurs twice`);
    started.add(file.name);
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    file.ondata = (error, chunk, isLast) => {
      failure ??= error;
      if (failure !== null) return;
      bytes += chunk.length;
      chunks.push(chunk);
      if (bytes > size || (isLast && bytes < size)) failure = new Error(`${file.name} has a wrong size`);
      else if (isLast) {
        const text = utf8Text(Buffer.concat(chunks));
        if (text === null) failure = new Error(`${file.name} is not UTF-8`);
        else texts.set(pathOf(file.name), text);
      }
    };
    file.start();
  });
  unzip.register(UnzipInflate);
  for (let at = 0; at < zip.length; at += stepBytes) {
    unzip.push(zip.subarray(at, at + stepBytes), at + stepBytes >= zip.length);
    if (failure !== null) throw failure;
    yield;
  }
  return texts;
}

/** Some programs write UTF-8 names without marking them. fflate reads such names as Latin-1. */
function pathOf(name: string): string {
  const bytes = Buffer.from(name, "latin1");
  return (bytes.toString("latin1") === name ? utf8Text(bytes) : null) ?? name;
}

function utf8Text(bytes: Buffer): string | null {
  return isUtf8(bytes) ? bytes.toString() : null;
}
