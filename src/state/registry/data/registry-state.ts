/** All instances and services, with the state that they share with keys. The rules are in `apply/`. */

import { isUntyped } from "../../legacy/registry/untyped-before-7.ts";
import { DueHeap } from "../../common/due-heap.ts";
import { SharedState } from "../../common/shared-state.ts";
import { isInForce } from "../../common/versions.ts";
import { deadAddressOf } from "../silence.ts";
import { Backlog } from "./backlog.ts";
import { Catalog } from "./catalog.ts";
import { HistoryBudget } from "./history-budget.ts";
import { Holds, type Departure } from "./holds.ts";
import { InstanceIndex } from "./instance-index.ts";
import { isNode, nodeOf, nodesPlace } from "../model.ts";
import { registryLimits } from "../limits.ts";
import { RemovedServices } from "./removed-services.ts";
import { RetainedOverrides } from "./retained-overrides.ts";
import { never, type Registration } from "./registration.ts";

export class RegistryState extends SharedState {
  readonly catalog = new Catalog(this.usage);
  readonly histories = new HistoryBudget(this.changed, this.usage);
  readonly retainedOverrides: RetainedOverrides = new RetainedOverrides(this);
  readonly removedServices: RemovedServices = new RemovedServices(this);
  /** The slots of instances whose override has an end, by that time. */
  readonly overrideEnds = new DueHeap(
    (left, right) => this.leases.incarnationOf(left) - this.leases.incarnationOf(right),
  );
  /** The slots of instances with checks, by the first deadline among these. */
  readonly checkEnds = new DueHeap(
    (left, right) => this.leases.incarnationOf(left) - this.leases.incarnationOf(right),
  );
  readonly byNode = new InstanceIndex(nodeOf);
  readonly byDeadAddress = new InstanceIndex(deadAddressOf);
  /** The instances that are marked as held, in no order. */
  readonly held = new Set<Registration>();
  /** In no order. */
  readonly untyped = new Set<Registration>();
  readonly holds = new Holds();
  /** See `hearing.ts`. */
  readonly departures = new Map<string, Departure>();
  /** The addresses from which instances were registered, if their commands say. Like `departures`, for the leader only. */
  readonly senders = new WeakMap<Registration, string>();
  readonly backlog = new Backlog(this.changed);

  index(registration: Registration): void {
    this.byNode.add(registration);
    this.byDeadAddress.add(registration);
    if (registration.instance.held !== null) this.held.add(registration);
    if (isUntyped(registration.instance)) this.untyped.add(registration);
  }

  /** To be called before the instance of the registration changes. */
  unindex(registration: Registration): void {
    this.byNode.delete(registration);
    this.byDeadAddress.delete(registration);
    if (registration.instance.held !== null) this.held.delete(registration);
    if (this.untyped.size > 0) this.untyped.delete(registration);
  }

  /** The registration of a node itself. Most machines have none. */
  nodeRecord(node: string | null): Registration | null {
    if (node === null || !isInForce("nodeStatus", this.counters)) return null;
    return this.catalog.service(nodesPlace.namespace, nodesPlace.service)?.find(node) ?? null;
  }

  /** When a lease ends that begins now. For a node in maintenance, it is the time to look at the node again. */
  leaseEnd({ instance }: Registration): number {
    if (instance.hasLease) return this.now + instance.declared.ttlMs;
    const isReviewed = instance.drain !== null && isNode(instance) && isInForce("machinesEnd", this.counters);
    return isReviewed ? this.now + registryLimits.idleMaintenanceMs : never;
  }

  /** To be called whenever the deadlines or the registration in a slot have changed. */
  noteCheckDeadlines({ slot, checkDeadlines }: Registration): void {
    const first = Math.min(never, ...checkDeadlines);
    if (first === never) this.checkEnds.delete(slot);
    else this.checkEnds.set(slot, first);
  }

  /** To be called whenever the override or the registration in a slot has changed. */
  noteOverrideEnd(registration: Registration): void {
    const endsAt = registration.instance.override?.endsAt ?? null;
    if (endsAt === null) this.overrideEnds.delete(registration.slot);
    else this.overrideEnds.set(registration.slot, endsAt);
  }
}
