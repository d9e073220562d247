/**
 * Conditional writes. A request decides by this member's state, and writes only if that state still holds. This is the
 * only place where such a write is tried again.
 */

import { within } from "../../cluster/runtime/node-runtime.ts";
import { RollcallError, type ErrorCode } from "../../base/lib/errors.ts";
import type { Failure } from "../../state/common/failure.ts";
import type { Comparison, Operation } from "../../state/keyspace/model.ts";
import type { KeyspaceView } from "../../state/keyspace/view.ts";
import type { Command } from "../../state/machine/commands.ts";
import type { Caller, WriteLimits } from "../contract.ts";

/** A write has met another change. This member has applied that change by now, so a new attempt decides differently. */
export class Conflict extends RollcallError {}

/** The conflict of a change that shares its write with others. They all try again at once, and share the next write. */
export class SharedConflict extends Conflict {
  constructor() {
    super("conflict", "It was modified concurrently.");
  }
}

/** The failures of a command whose condition no longer holds. */
const conflicts: readonly ErrorCode[] = ["precondition_failed", "not_registered", "superseded"];

export function errorOfFailure({ code, subcode, detail, revision }: Failure): RollcallError {
  const Kind = conflicts.includes(code) ? Conflict : RollcallError;
  return new Kind(code, detail, {
    subcode: subcode ?? null,
    ...(revision !== null && { currentRevision: revision }),
  });
}

/** Holds if nobody has written the key since this member read it. */
export function isUnchanged(keyspace: KeyspaceView, name: string): Comparison & { readonly value: number } {
  return { name, target: "modRevision", is: "=", value: keyspace.key(name)?.modRevision ?? 0 };
}

export function withConditions(command: Command, conditions: WriteLimits["conditions"]): Command {
  if (!conditions?.length || command.kind !== "transaction") return command;
  return { ...command, compare: [...command.compare, ...conditions] };
}

/** Commits the operations, and resolves with their revision. Throws a Conflict if a comparison does not hold. */
export async function writeIf(
  caller: Caller,
  compare: readonly Comparison[],
  success: readonly Operation[],
  limits?: WriteLimits,
): Promise<number> {
  const { succeeded, revision } = await caller.write(
    { kind: "transaction", compare, success, failure: [] },
    limits,
  );
  if (succeeded) return revision;
  throw new Conflict("conflict", "The key was modified concurrently.");
}

/**
 * Only one of several simultaneous attempts wins. So the losers queue up by subject, and try again one at a time.
 * The first two attempts never wait. Most meet no other write, or have only lost the race to create what they all need.
 */
export class Retries {
  /** By subject: resolves when the last request in its queue has left. */
  readonly #queues = new Map<string, Promise<void>>();

  async run<Result>(
    caller: Pick<Caller, "signal">,
    subject: string,
    attempt: () => Promise<Result>,
    timeoutMs: number,
  ): Promise<Result> {
    const endsAtMs = performance.now() + timeoutMs;
    let losses = 0;
    let leave: (() => void) | null = null;
    try {
      do {
        try {
          return await attempt();
        } catch (error) {
          if (!(error instanceof Conflict)) throw error;
          if (!(error instanceof SharedConflict)) losses += 1;
        }
        if (losses > 1) leave ??= await this.#enter(subject, endsAtMs);
        caller.signal.throwIfAborted();
      } while (performance.now() < endsAtMs);
    } finally {
      leave?.();
    }
    throw new RollcallError("overloaded", "Too many clients change this at the same time. Try again.", {
      retryAfterMs: 1_000,
    });
  }

  /** Resolves with how to leave the queue, when the requests before have left it or the time is over. */
  async #enter(subject: string, endsAtMs: number): Promise<() => void> {
    const before = this.#queues.get(subject);
    const { promise: left, resolve: leave } = Promise.withResolvers<void>();
    const last: Promise<void> = Promise.all([before, left]).then(() => {
      if (this.#queues.get(subject) === last) this.#queues.delete(subject);
    });
    this.#queues.set(subject, last);
    // A timer may fire a millisecond early.
    const waitMs = Math.max(endsAtMs - performance.now(), 0) + 2;
    if (before !== undefined) await within(waitMs, before);
    return leave;
  }
}
