/** The timeouts of requests, and the limits of streams and connections that stay open, in all protocols together. */

/** How long a write and a waiting read may take. Milliseconds. */
export const timeouts = {
  writeMsDefault: 5_000,
  writeMsMax: 60_000,
  waitMsDefault: 5_000,
  waitMsMax: 600_000,
} as const;

export interface WatchLimits {
  /** Open watches and long polls together. */
  readonly streamsMax: number;
  /** The estimated memory of all names that they follow. A member allows a quarter of its heap. */
  readonly namesBytesMax: number;
  /** A stream with more unsent bytes than this is behind. */
  readonly bufferBytesMax: number;
  /** A client that reads nothing for this long is disconnected. */
  readonly stalledMsMax: number;
  /** How often an open watch gets the present revision. A client gives up a member that misses two of these. */
  readonly syncEveryMs: number;
  /** How long a watch waits if its client has seen a revision that this member has not reached. */
  readonly behindWaitMs: number;
  /** The clients of a stopping member reconnect within this time, at random moments. */
  readonly reconnectWithinMs: number;
  /** If more changes than this are missing at once, watches get a snapshot instead. */
  readonly missedChangesMax: number;
  /** The sum of the bytes that wait for clients that read nothing. Beyond it, some of these clients are disconnected. */
  readonly unreadBytesMax: number;
  /** How long clients that were sent away are refused, so that they try their next member. */
  readonly turnedAwayMs: number;
  /** How long the clients that come back are served then, before they are sent away again. */
  readonly servedAgainMs: number;
}

export const defaultWatchLimits: WatchLimits = {
  streamsMax: 20_000,
  namesBytesMax: 256 * 1024 * 1024,
  bufferBytesMax: 1024 * 1024,
  stalledMsMax: 120_000,
  syncEveryMs: 2_000,
  behindWaitMs: 5_000,
  reconnectWithinMs: 1_000,
  missedChangesMax: 10_000,
  unreadBytesMax: 256 * 1024 * 1024,
  turnedAwayMs: 2_000,
  servedAgainMs: 3_000,
};

export interface PresenceLimits {
  readonly sessionsMax: number;
  /** A client that sends nothing for this long is gone. It should send a line at least every 10 s. */
  readonly silenceMsMax: number;
  /** How often silence and due renewals are checked, at least. */
  readonly checkEveryMs: number;
  /** How often a client that renews by itself gets a line, because many proxies close a connection after 60 silent s. */
  readonly aliveEveryMs: number;
}

export const defaultPresenceLimits: PresenceLimits = {
  sessionsMax: 10_000,
  silenceMsMax: 15_000,
  checkEveryMs: 1_000,
  aliveEveryMs: 15_000,
};
