/**
 * The addresses of members. In the simulated network nobody connects to an address. What counts is what the
 * membership says.
 */

import type { NodeId } from "../../../src/cluster/raft/types.ts";

export interface Addresses {
  readonly peerUrl: string;
  readonly clientUrl: string;
}

/** The addresses in the founding membership. */
export function addressesAsFounded(id: NodeId): Addresses {
  return { peerUrl: `http://${id}:7501`, clientUrl: `http://${id}:7401` };
}

/** The addresses that an operator gives when a member is added. */
export function addressesAsAdded(id: NodeId): Addresses {
  return { peerUrl: `http://${id}`, clientUrl: `http://${id}` };
}

/** Addresses that no member had before. */
export function addressesAfter(moves: number, id: NodeId): Addresses {
  return { peerUrl: `http://${id}.${moves}:7501`, clientUrl: `http://${id}.${moves}:7401` };
}

export function areEqual(one: Addresses, other: Addresses): boolean {
  return one.peerUrl === other.peerUrl && one.clientUrl === other.clientUrl;
}
