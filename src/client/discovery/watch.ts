/**
 * An endless watch. When a connection ends, falls silent, or comes from a member that is cut off, the watch
 * is resumed at another member after the last revision seen. So the reader sees each change once and in
 * order.
 */

import { fullJitter } from "../../base/lib/backoff.ts";
import { responseTimeout, sleep } from "../lib/clock.ts";
import { behindMsMax, sourceOf, type ClusterClient } from "../cluster/cluster-client.ts";
import { errorFromResponse, RegistryError } from "../errors.ts";
import { revisionOf, watchPath } from "../cluster/paths.ts";
import { responseBytesMax, readResponse, TransportError } from "../cluster/transport.ts";
import type { WatchEvent, WatchQuery } from "../types.ts";

/** The last line of a member that is closing. */
interface Goaway {
  readonly type: "goaway";
  readonly revision: number;
  /** So that its clients do not all come to the next member at once. */
  readonly reconnectInMs: number;
}

export interface WatchOptions {
  /** A connection that is silent for longer is dead. The registry sends something every 2 s. */
  readonly idleTimeoutMs: number;
  /** After this many failed connections in a row the last failure is thrown. Default: never. */
  readonly failuresMax?: number;
}

export interface Watched {
  readonly event: WatchEvent;
  /** The id of the cluster that counts the revisions. */
  readonly cluster: string;
  /**
   * Upper bound of how far behind the cluster the member is. Null where the event says nothing about that.
   */
  readonly staleMs: number | null;
}

const reconnectBounds = { firstMs: 100, maxMs: 5_000 };
/**
 * When every member is behind, changing to another one does not help. The watch stays at its member for this long.
 */
const stayBehindMs = 30_000;

/**
 * Throws `signal.reason` when aborted, and a RegistryError when asking again is of no use: the query was
 * refused, or the cluster has no watches.
 */
export async function* watch(
  cluster: ClusterClient,
  query: WatchQuery,
  options: WatchOptions,
): AsyncGenerator<Watched, void, undefined> {
  const { members, clock, random } = cluster;
  let afterRevision = query.afterRevision;
  let failures = 0;
  let timesBehind = 0;
  let staysUntil = Number.NEGATIVE_INFINITY;
  for (let server = members.pick(); ;) {
    query.signal?.throwIfAborted();
    let pauseMs = 0;
    try {
      for await (const watched of connection(cluster, server, { ...query, afterRevision }, options)) {
        const { event, staleMs } = watched;
        if (event.type === "goaway") {
          pauseMs = Math.min(event.reconnectInMs, reconnectBounds.maxMs);
          break;
        }
        if (failures > 0) members.succeeded(server);
        failures = 0;
        afterRevision = revisionOf(watched.cluster, event.revision);
        yield { ...watched, event };
        if (staleMs === null) continue;
        if (staleMs <= behindMsMax) timesBehind = 0;
        else if (clock.now() >= staysUntil) {
          timesBehind += 1;
          if (timesBehind < members.count) break;
          staysUntil = clock.now() + stayBehindMs;
        }
      }
    } catch (error) {
      if (!(error instanceof RegistryError) || !error.retryable) throw error;
      if (failures + 1 >= (options.failuresMax ?? Number.POSITIVE_INFINITY)) throw error;
    }
    // One failure is most often a member that was stopped, so another is asked at once.
    members.failed(server);
    // Before the pause, because the backoff of a stopping member can end during it.
    server = members.pick();
    failures += 1;
    if (failures > 1) pauseMs += fullJitter(failures - 1, reconnectBounds, random);
    if (pauseMs > 0) await sleep(clock, pauseMs, query.signal);
  }
}

interface ReceivedEvent extends Omit<Watched, "event"> {
  readonly event: WatchEvent | Goaway;
}

/** One connection to one member. Ends when the member ends it. Throws a RegistryError when it breaks. */
async function* connection(
  { transport, clock, attemptTimeoutMs }: ClusterClient,
  server: string,
  query: WatchQuery,
  { idleTimeoutMs }: WatchOptions,
): AsyncGenerator<ReceivedEvent, void, undefined> {
  const { signal } = query;
  const path = watchPath(query);
  const headers = { accept: "application/x-ndjson" };
  try {
    const exchange = { server, method: "GET", path, headers, timeoutMs: attemptTimeoutMs, signal } as const;
    const response = await transport.stream(exchange);
    let cancel = (): void => {};
    const heard = (): void => {
      cancel();
      cancel = responseTimeout(clock, idleTimeoutMs, () => {
        const reason = `silent for ${idleTimeoutMs} ms`;
        response.body.destroy(new TransportError("timeout", exchange, reason, true));
      });
    };
    try {
      heard();
      if (response.status !== 200)
        throw errorFromResponse(await readResponse(response, exchange), `GET ${path}`, server, false);
      const source = sourceOf(response);
      // A snapshot is as old as the member says when it opens the stream. Later ones are followed by a sync.
      let openedStaleMs: number | null = source.staleMs;
      for await (const line of linesOf(response.body, heard)) {
        const event = JSON.parse(line) as WatchEvent | Goaway;
        const staleMs =
          event.type === "sync" ? event.staleMs : event.type === "snapshot" ? openedStaleMs : null;
        openedStaleMs = null;
        yield { event, cluster: source.cluster, staleMs };
      }
    } finally {
      cancel();
      // Even when the reader stopped early, or the member would keep sending.
      response.body.destroy();
    }
  } catch (error) {
    throw signal?.aborted === true ? signal.reason : asRegistryError(error, server);
  }
}

/** The lines of a body that does not end by itself. */
export async function* linesOf(body: AsyncIterable<Buffer>, heard: () => void): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const chunk of body) {
    heard();
    const text = decoder.decode(chunk, { stream: true });
    rest += text;
    if (rest.length > responseBytesMax)
      throw new LineTooLong(`a line is longer than ${responseBytesMax} characters`);
    if (!text.includes("\n")) continue;
    const lines = rest.split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) if (line.trim() !== "") yield line;
  }
}

export class LineTooLong extends Error {}

function asRegistryError(error: unknown, server: string): RegistryError {
  if (error instanceof RegistryError) return error;
  const code = error instanceof TransportError ? error.kind : "unreachable";
  const message = Error.isError(error) ? error.message : String(error);
  return new RegistryError(code, message, { retryable: true, server, cause: error });
}
