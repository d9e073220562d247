/**
 * Exponential backoff: how long to pause before another attempt. With jitter, processes that failed together do not
 * come back together.
 * https://aws.amazon.com/blogs/architecture/exponential-backoff-and-jitter/
 */

export interface BackoffBounds {
  /** The first pause, milliseconds. */
  readonly firstMs: number;
  /** The pause grows no further than this. */
  readonly maxMs: number;
}

/**
 * A pause that doubles with each failure, without jitter.
 * @param failures Failures so far, from 1.
 */
export function backoffMs(failures: number, { firstMs, maxMs }: BackoffBounds): number {
  // 2 ** 30 is far beyond any bound. More would only overflow.
  return Math.min(maxMs, firstMs * 2 ** Math.min(failures - 1, 30));
}

/**
 * A pause between zero and `backoffMs`.
 * @param random Returns 0 (inclusive) to 1 (exclusive).
 */
export function fullJitter(failures: number, bounds: BackoffBounds, random: () => number): number {
  return random() * backoffMs(failures, bounds);
}

/** A pause between half of `ms` and all of it. */
export function equalJitter(ms: number, random: () => number): number {
  return (ms * (1 + random())) / 2;
}
