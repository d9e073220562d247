/**
 * A 64-bit fingerprint of arrays, strings, bytes, integers, booleans and null, as two independent hashes of 32 bits.
 *
 * It compares repeated requests, and the states of members before version 5 of the commands. It finds accidental
 * differences, but does not protect against attackers.
 */

export interface Fingerprint {
  readonly low: number;
  readonly high: number;
}

// Used during one call. Returning two numbers from every step would allocate an object each time.
let low = 0;
let high = 0;

export function fingerprint(key: string, value: unknown): Fingerprint {
  low = 0x9e3779b9 | 0;
  high = 0x85ebca6b | 0;
  mixText(key);
  mixValue(value);
  return { low: finish(low ^ (high >>> 7)), high: finish(high ^ (low >>> 11)) };
}

/** 16 hex digits. */
export function fingerprintText(value: Fingerprint): string {
  return hex(value.high) + hex(value.low);
}

/** A sum of fingerprints, which does not depend on their order. */
export class FingerprintSum {
  #low = 0;
  #high = 0;

  add(value: Fingerprint): void {
    this.#low = (this.#low + value.low) | 0;
    this.#high = (this.#high + value.high) | 0;
  }

  subtract(value: Fingerprint): void {
    this.#low = (this.#low - value.low) | 0;
    this.#high = (this.#high - value.high) | 0;
  }

  text(): string {
    return fingerprintText({ low: this.#low, high: this.#high });
  }
}

/** Hashed before each value, so that 1, "1" and [1] differ. */
const marks = { null: 1, false: 2, true: 3, number: 4, text: 5, list: 6, bytes: 7 } as const;

const lowFactor = 0x9e3779b1;
const highFactor = 0x5f356495;

function mixValue(value: unknown): void {
  if (value === null) return mix(marks.null);
  if (typeof value === "string") return mixText(value);
  if (typeof value === "number") return mixNumber(value);
  if (typeof value === "boolean") return mix(value ? marks.true : marks.false);
  if (value instanceof Uint8Array) return mixBytes(value);
  if (!Array.isArray(value)) throw new TypeError(`a record cannot hold a value of type ${typeof value}`);
  mix(marks.list);
  mix(value.length);
  // By index, because an iterator allocates an object for each item.
  for (let i = 0; i < value.length; i += 1) mixValue(value[i]);
}

function mixText(text: string): void {
  mix(marks.text);
  mix(text.length);
  // The same as `mix`, with local variables. Most of what is hashed is text, so this is the hot loop.
  let [l, h] = [low, high];
  for (let i = 0; i < text.length; i += 1) {
    const word = text.charCodeAt(i);
    l = Math.imul(l ^ word, lowFactor);
    l ^= l >>> 15;
    h = Math.imul(h ^ word, highFactor);
    h ^= h >>> 13;
  }
  low = l;
  high = h;
}

function mixBytes(bytes: Uint8Array): void {
  mix(marks.bytes);
  mix(bytes.length);
  for (let i = 0; i < bytes.length; i += 1) mix(bytes[i]!);
}

function mixNumber(number: number): void {
  mix(marks.number);
  mix(number | 0);
  mix(Math.floor(number / 0x1_0000_0000) | 0);
}

function mix(word: number): void {
  low = Math.imul(low ^ word, lowFactor);
  low ^= low >>> 15;
  high = Math.imul(high ^ word, highFactor);
  high ^= high >>> 13;
}

function finish(lane: number): number {
  let mixed = Math.imul(lane ^ (lane >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
}

function hex(lane: number): string {
  return (lane >>> 0).toString(16).padStart(8, "0");
}
