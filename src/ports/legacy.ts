/** LEGACY: what gateways used before `Caller`. This file goes when the last of them has moved. */

import type { EventEmitter } from "node:events";
import type { IncomingMessage } from "node:http";
import type { Writable } from "node:stream";
import type { RegistryMember } from "../replica/registry-member.ts";
import { Access } from "../serving/access.ts";
import type { MemberCore } from "../serving/core.ts";
import { AdmittedCaller } from "../serving/caller.ts";
import type { Changing as Changed } from "../serving/changes.ts";
import type { Core, Subscription } from "../serving/contract.ts";
import type { BodyMemory } from "../serving/overload/body-memory.ts";
import { policies, type Policy } from "../serving/policy.ts";
import type { TrackedStream } from "../serving/propagation.ts";
import { AnswerCache } from "./answer-cache.ts";

export type Changing = Changed | "nothing";

/** @deprecated Use `Caller.subscribe`, `Caller.waitFor` and `Feeds`. */
export class LegacyHub {
  readonly #core: Core;
  readonly #open = new WeakMap<Writable, Subscription>();
  readonly #waits = new Set<() => void>();
  isStopped = false;

  constructor(core: Core) {
    this.#core = core;
    core.onStop(() => {
      this.isStopped = true;
      for (const finish of this.#waits) finish();
    });
  }

  get behindWaitMs(): number {
    return this.#core.limits.watch.behindWaitMs;
  }

  takePlace(output: Writable): void {
    const core = this.#core;
    const caller = new AdmittedCaller(
      (core as MemberCore).legacy,
      { ...core.own.arrival, output },
      core.own.identity,
      policies.probe,
    );
    this.#open.set(output, caller.subscribe({ staysWithoutLeader: true }));
  }

  track(stream: TrackedStream, output: Writable): void {
    this.#open.get(output)?.waitInDrains(stream);
  }

  nextChange(awaited: readonly Changing[], timeoutMs: number, caller: EventEmitter): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        stop();
        this.#waits.delete(finish);
        clearTimeout(timer);
        caller.off("close", finish);
        resolve();
      };
      const stop = this.#core.onChange(
        awaited.filter((one) => one !== "nothing"),
        finish,
      );
      this.#waits.add(finish);
      const timer = setTimeout(finish, timeoutMs);
      caller.once("close", finish);
    });
  }
}

/** @deprecated Use `Caller`. */
export interface RunningMember {
  readonly member: RegistryMember;
  readonly hub: LegacyHub;
  readonly answers: AnswerCache;
  readonly bodyMs: number;
  readonly bodyMemory: { readonly high: BodyMemory; readonly others: BodyMemory };
  readonly random: () => number;
}

export interface LegacyState {
  /** @deprecated Use `core.metrics`. */
  readonly metrics: Core["metrics"];
  /** @deprecated Use `core.admit`. */
  readonly access: Access;
  /** @deprecated Use `core.admit`. */
  readonly rateLimits: {
    count(
      counted: { request: Pick<IncomingMessage, "socket">; response: unknown },
      policy: Policy,
      by: string | null,
    ): void;
  };
  /** @deprecated Use `core.member`, `core.own`. */
  readonly running: RunningMember | null;
}

export function withLegacy<State extends { readonly core: Core; readonly bodyMs: number }>(
  state: State,
): State & LegacyState {
  const { core, bodyMs } = state;
  const hub = new LegacyHub(core);
  const bodyMemory = { high: core.overload.bodyMemory("high"), others: core.overload.bodyMemory("read") };
  let running: RunningMember | null = null;
  return {
    ...state,
    metrics: core.metrics,
    access: new Access(core),
    rateLimits: {
      count: ({ request }, policy, by) =>
        core.overload.rateLimits.count({ address: request.socket.remoteAddress ?? "" }, policy, by),
    },
    get running() {
      const member = core.member as RegistryMember | null;
      if (member === null) return null;
      return (running ??= {
        member,
        hub,
        answers: new AnswerCache(),
        bodyMs,
        bodyMemory,
        random: core.random,
      });
    },
  };
}
