/** The limits of the transport, with their defaults. */

export interface TransportLimits {
  /** The largest message, request or snapshot chunk, bytes. The same on all members. */
  readonly frameBytesMax: number;
  /**
   * The largest response, bytes. It has the results of a whole log entry: see `commandCount` in
   * `state/machine/command-facts.ts`.
   */
  readonly responseBytesMax: number;
  /**
   * The size of one message queue (there are two for each peer), in messages and bytes. When it is full, the oldest
   * messages are dropped.
   */
  readonly queueMessagesMax: number;
  readonly queueBytesMax: number;
  /** How much is written to a socket, or sent in one POST, at once. A larger message goes alone. */
  readonly writeBytesMax: number;
  /** Requests in flight to one peer. Further ones end as `notSent`. */
  readonly requestsInFlightMax: number;
  /** Open connections to the peer port. For a further one, an idle one is closed. */
  readonly connectionsMax: number;
  /**
   * Connected members that are not in this member's membership, such as one that was just removed or added.
   */
  readonly unknownMembersMax: number;
  /** The interval of the link heartbeats on a stream, milliseconds. */
  readonly linkHeartbeatMs: number;
  /** A stream is dead when nothing comes, or nothing can be written, for this number of link heartbeats. */
  readonly silenceHeartbeatsMax: number;
  /** The longest wait for the head of a response, milliseconds. */
  readonly responseTimeoutMs: number;
  /**
   * The longest wait of a probe for a host name, milliseconds. The repeated probe waits for the same lookup, so a resolver
   * that asks its second server after 5 s is in time.
   */
  readonly lookupTimeoutMs: number;
  /** The longest time to receive a body, milliseconds. */
  readonly bodyTimeoutMs: number;
  /** The first and the longest pause between two attempts to reach a peer, milliseconds. See `Backoff`. */
  readonly backoffFirstMs: number;
  readonly backoffMaxMs: number;
  /** The rate at which this member sends snapshots, all of them together. */
  readonly snapshotBytesPerSecond: number;
  /** A snapshot transfer fails after this number of attempts in a row without a new chunk. */
  readonly snapshotAttemptsMax: number;
}

export const defaultTransportLimits: TransportLimits = {
  frameBytesMax: 8 * 1024 * 1024,
  responseBytesMax: 40 * 1024 * 1024,
  queueMessagesMax: 4096,
  queueBytesMax: 16 * 1024 * 1024,
  writeBytesMax: 256 * 1024,
  requestsInFlightMax: 64,
  connectionsMax: 1024,
  unknownMembersMax: 16,
  linkHeartbeatMs: 1000,
  silenceHeartbeatsMax: 3,
  responseTimeoutMs: 2000,
  lookupTimeoutMs: 2500,
  bodyTimeoutMs: 10_000,
  backoffFirstMs: 50,
  backoffMaxMs: 1000,
  snapshotBytesPerSecond: 50_000_000,
  snapshotAttemptsMax: 10,
};
