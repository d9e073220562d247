/**
 * Assertions that stay on in production.
 *
 * When an invariant is broken, this member can no longer be trusted, and the only safe choice is to stop it. Bad
 * input from the network does not break an invariant: it is ignored, and an event reports it.
 */

/** Thrown when Raft, its driver, the storage or the state machine breaks its contract. Never caught: the process ends. */
export class InvariantViolation extends Error {
  override readonly name = "InvariantViolation";
}

/** Throws `InvariantViolation` unless `condition` holds. `message` says what must hold, as a sentence. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new InvariantViolation(message);
}

/** The value, which the caller knows to exist. */
export function must<T>(value: T | null | undefined, message: string): T {
  if (value === null || value === undefined) throw new InvariantViolation(message);
  return value;
}
