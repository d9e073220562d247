/** One member: a disk, and at most one process, which runs the production code. */

import { sharedVersion } from "../../../src/state/common/versions.ts";
import { DiskError } from "../../../src/cluster/storage/disk/disk.ts";
import {
  openStorage,
  type MemberStores,
  type Storage,
  type StorageReport,
} from "../../../src/cluster/storage/open-storage.ts";
import { run } from "../../../src/cluster/storage/steps.ts";
import type { WalLimits } from "../../../src/cluster/storage/wal/write-ahead-log.ts";
import type { RaftCore } from "../../../src/cluster/raft/raft-core.ts";
import { noEntry, type Index, type Membership, type NodeId } from "../../../src/cluster/raft/types.ts";
import type { RaftEvent } from "../../../src/cluster/raft/io.ts";
import type { RegistryEvent } from "../../../src/state/machine/commands.ts";
import type { Machine } from "../../../src/state/machine/machine.ts";
import { silentObserver } from "../../../src/cluster/replica/observer.ts";
import { loadInTurns } from "../../../src/cluster/replica/snapshots/load-registry.ts";
import { Replica } from "../../../src/cluster/replica/replica.ts";
import type { ReplicaOptions, ReplicaSettings } from "../../../src/cluster/replica/settings.ts";
import { noNewcomers } from "../../support/clusters/replica-options.ts";
import { probedLag } from "../../support/time/probed-lag.ts";
import type { VirtualTime } from "../../support/time/virtual-time.ts";
import type { Random } from "../random.ts";
import { addressesAsAdded, type Addresses } from "./addresses.ts";
import { SimDisk, type DiskTiming } from "./disk.ts";
import { DiskQueue, type DiskQueueHooks } from "./disk-queue.ts";
import type { Endpoint, SimNetwork } from "./network.ts";
import { SimProcess } from "./process.ts";
import { SimRecordStores } from "./record-stores.ts";

export const clusterId = "simulated";

/** What a member reports to the rest of the simulation. */
export interface MemberHooks {
  readonly started: (member: SimMember, report: StorageReport) => void;
  /** Called after every step of its process. */
  readonly stepped: (member: SimMember) => void;
  readonly raftEvent: (member: SimMember, event: RaftEvent) => void;
  readonly registryEvents: (member: SimMember, events: readonly RegistryEvent[]) => void;
  readonly applied: (member: SimMember, index: Index) => void;
  readonly snapshotInstalled: (member: SimMember, index: Index) => void;
  /** The membership has the member's present addresses. */
  readonly announced: (member: SimMember) => void;
  /** A leader is unfit to lead and transfers its leadership. */
  readonly unfitToLead: (member: SimMember, reason: string) => void;
  /** The production code stopped, because an invariant is broken or a command cannot be applied. */
  readonly fatal: (member: SimMember, error: unknown) => void;
  /** The disk has failed, so this process must end. */
  readonly storageFailed: (member: SimMember, process: SimProcess) => void;
  readonly disk: (member: SimMember) => DiskQueueHooks;
  readonly durable: (member: SimMember, withNames: boolean) => void;
}

export interface MemberSettings {
  readonly settings: ReplicaSettings;
  readonly wal: WalLimits;
  readonly disk: DiskTiming;
  readonly tearsWrites: boolean;
  readonly clockRate: number;
  /**
   * Whether the state snapshot has a disk queue of its own. Then the log can be written while the snapshot is
   * slow.
   */
  readonly separateSnapshot: boolean;
  /** At this start the member is upgraded from the previous release to the newest. */
  readonly upgradedAtStart: number;
}

export class SimMember {
  readonly id: NodeId;
  /** A small, unique number for the trace. */
  readonly number: number;
  incarnation: string;
  /** The addresses of the present process, or of the next one. */
  #addresses: Addresses;
  #formerAddresses: Addresses;
  diskQueue: DiskQueue;
  /** The queue of the state snapshot. The same as `diskQueue` in most runs. */
  snapshotQueue: DiskQueue;
  disk: SimDisk;
  stores: SimRecordStores;
  /** The index of its state machine. After a snapshot the core learns of it one turn later. */
  appliedIndex: Index = 0;
  /** The process was asked to end. */
  isStopping = false;
  /**
   * The last index of the newest snapshot that it received. That snapshot is durable, whatever the log says.
   */
  installedIndex: Index = 0;
  /** When this process, as a leader, last tried to transfer its leadership because it was unfit. */
  unfitAtMs = -Infinity;
  #starts = 0;
  readonly #time: VirtualTime;
  readonly #network: SimNetwork;
  readonly #random: Random;
  readonly #settings: MemberSettings;
  readonly #hooks: MemberHooks;
  #process: SimProcess | null = null;
  #replica: Replica | null = null;

