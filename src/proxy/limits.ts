/** The bounds of the proxy. The manual's page on the proxy states them. */

export const proxyLimits = {
  /** A body up to this size stays in memory, so that a second instance can get it. */
  keptBodyBytes: 64 * 1024,
  /** All headers of a request or a response. */
  headerBytes: 64 * 1024,
  /** Of callers, at each port. */
  connections: 20_000,
  /** In progress, at each port. */
  calls: 20_000,
  /** For the first bytes of a connection, and for the headers of a request. */
  headersMs: 60_000,
  /** Longer than callers keep an idle connection, because a request that crosses our close would fail. */
  callerIdleMs: 600_000,
  /** Shorter than servers keep one, for the same reason. gunicorn's 2 s is the shortest usual time. */
  instanceIdleMs: 1_000,
  connectMs: 10_000,
  /** The calls at an instance end when it has been down or unlisted for this long. Spring and Kubernetes stop within it. */
  goneMs: 30_000,
} as const;
