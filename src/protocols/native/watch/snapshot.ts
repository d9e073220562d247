/**
 * The registry at one revision, as the first event of a watch. It can be as large as the registry, and there
 * may be one for each filter. So it keeps no text: it shares the instances with the registry, and encodes
 * them piece by piece, as the clients read them. Measured with 400 watches of 8.5 MB each, whose clients read
 * nothing: the member takes 0.4 GB instead of 3.5 GB.
 */

import { LRUCache } from "lru-cache";
import type { Instance } from "../../../state/registry/model.ts";
import type { RegistryView } from "../../../state/registry/view.ts";
import { instanceJson } from "../schema/render.ts";
import { servicesIn, selectionOf, type WatchFilter } from "./filter.ts";
import type { WatchFormat } from "./frames.ts";

/** Roughly; a piece has at least one instance. */
const pieceBytes = 64 * 1024;

export interface SnapshotPiece {
  readonly bytes: Buffer;
  /** Where the next piece begins; null after the last one. */
  readonly next: number | null;
}

export class Snapshot {
  readonly revision: number;
  /** The event in order: text, and instances that are not encoded yet. */
  readonly #parts: (string | Instance)[] = [];
  /** The same for all snapshots with the same text. */
  readonly #key: string;
  readonly #cache: PieceCache;

  constructor(format: WatchFormat, registry: RegistryView, filter: WatchFilter, cache: PieceCache) {
    const { revision } = registry;
    this.revision = revision;
    this.#key = `${format} ${selectionOf(filter).id} ${revision}`;
    this.#cache = cache;
    this.#parts.push(format === "sse" ? `id: ${revision}\nevent: snapshot\ndata: ` : "");
    this.#parts.push(`{"type":"snapshot","revision":${revision},"services":{`);
    const splits: [service: string, split: object][] = [];
    for (const [index, service] of servicesIn(registry, filter).entries()) {
      this.#parts.push(`${index === 0 ? "" : ","}${JSON.stringify(service)}:[`);
      for (const instance of registry.instances(filter.namespace, service)) this.#parts.push(instance);
      this.#parts.push("]");
      const { trafficSplit } = registry.settings(filter.namespace, service);
      if (trafficSplit.length > 0) splits.push([service, Object.fromEntries(trafficSplit)]);
    }
    const trafficSplits = JSON.stringify(Object.fromEntries(splits));
    this.#parts.push(splits.length === 0 ? "}}" : `},"trafficSplits":${trafficSplits}}`);
    this.#parts.push(format === "sse" ? "\n\n" : "\n");
  }

  /** `from`: 0, or `next` of the piece before. */
  piece(from: number): SnapshotPiece {
    const key = `${this.#key} ${from}`;
    const known = this.#cache.get(key);
    if (known !== undefined) return known;
    const piece = this.#encode(from);
    this.#cache.set(key, piece);
    return piece;
  }

  #encode(from: number): SnapshotPiece {
    let text = "";
    let position = from;
    for (; position < this.#parts.length && text.length < pieceBytes; position += 1) {
      const part = this.#parts[position];
      if (typeof part === "string") text += part;
      else if (part !== undefined)
        text += `${typeof this.#parts[position - 1] === "string" ? "" : ","}${JSON.stringify(instanceJson(part))}`;
    }
    return { bytes: Buffer.from(text), next: position < this.#parts.length ? position : null };
  }
}

/**
 * The newest pieces, of all snapshots together. Watches with the same filter that begin together, as after
 * the loss of a member, then cost the encoding of one.
 */
export class PieceCache extends LRUCache<string, SnapshotPiece> {
  constructor(bytesMax: number) {
    // The key has the whole filter, and can be much larger than the piece.
    super({ maxSize: bytesMax, sizeCalculation: ({ bytes }, key) => 512 + key.length + bytes.length });
  }
}
