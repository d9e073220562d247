/**
 * Finds out when every subscriber of this member has been sent a revision, so that a drained instance gets no more
 * requests from there.
 */

/** The progress of one subscriber. */
export interface TrackedStream {
  /**
   * Marks what the client has been sent up to now, for `hasFlushed`. Null while it still misses changes up to the
   * revision.
   */
  mark(revision: number): number | null;
  hasFlushed(mark: number): boolean;
}

type OpenStream = TrackedStream & { readonly isOver: boolean };

const checkEveryMs = 10;

/**
 * Calls `done` once: with true when the cursor has delivered `revision`, and all subscribers of that moment have been
 * sent it, or with false after `budgetMs`.
 */
export function whenSent(
  {
    cursor,
    subscriptions,
  }: {
    readonly cursor: { hasDelivered(revision: number): boolean };
    readonly subscriptions: { tracked(): Iterable<OpenStream> };
  },
  { revision, budgetMs }: { readonly revision: number; readonly budgetMs: number },
  done: (reached: boolean) => void,
): void {
  const deadlineMs = performance.now() + budgetMs;
  let marks: Map<OpenStream, number | null> | null = null;
  const check = (): void => {
    if (marks === null && cursor.hasDelivered(revision))
      marks = new Map([...subscriptions.tracked()].map((stream) => [stream, null]));
    if (marks !== null) dropFinished(marks, revision);
    if (marks?.size === 0) return done(true);
    if (performance.now() >= deadlineMs) return done(false);
    setTimeout(check, checkEveryMs).unref();
  };
  check();
}

/** A stream is marked once it has been given everything, so that it need not flush later changes too. */
function dropFinished(marks: Map<OpenStream, number | null>, revision: number): void {
  for (const [stream, known] of marks) {
    const mark = stream.isOver ? null : (known ?? stream.mark(revision));
    if (stream.isOver || (mark !== null && stream.hasFlushed(mark))) marks.delete(stream);
    else marks.set(stream, mark);
  }
}
