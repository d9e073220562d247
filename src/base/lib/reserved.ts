/**
 * Names that begin with `rollcall.` are reserved for our own records: namespaces such as `rollcall.links`, and the
 * metadata keys that gateways and links keep on an instance. This file decides what users see of them.
 */

/** For a namespace or a metadata key. */
export function isReserved(name: string): boolean {
  return name.startsWith("rollcall.");
}

/**
 * The metadata that marks an instance that cannot renew its lease, such as a database. The members renew it. The
 * state machine knows nothing of the mark, so members of different releases agree on the registry.
 */
export const permanentMark = ["rollcall.permanent", "true"] as const;

/** The metadata key of every instance that was registered through Consul's API for services and nodes. */
export const consulMark = "rollcall.consul";

/** The metadata key with what only Consul knows about such an instance, as JSON. */
export const consulServiceMark = "rollcall.consul.service";

/** The metadata key that names the protocol of an instance: see `state/registry/labels.ts`. */
export const protocolMark = "rollcall.protocol";

/** The instance that the leader of an election holds, in the Node client and in links. */
export function isElection({ id, service }: { readonly id: string; readonly service: string }): boolean {
  return id === "leader" && service.endsWith(":leader");
}

type Pairs = readonly (readonly [key: string, value: string])[];

export function markOf({ metadata }: { readonly metadata: Pairs }, mark: string): string | undefined {
  return metadata.find(([key]) => key === mark)?.[1];
}

/** The metadata that a program gave its instance. */
export function givenMetadata({ metadata }: { readonly metadata: Pairs }): Pairs {
  return metadata.filter(([key]) => !isReserved(key));
}

/** The metadata that the command line and the console show. It includes `permanentMark`, because users set that. */
export function shownMetadata(metadata: Readonly<Record<string, string>>): Pairs {
  return Object.entries(metadata).filter(([key]) => !isReserved(key) || key === permanentMark[0]);
}

/** The service whose instances stand for nodes. Their ids are the names of the nodes. */
export const nodesPlace = { namespace: "rollcall.consul", service: "nodes" } as const;

/** The check of a node that says whether its agent is alive. */
export const aliveCheckId = "serfHealth";

/** A metadata key of a node whose agent knows several members. */
export const failsOverMark = "rollcall.agent.failsOver";

/**
 * The framework and the base path of the key that announces an instance. In the metadata, because mass-expiry protection
 * can keep an instance longer than its key.
 */
export const environmentMark = "rollcall.environment";