  constructor(options: {
    readonly id: NodeId;
    readonly number: number;
    readonly incarnation: string;
    readonly addresses: Addresses;
    readonly time: VirtualTime;
    readonly network: SimNetwork;
    readonly random: Random;
    readonly settings: MemberSettings;
    readonly hooks: MemberHooks;
  }) {
    this.id = options.id;
    this.number = options.number;
    this.incarnation = options.incarnation;
    this.#addresses = options.addresses;
    this.#formerAddresses = options.addresses;
    this.#time = options.time;
    this.#network = options.network;
    this.#random = options.random;
    this.#settings = options.settings;
    this.#hooks = options.hooks;
    this.diskQueue = this.#newDiskQueue();
    this.snapshotQueue = this.#newSnapshotQueue();
    this.disk = this.#newDisk();
    this.stores = this.#newStores();
  }

  /** Null while the member is down or reads its disk. */
  get replica(): Replica | null {
    return this.#replica;
  }

  get process(): SimProcess | null {
    return this.#process;
  }

  get core(): RaftCore | null {
    return this.#replica?.core ?? null;
  }

  get addresses(): Addresses {
    return this.#addresses;
  }

  set addresses(addresses: Addresses) {
    this.#formerAddresses = this.#addresses;
    this.#addresses = addresses;
  }

  get formerAddresses(): Addresses {
    return this.#formerAddresses;
  }

  get isUpgraded(): boolean {
    return this.#starts >= this.#settings.upgradedAtStart;
  }

  get isDown(): boolean {
    return this.#process === null;
  }

  /** Creates the data folder of a founding member, as bootstrap does. */
  found(membership: Membership, done: () => void): void {
    const process = this.#newProcess();
    this.#openStorage(process, (storage) => run(storage.join(clusterId, membership), end));
    const end = (error: unknown): void => {
      if (error !== null) throw new Error(`founding ${this.id} failed: ${JSON.stringify(error)}`);
      process.end();
      done();
    };
  }

  /** Starts a process, which reads the disk and then joins the cluster. */
  start(): void {
    if (this.#process !== null) return;
    this.#starts += 1;
    // A disk that fails while the folder is read would count as damaged, and the nemesis decides which disks
    // are damaged.
    this.diskQueue.failsNext = false;
    this.isStopping = false;
    this.unfitAtMs = -Infinity;
    const process = this.#newProcess();
    this.#process = process;
    this.#openStorage(process, (storage) => this.#joinAndRun(process, storage));
  }

  /** Ends the process at once, as kill -9 does. `withPower`: unsynced data is lost, too. */
  crash(withPower: boolean): void {
    this.#process?.end();
    this.#process = null;
    this.#replica = null;
    this.#network.detach(this.id);
    if (!withPower) return;
    this.diskQueue.losePower();
    this.snapshotQueue.losePower();
    this.disk.losePower();
    this.stores.losePower(this.#random);
  }

  /** Replaces the disk with an empty one. The next process is another incarnation. */
  wipe(incarnation: string): void {
    this.crash(true);
    this.incarnation = incarnation;
    // A new machine gets the newest release.
    this.#starts = this.#settings.upgradedAtStart;
    this.#addresses = addressesAsAdded(this.id);
    this.#formerAddresses = this.#addresses;
    this.installedIndex = 0;
    this.diskQueue = this.#newDiskQueue();
    this.snapshotQueue = this.#newSnapshotQueue();
    this.disk = this.#newDisk();
    this.stores = this.#newStores();
  }

  #openStorage(process: SimProcess, use: (storage: Storage) => void): void {
    const environment = {
      disk: this.disk.openFor(process),
      stores: this.stores.openFor(process),
      clock: process,
      scheduler: process,
      limits: this.#settings.wal,
      memberId: this.id,
      newIncarnation: this.incarnation,
    };
    run(openStorage(environment), (error, storage) => {
      if (storage !== null) return use(storage);
      this.#openFailed(process, error);
    });
  }

  /** If the disk fails or is full at the start, the process ends. Every other error is a bug. */
  #openFailed(process: SimProcess, error: unknown): void {
    if (!(error instanceof DiskError)) return this.#hooks.fatal(this, error);
    process.end();
    this.crash(false);
  }

