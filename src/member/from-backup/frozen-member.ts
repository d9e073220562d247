/**
 * The state of a backup in the place of a `Replica`. It has no log, no peers and no clock, so nothing in it can change
 * or expire. It leads a cluster of one, because every read that it serves is as fresh as it can be.
 */

import type { ReadinessCheck } from "../../api/types.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import type { ClusterPicture, ReadOptions, RegistryMember } from "../../cluster/replica/registry-member.ts";
import type { BackupHeader } from "../../cluster/replica/snapshots/backup.ts";
import type { MachineView } from "../../state/machine/view.ts";

export const frozenMemberId = "backup";

export class FrozenMember implements RegistryMember {
  readonly id = frozenMemberId;
  /** Its own, so that no client or command takes it for a member of the cluster that made the backup. */
  readonly clusterId = crypto.randomUUID();
  readonly version: string;
  readonly clientUrl: string;
  readonly registry: MachineView;
  readonly #header: BackupHeader;

  constructor(header: BackupHeader, own: Pick<RegistryMember, "registry" | "version" | "clientUrl">) {
    this.#header = header;
    this.registry = own.registry;
    this.version = own.version;
    this.clientUrl = own.clientUrl;
  }

  readonly leader = () => this.id;
  readonly term = () => this.#header.term;
  readonly clusterNow = () => this.registry.clusterTime;
  readonly staleMs = () => 0;
  readonly writeWaitMs = () => 0;
  readonly delaysReads = () => false;
  readonly hasJustRestarted = () => false;
  readonly downReason = () => null;

  readonly submit = refuse;
  readonly renew = refuse;
  readonly renewLease = refuse;
  readonly transferLeadership = refuse;
  readonly changeMembership = refuse;
  readonly compact = refuse;
  readonly backup = refuse;

  // A backup has no news, and does not know the clients of its cluster.
  readonly onEvents = () => ignore;
  readonly setWatchProgress = ignore;
  readonly setServingReport = ignore;
  readonly setLocalClients = ignore;
  readonly setLocalListeners = ignore;
  readonly setLocalFindings = ignore;
  readonly findingsOf = () => Promise.resolve(new Map());
  readonly servingReports = () => new Map([[this.id, null]]);
  readonly hasServingPeer = () => false;
  readonly awaitWatches = () => Promise.resolve([]);
  readonly clients = () => Promise.resolve(new Map([[this.id, { clients: [], security: null }]]));
  readonly configurationListeners = () => Promise.resolve(new Map([[this.id, []]]));

  read({ minRevision }: ReadOptions): Promise<void> {
    const { revision } = this.registry;
    if (minRevision === null || minRevision <= revision) return Promise.resolve();
    return Promise.reject(
      new RollcallError("revision_not_reached", `This backup ends at revision ${revision}.`),
    );
  }

  readiness(): ReadinessCheck[] {
    const { clusterId, savedAtMs } = this.#header;
    const when = savedAtMs === undefined ? "" : ` from ${new Date(savedAtMs).toISOString()}`;
    const detail = `this is a read-only backup${when} of cluster ${clusterId}`;
    return [{ name: "source", ok: true, code: "serves_backup", detail }];
  }

  cluster(): Promise<ClusterPicture> {
    const { id, clusterId, clientUrl } = this;
    const { term, index } = this.#header;
    const members = [{ id, incarnation: clusterId, clientUrl, peerUrl: clientUrl }];
    return Promise.resolve({
      clusterId,
      member: id,
      members,
      raft: {
        id,
        role: "leader",
        term,
        vote: id,
        leader: id,
        commitIndex: index,
        appliedIndex: index,
        firstIndex: index + 1,
        lastIndex: index,
        durableIndex: index,
        membership: { voters: [id], outgoing: [], learners: [], members },
        membershipIndex: index,
        recovering: false,
        removed: false,
        storageFailed: false,
        transferringTo: null,
        peers: [],
      },
      revision: this.registry.revision,
      quorum: 1,
      failuresTolerated: 0,
      weaknesses: [],
      peers: [],
      health: new Map(),
    });
  }
}

function ignore(): void {}

export function refuse(): Promise<never> {
  const message = "This address serves a backup, which is read-only. Send this request to the cluster.";
  return Promise.reject(new RollcallError("conflict", message));
}
