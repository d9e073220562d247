/** Asks every member which clients it has seen. Each member knows only its own, and none of it is in the log. */

import type { BootState, NodeId } from "../../raft/types.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type {
  ClientsQuery,
  ClientsReport,
  ListenersQuery,
  PeerRequest,
  PeerResponse,
  SeenListener,
} from "../ports.ts";
import type { ReplicaOptions } from "../settings.ts";

export type LocalClients = (query: ClientsQuery) => ClientsReport;

/** Null for a member that did not respond. */
export type ClientsByMember = ReadonlyMap<NodeId, ClientsReport | null>;

export type LocalListeners = (query: ListenersQuery) => readonly SeenListener[];

/** Null for a member that did not respond, or has just restarted. */
export type ListenersByMember = ReadonlyMap<NodeId, readonly SeenListener[] | null>;

const budgetMs = 2_000;

/** Nacos' clients pause up to 5 s between attempts to connect, and may take as long again to listen. */
const returnWithinMs = 15_000;

interface Question<Report> {
  readonly request: PeerRequest;
  readonly own: Report | null;
  reportIn(response: PeerResponse): Report | null;
}

export class ClusterClients {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #returnedAtMs: number;
  /** Set when the member begins to serve. */
  local: LocalClients = () => ({ clients: [], security: null });
  localListeners: LocalListeners = () => [];

  constructor(options: ReplicaOptions, driver: RaftDriver, { hardState }: BootState) {
    this.#options = options;
    this.#driver = driver;
    // The first election is in term 2. A member that has seen none has had no clients.
    this.#returnedAtMs = hardState.term > 1 ? options.ports.clock.monotonicMs() + returnWithinMs : -Infinity;
  }

  /** Whether clients from before this member's restart may still be reconnecting. */
  get areReturning(): boolean {
    return this.#options.ports.clock.monotonicMs() < this.#returnedAtMs;
  }

  ownListeners(query: ListenersQuery): readonly SeenListener[] | null {
    return this.areReturning ? null : this.localListeners(query);
  }

  collect(query: ClientsQuery, done: (found: ClientsByMember) => void): void {
    this.#askAll(done, {
      request: { kind: "clients", query },
      own: this.local(query),
      reportIn: (response) => (response.kind === "clients" ? response : null),
    });
  }

  collectListeners(query: ListenersQuery, done: (found: ListenersByMember) => void): void {
    this.#askAll(done, {
      request: { kind: "listeners", query },
      own: this.ownListeners(query),
      reportIn: (response) => (response.kind === "listeners" ? response.listeners : null),
    });
  }

  #askAll<Report>(
    done: (found: ReadonlyMap<NodeId, Report | null>) => void,
    question: Question<Report>,
  ): void {
    const { self, ports } = this.#options;
    const others = this.#driver.core.membership.members.map(({ id }) => id).filter((id) => id !== self.id);
    const found = new Map<NodeId, Report | null>();
    const add = (id: NodeId, report: Report | null): void => {
      found.set(id, report);
      if (found.size > others.length) done(found);
    };
    add(self.id, question.own);
    for (const id of others)
      ports.peers.request(id, question.request, budgetMs, (outcome) =>
        add(id, outcome.kind === "response" ? question.reportIn(outcome.response) : null),
      );
  }
}