  /** A member with an empty folder waits to be added. */
  #joinAndRun(process: SimProcess, storage: Storage): void {
    if (storage.stores !== null) return this.#run(process, storage, storage.stores);
    run(storage.join(clusterId, null), (error) => {
      if (storage.stores === null) this.#openFailed(process, error);
      else this.#run(process, storage, storage.stores);
    });
  }

  #run(process: SimProcess, storage: Storage, stores: MemberStores): void {
    loadInTurns({
      snapshot: stores.recovered.snapshot,
      stepsPerTurn: this.#settings.settings.loadStepsPerTurn,
      inTurn: (task) => process.soon(task),
      done: (registry) => this.#takePart(process, storage, stores, registry),
    });
  }

  #takePart(process: SimProcess, storage: Storage, stores: MemberStores, registry: Machine): void {
    const { settings } = this.#settings;
    this.appliedIndex = stores.recovered.boot.appliedIndex;
    const endpoint = {
      id: this.id,
      incarnation: this.incarnation,
      process,
      known: new Map(),
      membershipAt: noEntry,
    };
    const self = endpoint as typeof endpoint & { handler: Replica };
    const { lag, probe } = probedLag(process, settings.raft.tickMs);
    const options: ReplicaOptions = {
      self: { id: this.id, incarnation: this.incarnation, ...this.#addresses },
      clusterId,
      version: "0.0.0",
      ports: {
        log: stores.log,
        state: stores.state,
        peers: this.#network.portFor(self as Endpoint),
        newcomers: noNewcomers,
        clock: process,
        scheduler: process,
        lag,
        random: this.#random.fork().next,
      },
      settings: { ...settings, commandVersion: this.isUpgraded ? settings.commandVersion : sharedVersion },
      observer: {
        ...silentObserver,
        raft: (event) => this.#hooks.raftEvent(this, event),
        registryEvents: (events) => this.#hooks.registryEvents(this, events),
        applied: (index) => {
          this.appliedIndex = index;
          this.#hooks.applied(this, index);
        },
        snapshotInstalled: (_from, index) => {
          this.appliedIndex = index;
          this.installedIndex = index;
          this.#hooks.snapshotInstalled(this, index);
        },
        storageFailed: (_where, failure) => {
          if (failure.kind === "failed") this.#hooks.storageFailed(this, process);
        },
        unfitToLead: (reason) => {
          this.unfitAtMs = this.#time.nowMs;
          this.#hooks.unfitToLead(this, reason);
        },
        addressesChanged: () => this.#hooks.announced(this),
        fatal: (error) => this.#hooks.fatal(this, error),
      },
    };
    const { boot, snapshot } = stores.recovered;
    const replica = new Replica(options, { boot, base: snapshot.base, registry });
    self.handler = replica;
    this.#replica = replica;
    this.#network.attach(self);
    this.#hooks.started(this, storage.report);
    replica.start();
    process.every(settings.raft.tickMs, () => {
      probe();
      replica.tick();
    });
  }

  #newProcess(): SimProcess {
    return new SimProcess({
      time: this.#time,
      rate: this.#settings.clockRate,
      originMs: this.#random.below(1_000_000),
      afterTask: () => this.#hooks.stepped(this),
      onError: (error) => this.#hooks.fatal(this, error),
    });
  }

  #newDiskQueue(): DiskQueue {
    return new DiskQueue(this.#time, this.#random.fork(), this.#hooks.disk(this));
  }

  #newSnapshotQueue(): DiskQueue {
    return this.#settings.separateSnapshot ? this.#newDiskQueue() : this.diskQueue;
  }

  #newDisk(): SimDisk {
    const { disk, tearsWrites } = this.#settings;
    const simDisk = new SimDisk({
      diskQueue: this.diskQueue,
      random: this.#random.fork(),
      timing: disk,
      tearsWrites,
    });
    simDisk.onDurable = (withNames) => this.#hooks.durable(this, withNames);
    return simDisk;
  }

  #newStores(): SimRecordStores {
    return new SimRecordStores(this.snapshotQueue, this.#settings.disk);
  }
}

export function idsOf(members: readonly SimMember[]): readonly NodeId[] {
  return members.map(({ id }) => id);
}
