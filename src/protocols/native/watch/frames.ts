/**
 * Encodes watch events in both formats. The same object is a line of NDJSON, or the data of a server-sent
 * event.
 */

import { LRUCache } from "lru-cache";
import type { Json } from "../../../api/types.ts";
import type { ServiceEvent } from "../../../state/registry/commands.ts";
import { bytesOf } from "../../../state/registry/data/service-change.ts";
import { instanceJson, splitJson } from "../schema/render.ts";
import type { Loads } from "./loads.ts";

export type WatchFormat = "sse" | "ndjson";

export const mediaTypes: Readonly<Record<WatchFormat, string>> = {
  sse: "text/event-stream",
  ndjson: "application/x-ndjson",
};

function frame(format: WatchFormat, event: Json<"watchEvent">): string {
  const data = JSON.stringify(event);
  return format === "ndjson" ? `${data}\n` : `id: ${event.revision}\nevent: ${event.type}\ndata: ${data}\n\n`;
}

/** One change, encoded when it is first needed, and then shared by all streams. */
export class EventFrames {
  readonly #event: ServiceEvent;
  readonly #encoded: Partial<Record<WatchFormat, string>> = {};

  constructor(event: ServiceEvent) {
    this.#event = event;
  }

  get revision(): number {
    return this.#event.revision;
  }

  in(format: WatchFormat): string {
    return (this.#encoded[format] ??= encode(format, this.#event));
  }
}

/**
 * Frames are kept for this many of the newest changes. Clients that lost their member resume together, and
 * have missed the same changes: for 200 watches that each resume after 2,000 changes, this takes 0.4 s of
 * processor time instead of 1.1 s.
 */
const framesKeptMax = 10_000;

/** Counts the bytes of their events. The frame of each format takes about as much again. */
export const framedBytesMax = 8 * 1024 * 1024;

/** The frames of recent changes. */
export class RecentFrames {
  readonly #byRevision = new LRUCache<number, EventFrames>({ max: framesKeptMax, maxSize: framedBytesMax });

  of(event: ServiceEvent): EventFrames {
    const known = this.#byRevision.peek(event.revision);
    if (known !== undefined) return known;
    const frames = new EventFrames(event);
    this.#byRevision.set(event.revision, frames, { size: bytesOf(event) });
    return frames;
  }
}

function encode(format: WatchFormat, event: ServiceEvent): string {
  const { revision } = event;
  switch (event.type) {
    case "put":
      return frame(format, { type: "put", revision, instance: instanceJson(event.instance) });
    case "delete": {
      const { namespace, service, id, reason } = event;
      return frame(format, { type: "delete", revision, namespace, service, id, reason });
    }
    case "service": {
      const { namespace, service, trafficSplit = [] } = event;
      return frame(format, {
        type: "service",
        revision,
        namespace,
        service,
        protected: event.protected,
        trafficSplit: splitJson(trafficSplit),
      });
    }
  }
}

/**
 * `staleMs`: how far behind the cluster this member may be. Without it, a watch at a member that lost the
 * cluster would look up to date.
 */
export function syncFrame(format: WatchFormat, revision: number, staleMs: number, loads?: Loads): Buffer {
  return Buffer.from(frame(format, { type: "sync", revision, staleMs, loads }));
}

/** `syncFrame` for many streams: each revision is encoded once. */
export function syncFrames(
  format: WatchFormat,
  staleMs: number,
  loads?: Loads,
): (revision: number) => Buffer {
  const frames = new Map<number, Buffer>();
  return (revision) => {
    if (!frames.has(revision)) frames.set(revision, syncFrame(format, revision, staleMs, loads));
    return frames.get(revision)!;
  };
}

/** The last event of a member that stops: the client should connect to another one after this time. */
export function goawayFrame(format: WatchFormat, revision: number, reconnectInMs: number): Buffer {
  const retry = format === "sse" ? `retry: ${reconnectInMs}\n` : "";
  return Buffer.from(`${retry}${frame(format, { type: "goaway", revision, reconnectInMs })}`);
}
