/** All instances and services, with the state that they share with keys. The rules are in `apply/`. */

import { DueHeap } from "../../common/due-heap.ts";
import { SharedState } from "../../common/shared-state.ts";
import { Backlog } from "./backlog.ts";
import { Catalog } from "./catalog.ts";
import { HistoryBudget } from "./history-budget.ts";
import { InstancesByNode } from "./nodes.ts";
import { RetainedOverrides } from "./retained-overrides.ts";
import { never, type Registration } from "./registration.ts";

export class RegistryState extends SharedState {
  readonly catalog = new Catalog(this.usage);
  readonly histories = new HistoryBudget(this.changed, this.usage);
  readonly retainedOverrides: RetainedOverrides = new RetainedOverrides(this);
  /** The slots of instances whose override has an end, by that time. */
  readonly overrideEnds = new DueHeap(
    (left, right) => this.leases.incarnationOf(left) - this.leases.incarnationOf(right),
  );
  /** The slots of instances with checks, by the first deadline among these. */
  readonly checkEnds = new DueHeap(
    (left, right) => this.leases.incarnationOf(left) - this.leases.incarnationOf(right),
  );
  readonly byNode = new InstancesByNode();
  readonly backlog = new Backlog(this.changed);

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
