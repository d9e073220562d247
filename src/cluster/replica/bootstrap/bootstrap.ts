/**
 * Makes a new member part of a cluster. It polls the listed members, and does what `bootstrap-rules.ts`
 * says, until it belongs to one. It responds to the same questions from other members, even later, while the cluster
 * runs.
 *
 * Every change is durable before other members learn of it. After a crash, a member continues from the state on its
 * disk.
 */

import type { Index, Membership } from "../../raft/types.ts";
import type {
  BootstrapClient,
  BootstrapHandler,
  BootstrapIdentity,
  BootstrapPeer,
  ForeignCall,
  PromiseResponse,
  PromiseQuestion,
  Seed,
  Standing,
} from "./bootstrap-port.ts";
import {
  nextStep,
  refusal,
  type OwnIdentity,
  type Question,
  type Poll,
  type MemberResponse,
  type Step,
} from "./bootstrap-rules.ts";
import type { Scheduler } from "../ports.ts";

/** This member's disk. Each change resolves when it is durable. */
export interface BootstrapStore {
  read(): {
    readonly incarnation: string;
    readonly clusterId: string | null;
    readonly promisedClusterId: string | null;
    readonly seed: Seed | null;
    readonly setAside?: string | null;
  };
  savePromise(clusterId: string): Promise<void>;
  /** Makes this member part of the cluster. `first`: the first log entry; null for an empty log. */
  join(clusterId: string, first: Membership | null): Promise<void>;
  /** The same for the founder. The cluster begins with its seed, if it has one. */
  create(clusterId: string, first: Membership): Promise<void>;
}

/** Why this member does not belong to a cluster yet. Reported when it changes. */
export interface BootstrapState {
  readonly kind: "waiting" | "wiped" | "notMember";
  /** For the operator, without a full stop. */
  readonly why: string;
  /** A client URL of the cluster, if one is known. */
  readonly serverUrl: string | null;
}

export interface BootstrapOptions {
  readonly memberId: string;
  readonly peerUrl: string;
  readonly clientUrl: string;
  /** The `--members` list, this member included; empty with `--join`. */
  readonly list: readonly BootstrapPeer[];
  /** The running cluster that this member asks to be added to (`--join`); null for none. */
  readonly join: JoinTarget | null;
  readonly store: BootstrapStore;
  readonly client: BootstrapClient;
  /** Those of the last seconds. */
  readonly calls: () => readonly ForeignCall[];
  /** How long a founder waits for such calls before it creates a cluster, milliseconds. */
  readonly listenMs: number;
  readonly scheduler: Scheduler;
  readonly drawClusterId: () => string;
  readonly onState: (state: BootstrapState) => void;
}

/** A running cluster, asked through its client API. Both reject with a sentence for the operator. */
export interface JoinTarget {
  members(): Promise<readonly BootstrapPeer[]>;
  add(self: { readonly id: string; readonly peerUrl: string; readonly clientUrl: string }): Promise<void>;
}

/** A running replica, which knows the membership. `membershipIndex` is 0 while it knows of none. */
export interface MembershipSource {
  readonly status: { readonly membership: Membership; readonly membershipIndex: Index };
}

/** Between two polls. After `quietPollsMax` polls without any news, `quietIntervalMs`. */
const pollIntervalMs = 100;
const quietIntervalMs = 1_000;
const quietPollsMax = 50;

export class Bootstrap implements BootstrapHandler {
  readonly #options: BootstrapOptions;
  #own: OwnIdentity;
  #replacedPromises = new Map<string, string | null>();
  /** Ends with the last change to the disk: changes are made one after the other. */
  #changes: Promise<unknown> = Promise.resolve();
  /** The calls from members that are not listed. They are kept, because a caller may be restarting. */
  #calls: readonly ForeignCall[] = [];
  #hasListened = false;
  #reported = "";
  #quietPolls = 0;
  #stopped = false;
  #wake: () => void = () => {};
  #replica: MembershipSource | null = null;
  #succession: { standing(): Standing } | null = null;

