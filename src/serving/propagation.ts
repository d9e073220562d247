/**
 * Finds out when every open watch of this member has been sent a revision, so that a drained instance gets no
 * more requests from there.
 */

/** A watch, or a stream of a gateway that tells its client of changes. */
export interface TrackedStream {
  /**
   * Marks what the client has been sent up to now, for `hasFlushed`. Null while it still misses changes up to the
   * revision.
   */
  mark(revision: number): number | null;
  /** Also true for a client that has gone. */
  hasFlushed(mark: number): boolean;
}

const checkEveryMs = 10;

export interface OpenWatches {
  /** The streams have been given every change up to this one. */
  readonly revision: number;
  streams(): Iterable<TrackedStream>;
}

/**
 * Calls `done` once: with true when all streams that are open now have been sent `revision`, or with false
 * after `budgetMs`.
 */
export function whenSent(
  watches: OpenWatches,
  { revision, budgetMs }: { readonly revision: number; readonly budgetMs: number },
  done: (reached: boolean) => void,
): void {
  const deadlineMs = performance.now() + budgetMs;
  let marks: Map<TrackedStream, number | null> | null = null;
  const check = (): void => {
    if (watches.revision >= revision) marks = unfinished((marks ??= unmarked(watches)), revision);
    if (marks?.size === 0) return done(true);
    if (performance.now() >= deadlineMs) return done(false);
    setTimeout(check, checkEveryMs).unref();
  };
  check();
}

function unmarked(watches: OpenWatches): Map<TrackedStream, number | null> {
  return new Map([...watches.streams()].map((stream) => [stream, null]));
}

/**
 * The streams that are not finished. A stream is marked once it has been given everything, so that it need
 * not flush later changes too.
 */
function unfinished(
  marks: ReadonlyMap<TrackedStream, number | null>,
  revision: number,
): Map<TrackedStream, number | null> {
  const left = new Map<TrackedStream, number | null>();
  for (const [stream, known] of marks) {
    const mark = known ?? stream.mark(revision);
    if (mark === null || !stream.hasFlushed(mark)) left.set(stream, mark);
  }
  return left;
}
