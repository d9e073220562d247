// What the benchmark needs from each protocol.

export type Ports = Readonly<
  Record<"http" | "consul" | "etcd" | "zookeeper" | "nacos" | "nacosGrpc" | "xds" | "dns", number>
>;

/**
 * In the order in which they run. The last two run only once: a `process` needs a link or an agent, which takes long, and a
 * `removal` takes away what the others need.
 */
export const kinds = ["read", "write", "process", "removal"] as const;

/** A link or an agent has no response. Each instance or key that it handles counts as this many bytes. */
export const entryBytes = 1_000;

export interface Case {
  readonly name: string;
  readonly kind: (typeof kinds)[number];
  /** It is not sent many times at once. */
  readonly isAlone?: true;
  /** Makes what the request needs. It is not measured. */
  readonly prepare?: () => Promise<unknown>;
  /** Resolves with the bytes of the response. Rejects if the request was refused, because that measures nothing. */
  readonly run: () => Promise<number>;
  /** Ends what `prepare` or `run` has started, also after a failure. It is not measured. */
  readonly finish?: () => Promise<unknown>;
}