  constructor(options: BootstrapOptions) {
    this.#options = options;
    const { memberId, peerUrl, clientUrl } = options;
    this.#own = { memberId, peerUrl, clientUrl, ...options.store.read() };
  }

  /** From now on, responses to other members include the membership that this replica knows. */
  setReplica(replica: MembershipSource): void {
    this.#replica = replica;
  }

  /** From now on, responses to other members include this member's standing. */
  setSuccession(succession: { standing(): Standing }): void {
    this.#succession = succession;
  }

  identity(): BootstrapIdentity {
    const status = this.#replica?.status;
    const isKnown = status !== undefined && status.membershipIndex > 0;
    const membership = isKnown ? status.membership : null;
    const standing = this.#succession?.standing() ?? null;
    return { ...this.#own, standing, membership, membershipIndex: isKnown ? status.membershipIndex : 0 };
  }

  promise(question: PromiseQuestion): Promise<PromiseResponse> {
    return this.#change(async () => {
      const { clusterId, promisedClusterId, incarnation } = this.#own;
      // The same question again, because its response was lost.
      const isKept = (clusterId ?? promisedClusterId) === question.clusterId;
      const reason = isKept ? null : refusal(this.#own, this.#options.list, question);
      if (reason !== null) return { promised: false, reason };
      if (!isKept) await this.#savePromise(question.clusterId);
      return { promised: true, incarnation };
    });
  }

  /** Resolves when this member belongs to a cluster, or was stopped. Rejects when its disk fails. */
  async run(): Promise<void> {
    const { scheduler, listenMs } = this.#options;
    this.#hasListened = listenMs === 0;
    const cancel = this.#hasListened ? null : scheduler.after(listenMs, () => (this.#hasListened = true));
    while (!this.#stopped && this.#own.clusterId === null) {
      const hasNews = await this.#poll();
      if (!hasNews) await this.#pause();
    }
    cancel?.();
  }

  stop(): void {
    this.#stopped = true;
    this.#wake();
  }

  /** Returns whether the next poll should follow at once. */
  async #poll(): Promise<boolean> {
    const { list, client, join } = this.#options;
    let peers: readonly BootstrapPeer[];
    try {
      // A member is started with a list or with a cluster to join, never with both.
      peers = join === null ? list : await join.members();
    } catch (error) {
      this.#report({ kind: "waiting", why: (error as Error).message, serverUrl: null });
      return false;
    }
    peers = peers.filter((peer) => peer.id !== this.#own.memberId);
    const outcomes = await Promise.all(peers.map((peer) => client.identity(peer)));
    const seen: readonly MemberResponse[] = outcomes.flatMap((outcome, index) => {
      const peer = peers[index];
      return peer === undefined ? [] : [{ peer, outcome }];
    });
    const calls = this.#options.calls().filter(({ from }) => !peers.some(({ id }) => id === from));
    if (calls.length > 0) this.#calls = calls;
    const poll: Poll = {
      own: this.#own,
      list,
      seen,
      replacedPromises: this.#replacedPromises,
      calls: this.#calls,
      hasListened: this.#hasListened,
    };
    return this.#stopped ? false : this.#carryOut(nextStep(poll));
  }

