// What the benchmark needs from each protocol.

export type Ports = Readonly<
  Record<"http" | "consul" | "etcd" | "zookeeper" | "nacos" | "nacosGrpc" | "xds" | "dns", number>
>;

/** In the order in which they run. A `removal` takes away what the others need, so it runs only once. */
export const kinds = ["read", "write", "removal"] as const;

export interface Case {
  readonly name: string;
  readonly kind: (typeof kinds)[number];
  /** It is not sent many times at once. */
  readonly isAlone?: true;
  /** Makes what the request needs. It is not measured. */
  readonly prepare?: () => Promise<unknown>;
  /** Resolves with the bytes of the response. Rejects if the request was refused, because that measures nothing. */
  readonly run: () => Promise<number>;
}
