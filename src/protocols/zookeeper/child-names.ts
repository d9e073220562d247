/**
 * Encodes the names of a node's children. Clients read a list again after each change, so a long list is copied from the
 * one before, and only its new children are read. That saves 5 ms for 50,000 children.
 */

import { LRUCache } from "lru-cache";
import { JuteWriter } from "../../base/lib/jute.ts";
import type { Key } from "../../state/keyspace/model.ts";

/** A shorter list takes at most 0.1 ms. */
export const longListFrom = 1_000;

/** A list keeps its deleted children in memory, so it must go soon. */
export const lastListLimits = { bytes: 16 * 1024 * 1024, keptMs: 10_000 } as const;

/** Each name has its length before it. */
const lengthBytes = 4;
const pointerBytes = 8;

type Child = Pick<Key, "name">;

interface EncodedNames {
  readonly children: readonly Child[];
  readonly bytes: Buffer;
}

/** Get it with `core.shared`. */
export class ChildNames {
  /** By the prefix. */
  readonly #lastLists = new LRUCache<string, EncodedNames>({
    maxSize: lastListLimits.bytes,
    sizeCalculation: ({ children, bytes }) => pointerBytes * children.length + bytes.buffer.byteLength,
    ttl: lastListLimits.keptMs,
    ttlAutopurge: true,
  });

  /** `children`: in order of their names, which all begin with `prefix`. */
  write(writer: JuteWriter, prefix: string, children: readonly Child[]): void {
    if (children.length < longListFrom)
      return void writer.list(children, ({ name }) => writer.byteString(name, prefix.length));
    const last = this.#lastLists.get(prefix) ?? { children: [], bytes: Buffer.alloc(0) };
    const bytes = encodeAfter(last, children, prefix.length);
    this.#lastLists.set(prefix, { children, bytes });
    writer.int(children.length).raw(bytes);
  }
}

/** Keys never change, so a child that is the same object has the same name. */
function encodeAfter(last: EncodedNames, children: readonly Child[], start: number): Buffer {
  const writer = new JuteWriter();
  // The next child of the last list, and where its bytes begin.
  let [next, offset] = [0, 0];
  const advance = (): void => {
    offset += lengthBytes + last.bytes.readInt32BE(offset);
    next += 1;
  };
  for (let at = 0; at < children.length;) {
    const child = children[at]!;
    const earlier = last.children[next];
    if (earlier === child) {
      const from = offset;
      for (; at < children.length && children[at] === last.children[next]; at += 1) advance();
      writer.raw(last.bytes.subarray(from, offset));
    } else if (earlier !== undefined && earlier.name <= child.name) advance();
    else {
      writer.byteString(child.name, start);
      at += 1;
    }
  }
  return writer.bytes();
}
