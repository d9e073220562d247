/** Asks every member which clients it has seen. Each member knows only its own, and none of it is in the log. */

import type { NodeId } from "../../raft/types.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { ClientsQuery, ClientsReport } from "../ports.ts";
import type { ReplicaOptions } from "../settings.ts";

export type LocalClients = (query: ClientsQuery) => ClientsReport;

/** Null for a member that did not respond. */
export type ClientsByMember = ReadonlyMap<NodeId, ClientsReport | null>;

const budgetMs = 2_000;

export class ClusterClients {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  /** Set when the member begins to serve. */
  local: LocalClients = () => ({ clients: [], security: null });

  constructor(options: ReplicaOptions, driver: RaftDriver) {
    this.#options = options;
    this.#driver = driver;
  }

  /** `mayAsk`: false while members of an earlier release may be left, which would refuse the request as malformed. */
  collect(query: ClientsQuery, mayAsk: boolean, done: (found: ClientsByMember) => void): void {
    const { self, ports } = this.#options;
    const others = this.#driver.core.membership.members.map(({ id }) => id).filter((id) => id !== self.id);
    const found = new Map<NodeId, ClientsReport | null>();
    const add = (id: NodeId, report: ClientsReport | null): void => {
      found.set(id, report);
      if (found.size > others.length) done(found);
    };
    add(self.id, this.local(query));
    for (const id of others) {
      if (!mayAsk) add(id, null);
      else
        ports.peers.request(id, { kind: "clients", query }, budgetMs, (outcome) =>
          add(
            id,
            outcome.kind === "response" && outcome.response.kind === "clients" ? outcome.response : null,
          ),
        );
    }
  }
}
