/** What the program wants the registry to list for one instance. The reconciler sends what the cluster lacks of it. */

import type { DeclarationChange, InstanceStatus } from "../types.ts";

/** A change that the cluster has neither taken nor refused yet. */
export interface Proposal {
  change: DeclarationChange;
  /** It was refused together with others, so it is sent by itself to find the wrong one. */
  isAlone: boolean;
  /** The calls of `update` that still wait. They get the error, or nothing after a success. */
  readonly waiters: Set<(error?: Error) => void>;
}

/** Further changes are merged into the last proposal. */
const proposalsMax = 100;

export class Wanted {
  phase: "serving" | "draining" | "gone" = "serving";
  /** The last result of the health check. */
  health: InstanceStatus | undefined;
  /** The first declaration, with the changes that the cluster has taken. */
  #accepted: DeclarationChange;
  #proposals: Proposal[] = [];
  #isHostNamed = false;

  constructor(declaration: DeclarationChange) {
    this.#accepted = declaration;
  }

  get hasProposals(): boolean {
    return this.#proposals.length > 0;
  }

  /** The machine has this address now. A host that the program has named since stays. */
  moved(host: string): void {
    if (!this.#isHostNamed) this.#accepted = { ...this.#accepted, host };
  }

  propose(change: DeclarationChange): Proposal {
    const last = this.#proposals[proposalsMax - 1];
    // A copy: it may be sent long after the program has changed its object.
    const copy = JSON.parse(JSON.stringify(change)) as DeclarationChange;
    const proposal = last ?? { change: {}, isAlone: false, waiters: new Set() };
    proposal.change = merged([proposal.change, copy]);
    if (last === undefined) this.#proposals.push(proposal);
    return proposal;
  }

  /** The oldest proposals that may go in one request. Never the one that can still grow. */
  together(): readonly Proposal[] {
    const end = this.#proposals.findIndex(({ isAlone }) => isAlone);
    return this.#proposals.slice(0, end === -1 ? proposalsMax - 1 : end);
  }

  /** The proposals for the next change of a listed instance. */
  next(): readonly Proposal[] {
    return this.#proposals[0]?.isAlone === true ? this.#proposals.slice(0, 1) : this.together();
  }

  /** The whole declaration, as it is with these proposals. */
  declaration(proposals: readonly Proposal[] = []): DeclarationChange {
    const declared = withoutNulls(merged([this.#accepted, changeOf(proposals)]));
    const own = declared.status === "up" ? undefined : declared.status;
    return {
      ...declared,
      status: this.phase === "serving" ? (own ?? this.health ?? declared.status) : "draining",
    };
  }

  accept(proposals: readonly Proposal[]): void {
    const change = changeOf(proposals);
    this.#accepted = withoutNulls(merged([this.#accepted, change]));
    this.#isHostNamed ||= change.host !== undefined;
    this.#remove(proposals);
  }

  /** Forgets a proposal that the cluster has refused. Returns whether a call of `update` has got the error. */
  drop(proposal: Proposal, error: Error): boolean {
    const isTold = proposal.waiters.size > 0;
    this.#remove([proposal], error);
    return isTold;
  }

  /** Ends the calls of `update` that wait. Their changes stay wanted. */
  release(error?: Error): void {
    for (const { waiters } of this.#proposals) for (const waiter of waiters) waiter(error);
  }

  #remove(proposals: readonly Proposal[], error?: Error): void {
    this.#proposals = this.#proposals.filter((one) => !proposals.includes(one));
    for (const { waiters } of proposals) for (const waiter of waiters) waiter(error);
  }
}

export function changeOf(proposals: readonly Proposal[]): DeclarationChange {
  return merged(proposals.map(({ change }) => change));
}

/** As the registry merges patches: later fields win, and metadata is merged by key. */
function merged(changes: readonly DeclarationChange[]): DeclarationChange {
  return changes.reduce(
    (all, change) => ({
      ...all,
      ...change,
      ...(isPairs(change.metadata) && { metadata: { ...all.metadata, ...change.metadata } }),
    }),
    {},
  );
}

function isPairs(metadata: unknown): boolean {
  return typeof metadata === "object" && metadata !== null && !Array.isArray(metadata);
}

/** A program without types may patch with null, which restores the default. A registration leaves the field out. */
function withoutNulls(declaration: DeclarationChange): DeclarationChange {
  return JSON.parse(
    JSON.stringify(declaration, (_, value: unknown) => value ?? undefined),
  ) as DeclarationChange;
}
