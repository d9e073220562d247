/**
 * The registry at one revision, as the first event of a watch. It can be as large as the registry, and there
 * may be one for each filter. So it keeps no text: it shares the instances with the registry, and encodes
 * them chunk by chunk, as the clients read them. Measured with 400 watches of 8.5 MB each, whose clients read
 * nothing: the member takes 0.4 GB instead of 3.5 GB.
 */

import type { Json } from "../../../api/types.ts";
import type { Instance } from "../../../state/registry/model.ts";
import type { RegistryView } from "../../../state/registry/view.ts";
import { unpooled, type ResponseCache } from "../../../serving/reads/response-cache.ts";
import { Rights } from "../../../serving/access/rights.ts";
import { instanceJson } from "../schema/render.ts";
import { servicesIn, selectionOf, type WatchFilter } from "./filter.ts";
import type { WatchFormat } from "./frames.ts";

/** Roughly; a chunk has at least one instance. */
const chunkBytes = 64 * 1024;

type SnapshotEvent = Extract<Json<"watchEvent">, { type: "snapshot" }>;

export interface SnapshotChunk {
  readonly body: Buffer;
  readonly revision: number;
  /** Where the next chunk begins; null after the last one. */
  readonly next: number | null;
}

export class Snapshot {
  readonly revision: number;
  /** The event in order: text, and instances that are not encoded yet. */
  readonly #parts: (string | Instance)[] = [];
  /** The same for all snapshots with the same filter and format. The filter has only what the token covers. */
  readonly #key: string;
  readonly #cache: ResponseCache;

  constructor(format: WatchFormat, registry: RegistryView, filter: WatchFilter, cache: ResponseCache) {
    const { revision } = registry;
    this.revision = revision;
    this.#key = `snapshot ${format} ${selectionOf(filter).id}`;
    this.#cache = cache;
    this.#parts.push(format === "sse" ? `id: ${revision}\nevent: snapshot\ndata: ` : "");
    const empty: SnapshotEvent = { type: "snapshot", revision, services: {} };
    this.#parts.push(JSON.stringify(empty).slice(0, -"}}".length));
    const splits: [service: string, split: Record<string, number>][] = [];
    for (const [index, service] of servicesIn(registry, filter).entries()) {
      this.#parts.push(`${index === 0 ? "" : ","}${JSON.stringify(service)}:[`);
      for (const instance of registry.instances(filter.namespace, service)) this.#parts.push(instance);
      this.#parts.push("]");
      const { trafficSplit } = registry.settings(filter.namespace, service);
      if (trafficSplit.length > 0) splits.push([service, Object.fromEntries(trafficSplit)]);
    }
    const rest: Partial<SnapshotEvent> = { trafficSplits: Object.fromEntries(splits) };
    this.#parts.push(splits.length === 0 ? "}}" : `},${JSON.stringify(rest).slice("{".length)}`);
    this.#parts.push(format === "sse" ? "\n\n" : "\n");
  }

  /**
   * `from`: 0, or `next` of the chunk before. Chunks are cached, so watches that begin together, as after the loss of a
   * member, cost the encoding of one.
   */
  chunk(from: number): SnapshotChunk {
    const key = `${this.#key} ${from}`;
    const known = this.#cache.get<SnapshotChunk>(Rights.all, key, this.revision);
    if (known !== null) return known;
    const chunk = this.#encode(from);
    this.#cache.set(Rights.all, key, chunk);
    return chunk;
  }

  #encode(from: number): SnapshotChunk {
    let text = "";
    let position = from;
    for (; position < this.#parts.length && text.length < chunkBytes; position += 1) {
      const part = this.#parts[position];
      if (typeof part === "string") text += part;
      else if (part !== undefined)
        text += `${typeof this.#parts[position - 1] === "string" ? "" : ","}${JSON.stringify(instanceJson(part))}`;
    }
    return {
      body: unpooled(text),
      revision: this.revision,
      next: position < this.#parts.length ? position : null,
    };
  }
}
