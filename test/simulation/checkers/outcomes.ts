/**
 * Answers to writes are true. A write that succeeded is in the log with that result. A write that was refused
 * as not applied never appears there. No write is applied twice, unless it has an idempotency key or is a
 * plain renewal.
 *
 * Each attempt has a name of its own, which the log entry carries (`by`). An idempotency key belongs to its sender, so
 * the attempts of a write with one have the same `by`, and differ in the member that took them and in its clock.
 */

import type { RollcallError } from "../../../src/base/lib/errors.ts";
import type { Index } from "../../../src/cluster/raft/types.ts";
import type { CommandResult, Envelope } from "../../../src/state/machine/commands.ts";
import type { Sender } from "../../../src/state/common/shared-state.ts";
import type { Violate } from "../violation.ts";

const checker = "outcomes";

interface Attempt {
  readonly mayRepeat: boolean;
  outcome: "open" | "answered" | "notApplied" | "unknown";
  /** Its log entries, with their results as JSON. */
  occurrences: { readonly index: Index; readonly result: string }[];
  /** A member took another attempt of the same write in the same millisecond, so an entry may be of either. */
  hasTwin: boolean;
}

function senderText({ by, member, at }: Sender): string {
  return `${by} ${member} ${at}`;
}

export class Outcomes {
  readonly #violate: Violate;
  readonly #attempts = new Map<string, Attempt>();
  /** The names of attempts with an idempotency key, by `senderText`. */
  readonly #taken = new Map<string, string>();
  /** By idempotency key: the result of the first write. Every repetition must get the same. */
  readonly #results = new Map<string, string>();

  constructor(violate: Violate) {
    this.#violate = violate;
  }

  begun(name: string, mayRepeat: boolean): void {
    this.#attempts.set(name, { mayRepeat, outcome: "open", occurrences: [], hasTwin: false });
  }

  /** A member takes an attempt with an idempotency key. */
  taken(name: string, sender: Sender): void {
    const earlier = this.#attempts.get(this.#taken.get(senderText(sender)) ?? "");
    this.#taken.set(senderText(sender), name);
    if (earlier === undefined) return;
    const attempt = this.#attempts.get(name)!;
    attempt.occurrences = earlier.occurrences;
    attempt.hasTwin = earlier.hasTwin = true;
  }

  committed(index: Index, envelope: Envelope, result: CommandResult): void {
    const { idempotencyKey } = envelope;
    const by = this.#taken.get(senderText(envelope)) ?? envelope.by;
    if (by === null) return;
    const attempt = this.#attempts.get(by);
    if (attempt === undefined)
      return this.#violate(checker, `${by} is in the log at index ${index}, but no client sent it`);
    const first = attempt.occurrences[0];
    const text = JSON.stringify(result);
    attempt.occurrences.push({ index, result: text });
    if (attempt.outcome === "notApplied" && !attempt.hasTwin)
      this.#violate(checker, `${by} was refused as not applied, but was committed at index ${index}`);
    if (first !== undefined && !attempt.mayRepeat)
      this.#violate(
        checker,
        `${by} must not be repeated, but was committed at index ${first.index} and again at ${index}`,
      );
    if (idempotencyKey !== null) this.#checkRepeat(by, idempotencyKey, text);
  }

  /** Returns the index of the entry with this result. */
  answered(name: string, result: CommandResult): Index {
    const attempt = this.#attempts.get(name)!;
    attempt.outcome = "answered";
    const text = JSON.stringify(result);
    const found = attempt.occurrences.find((each) => each.result === text);
    if (found !== undefined) return found.index;
    this.#violate(
      checker,
      `${name} was answered ${text}, but the result in the log is ${attempt.occurrences.map((each) => `${each.result} at ${each.index}`).join(", ") || "nothing"}`,
    );
    return 0;
  }

  refused(name: string, error: RollcallError): void {
    const attempt = this.#attempts.get(name)!;
    attempt.outcome = error.outcome === "unknown" ? "unknown" : "notApplied";
    const [first] = attempt.occurrences;
    if (attempt.outcome === "notApplied" && first !== undefined && !attempt.hasTwin)
      this.#violate(
        checker,
        `${name} was refused as not applied (${error.message}), but is committed at index ${first.index}`,
      );
  }

  /** The client got no answer. */
  lost(name: string): void {
    this.#attempts.get(name)!.outcome = "unknown";
  }

  #checkRepeat(name: string, key: string, text: string): void {
    const first = this.#results.get(key);
    if (first === undefined) this.#results.set(key, text);
    else if (first !== text)
      this.#violate(checker, `${name} repeats the key ${key}, but its result is ${text} instead of ${first}`);
  }
}