  async #carryOut(step: Step): Promise<boolean> {
    const { store } = this.#options;
    switch (step.kind) {
      case "wait":
        this.#report({ kind: "waiting", why: step.why, serverUrl: null });
        return false;
      case "ask":
        if (step.drawsId) await this.#drawId(step.questions);
        return this.#ask(step.questions);
      case "create": {
        const clusterId = this.#own.promisedClusterId ?? "";
        await this.#enter(clusterId, () => store.create(clusterId, step.membership));
        return true;
      }
      case "join":
        await this.#enter(step.clusterId, () => store.join(step.clusterId, step.first));
        return true;
      case "wiped": {
        const { clusterId, clientUrl } = step.response;
        const why = `cluster ${clusterId} has a member ${this.#own.memberId} with another data folder: this folder is new`;
        this.#report({ kind: "wiped", why, serverUrl: clientUrl });
        return false;
      }
      case "called": {
        const { memberId } = this.#own;
        const why = `cluster ${step.call.clusterId} calls ${memberId} as its member, and this folder is new. To create a new cluster instead, stop the members of that one, and start ${memberId} again`;
        this.#report({ kind: "wiped", why, serverUrl: null });
        return false;
      }
      case "notMember": {
        const { clusterId, clientUrl } = step.response;
        const why = `${this.#own.memberId} is not a member of cluster ${clusterId}`;
        const refusal = await this.#askToBeAdded();
        this.#report({
          kind: "notMember",
          why: refusal === null ? why : `${why}; ${refusal}`,
          serverUrl: clientUrl,
        });
        return false;
      }
    }
  }

  /** Why the cluster refuses; null when it does not, or when there is none to ask. */
  async #askToBeAdded(): Promise<string | null> {
    const { memberId: id, peerUrl, clientUrl } = this.#own;
    try {
      await this.#options.join?.add({ id, peerUrl, clientUrl });
      return null;
    } catch (error) {
      return (error as Error).message;
    }
  }

  #drawId(questions: readonly Question[]): Promise<void> {
    return this.#change(async () => {
      await this.#savePromise(this.#options.drawClusterId());
      this.#replacedPromises = new Map(questions.map(({ peer, replaces }) => [peer.id, replaces]));
    });
  }

  async #ask(questions: readonly Question[]): Promise<boolean> {
    const { client, list } = this.#options;
    const { promisedClusterId, memberId, incarnation, seed } = this.#own;
    const outcomes = await Promise.all(
      questions.map(({ peer, replaces }) =>
        client.promise(peer, {
          clusterId: promisedClusterId ?? "",
          founder: { id: memberId, incarnation },
          replaces,
          members: list,
          ...(seed && { seed }),
        }),
      ),
    );
    const problems = outcomes.flatMap((outcome) => {
      if (outcome.kind !== "response") return [outcome.reason];
      return outcome.response.promised ? [] : [outcome.response.reason];
    });
    if (problems.length === 0) return true;
    this.#report({ kind: "waiting", why: problems.join("; "), serverUrl: null });
    return false;
  }

  /** Does nothing if this member has promised to join another cluster in the meantime. */
  #enter(clusterId: string, save: () => Promise<void>): Promise<void> {
    return this.#change(async () => {
      const { promisedClusterId } = this.#own;
      if (promisedClusterId !== null && promisedClusterId !== clusterId) return;
      await save();
      this.#own = { ...this.#own, clusterId, promisedClusterId: null, seed: null };
    });
  }

  async #savePromise(clusterId: string): Promise<void> {
    await this.#options.store.savePromise(clusterId);
    this.#own = { ...this.#own, promisedClusterId: clusterId };
  }

  #change<T>(change: () => Promise<T>): Promise<T> {
    const result = this.#changes.then(change);
    this.#changes = result.catch(() => {});
    return result;
  }

  #report(state: BootstrapState): void {
    const text = JSON.stringify(state);
    if (text === this.#reported) return;
    this.#reported = text;
    this.#quietPolls = 0;
    this.#options.onState(state);
  }

  #pause(): Promise<void> {
    this.#quietPolls += 1;
    const ms = this.#quietPolls > quietPollsMax ? quietIntervalMs : pollIntervalMs;
    return new Promise((resolve) => {
      if (this.#stopped) return resolve();
      const cancel = this.#options.scheduler.after(ms, resolve);
      this.#wake = () => {
        cancel();
        resolve();
      };
    });
  }
}
