/** One evaluation: applies `rule.ts` to the deadlines that have passed, and collects what ends and what is marked. */

import type { Decisions, End } from "../../../state/machine/commands.ts";
import type { ExpiryView, Overdue, Provider } from "../../../state/machine/expiry-view.ts";
import type { TroubleSpan, Wait } from "../../../state/registry/data/holds.ts";
import { ownHold, type Hold, type Instance } from "../../../state/registry/model.ts";
import { Evidence, type Case } from "./evidence.ts";
import { longestMs } from "./hold-times.ts";
import { newMarks, type Kept } from "./marks.ts";
import type { RecentBreaks } from "./recent-breaks.ts";
import { judge } from "./rule.ts";

export interface Evaluation extends Decisions {
  /** Whether any deadline has not ended. */
  readonly keepsAny: boolean;
  /** In units of about 1 µs. */
  readonly work: number;
  /** How many evaluations it takes to judge all deadlines. */
  readonly parts: number;
}

/** What only the leader knows. */
interface Extras {
  /** They may be newer than those of the state. */
  readonly troubles?: readonly TroubleSpan[];
  readonly breaks?: Pick<RecentBreaks, "awaitedMs">;
  readonly wallMs?: number;
  /** Counts the evaluations. If very many deadlines have passed, each evaluation judges another part. */
  readonly number?: number;
}

/** `now`: cluster time. */
export function evaluate(view: ExpiryView, now: number, extras: Extras = {}): Evaluation {
  return new Evaluator(view, now, extras).run();
}

class Evaluator {
  readonly #view: ExpiryView;
  readonly #now: number;
  readonly #breaks: Extras["breaks"];
  readonly #wallMs: number | undefined;
  readonly #overdue: readonly Overdue[];
  readonly #parts: number;
  readonly #evidence: Evidence;
  /** The hold of each instance that ends first. */
  readonly #held = new Map<Instance, Kept>();
  readonly #awaitedMs = new Map<string, number>();
  #namespacesWithMarks: ReadonlySet<string> | null = null;

  constructor(view: ExpiryView, now: number, { troubles = view.troubles, breaks, wallMs, number }: Extras) {
    const { deadlines, parts } = view.overdue(now, number);
    this.#view = view;
    this.#now = now;
    this.#breaks = breaks;
    this.#wallMs = wallMs;
    this.#overdue = deadlines;
    this.#parts = parts;
    this.#evidence = new Evidence(view, now, view.mayHold ? troubles : [], deadlines);
  }

  run(): Evaluation {
    const ready = this.#overdue.filter((due) => !this.#isAwaited(due));
    const ends = ready.flatMap((due) => this.#endOf(due) ?? []);
    const { census, searchWork } = this.#evidence;
    return {
      ends,
      marks: [
        ...newMarks(this.#held.values(), this.#now, this.#wallMs),
        ...this.#view.needlessMarks(this.#now),
      ],
      keepsAny: ends.length < this.#overdue.length,
      // Judging a deadline takes about 15 µs.
      work: 15 * this.#overdue.length + census.work + this.#view.markCount + searchWork,
      parts: this.#parts,
    };
  }

  #isAwaited({ wait, providers: [provider] }: Overdue): boolean {
    if (wait?.kind !== "connection" || provider === undefined || !this.#view.mayHold) return false;
    const { namespace } = provider.instance;
    const awaitedMs = (): number =>
      this.#breaks?.awaitedMs(namespace, this.#view.instancesIn(namespace)) ?? 0;
    return this.#now < wait.heardAt + this.#awaitedMs.getOrInsertComputed(namespace, awaitedMs);
  }

  /** Null while the deadline is held. */
  #endOf(due: Overdue): End | null {
    const { kind, incarnation, dueAt, wait, providers, hasLocks } = due;
    const end = { kind, incarnation, dueAt, keepsInstances: false };
    if (wait === null) return end;
    if (wait.kind === "removal") return this.#isRemovalHeld(wait, providers[0]!) ? null : end;
    if (wait.kind === "lock" || providers.length === 0)
      return this.#now < this.#evidence.locks.endOf(wait) ? null : end;

    // A Consul session may end with a check.
    const mayHaveLocks = hasLocks || kind === "check";
    const cases = providers.map((provider) => {
      const service = this.#view.service(provider.instance, this.#now);
      return { provider, wait, silence: provider.silence!, service, mayHaveLocks };
    });
    const holds = cases.map((one) => this.#holdOf(one));
    const kept = holds.filter((hold) => hold !== null);
    const { provider, silence } = cases[0]!;
    if (wait.kind === "probe" && kept.length === 0 && ownHold(provider.instance) !== null) {
      const newcomer = this.#evidence.newcomers.replacing(provider, silence);
      if (newcomer !== undefined) return { ...end, replacedBy: newcomer.incarnation };
    }
    // Protection keeps no key that its protocol would remove.
    const isKept = kept.some(
      ({ cause, locksUntil }) => kind !== "keyLease" || (cause !== "protection" && this.#now < locksUntil),
    );
    return isKept ? null : { ...end, keepsInstances: kept.length > 0 };
  }

  /** A critical check may have recovered unheard. No consumer gets its instance, so waiting costs nothing. */
  #isRemovalHeld(wait: Wait, { instance }: Provider): boolean {
    if (!this.#view.mayHold || this.#now >= wait.dueAt + longestMs) return false;
    this.#namespacesWithMarks ??= this.#view.namespacesWithMarks();
    return (
      this.#namespacesWithMarks.has(instance.namespace) ||
      this.#now < this.#evidence.lost.delayOf(wait, false).until
    );
  }

  /** Null if the provider leaves now. */
  #holdOf(one: Case): Hold | null {
    const kept = judge(one, this.#evidence);
    if (kept === null) return null;
    const { provider, hold } = kept;
    if (hold.until < (this.#held.get(provider.instance)?.hold.until ?? Infinity))
      this.#held.set(provider.instance, kept);
    return hold;
  }
}
