// What the benchmark needs from each protocol.

export type Ports = Readonly<
  Record<"http" | "consul" | "etcd" | "zookeeper" | "nacos" | "xds" | "dns", number>
>;

export interface Case {
  readonly name: string;
  /** Writes come after all reads, because some remove much. */
  readonly isRead: boolean;
  /** Makes what the request needs. It is not measured. */
  readonly prepare?: () => Promise<unknown>;
  /** Resolves with the bytes of the response. Rejects if the request was refused, because that measures nothing. */
  readonly run: () => Promise<number>;
}
