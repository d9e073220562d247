/** The parameters of an HTTP request. Nacos takes each of them from the query, a form, or a multipart body. */

import { isUtf8 } from "node:buffer";
import { preview } from "../../../serving/input/invalid.ts";
import { RollcallError } from "../../../base/lib/errors.ts";

export class Parameters {
  readonly #texts = new Map<string, string>();
  /** The part `file` of a multipart body. */
  file: Uint8Array | null = null;

  /** Throws `invalid_argument` if the query is not UTF-8. */
  constructor(url: string) {
    const at = url.indexOf("?");
    if (at >= 0) this.#addForm(url.slice(at + 1), null);
  }

  /** Throws `invalid_argument` or `unsupported_media_type`. */
  async addBody(body: Buffer, contentType = ""): Promise<void> {
    if (body.length === 0) return;
    if (/^multipart\/form-data/i.test(contentType)) return this.#addParts(body, contentType);
    this.#addForm(body.toString("latin1"), /charset="?([\w-]+)/i.exec(contentType)?.[1] ?? null);
  }

  /** Undefined if it is missing. */
  optional(name: string): string | undefined {
    return this.#texts.get(name);
  }

  /** The first of these that is not empty; otherwise empty. */
  text(...names: readonly string[]): string {
    for (const name of names) {
      const value = this.#texts.get(name);
      if (value !== undefined && value !== "") return value;
    }
    return "";
  }

  /** Throws `invalid_argument` if it is missing or empty. */
  required(name: string): string {
    const value = this.text(name);
    if (value === "") throw new MissingParameter(name);
    return value;
  }

  /** Undefined if it is missing. Accepts the spellings that Nacos does, such as Python's `True`. */
  flag(...names: readonly string[]): boolean | undefined {
    const value = this.text(...names);
    if (value === "") return undefined;
    if (/^(true|t|yes|y|on|1)$/i.test(value)) return true;
    if (/^(false|f|no|n|off|0)$/i.test(value)) return false;
    throw invalidParameter(names[0] ?? "", `must be true or false; got ${preview(value)}`);
  }

  /** Undefined if it is missing. */
  number(name: string): number | undefined {
    const value = this.text(name);
    if (value === "") return undefined;
    if (!Number.isFinite(Number(value)))
      throw invalidParameter(name, `must be a number; got ${preview(value)}`);
    return Number(value);
  }

  /** As in a servlet, the first value of a name counts. */
  #add(name: string, value: string): void {
    if (this.#texts.size >= parametersMax)
      throw invalidParameter(name, `is one more than the ${parametersMax} allowed`);
    if (!this.#texts.has(name)) this.#texts.set(name, value);
  }

  /** `form` has one character for each byte. */
  #addForm(form: string, charset: string | null): void {
    const pairs = form.split("&", parametersMax + 1).map((pair) => {
      const at = pair.includes("=") ? pair.indexOf("=") : pair.length;
      return [unescaped(pair.slice(0, at)).toString(), unescaped(pair.slice(at + 1))] as const;
    });
    // Nacos reads every form as UTF-8, and some clients label their UTF-8 as GBK. So the label only counts otherwise.
    const other = pairs.find(([, value]) => !isUtf8(value));
    for (const [name, value] of pairs)
      this.#add(name, other === undefined ? value.toString() : decode(value, charset, other[0]));
  }

  async #addParts(body: Buffer, contentType: string): Promise<void> {
    const parts = await new Response(body, { headers: { "content-type": contentType } })
      .formData()
      .catch(() => {
        throw new RollcallError("invalid_argument", "The body is not valid multipart/form-data.");
      });
    for (const [name, part] of parts) {
      if (typeof part !== "string") this.file ??= name === "file" ? await part.bytes() : null;
      // The parser has replaced what is not UTF-8.
      else if (part.includes("\uFFFD")) throw invalidParameter(name, "is not UTF-8");
      else this.#add(name, part);
    }
  }
}

/** Tomcat's limit. */
const parametersMax = 1_000;

export class MissingParameter extends RollcallError {
  constructor(name: string) {
    super("invalid_argument", `The parameter ${preview(name)} is required.`);
  }
}

export function invalidParameter(name: string, detail: string): RollcallError {
  return new RollcallError("invalid_argument", `The parameter ${preview(name)} ${detail}.`);
}

const [space, percent, plus] = [0x20, 0x25, 0x2b];
const hexValues = Array.from({ length: 256 }, (_, byte) => Number.parseInt(String.fromCharCode(byte), 16));

/** NaN if the byte is missing, or no hexadecimal digit. */
function hexValue(byte = 0): number {
  return hexValues[byte]!;
}

/** A percent sign without two hexadecimal digits stays as it is: scripts send contents unescaped. */
function unescaped(text: string): Buffer {
  const bytes = Buffer.from(text, "latin1");
  let length = 0;
  for (let i = 0; i < bytes.length; i += 1) {
    const byte = bytes[i]!;
    const escaped = byte === percent ? 16 * hexValue(bytes[i + 1]) + hexValue(bytes[i + 2]) : Number.NaN;
    if (Number.isNaN(escaped)) bytes[length] = byte === plus ? space : byte;
    else {
      bytes[length] = escaped;
      i += 2;
    }
    length += 1;
  }
  return bytes.subarray(0, length);
}

/** `culprit`: the parameter that is not UTF-8. */
function decode(bytes: Buffer, charset: string | null, culprit: string): string {
  try {
    return new TextDecoder(charset ?? "utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    throw invalidParameter(
      culprit,
      `is not valid ${charset ?? "UTF-8"}. Send UTF-8, or a form whose Content-Type names its charset`,
    );
  }
}

/** One page of a list. Page 0 is the first page too: Go's client sends it when the program sets none. */
export function pageOf<Item>(items: readonly Item[], pageNo: number, pageSize: number): readonly Item[] {
  const first = Math.max(pageNo - 1, 0) * pageSize;
  return items.slice(first, first + Math.max(pageSize, 0));
}

/** Nacos' `Page`. */
export function pageIn<Item>(parameters: Parameters, all: readonly Item[]) {
  const pageNumber = Math.max(parameters.number("pageNo") ?? 1, 1);
  const pageSize = Math.max(parameters.number("pageSize") ?? 100, 1);
  const pagesAvailable = Math.ceil(all.length / pageSize);
  return { totalCount: all.length, pageNumber, pagesAvailable, pageItems: pageOf(all, pageNumber, pageSize) };
}
