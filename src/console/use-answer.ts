/** A response of the API that one page needs. */

import { useEffect, useRef, useState } from "preact/hooks";
import { ApiError, ask } from "./api.ts";

/** A busy service changes all the time. */
const askEveryMs = 1_000;

interface Asked<Answer> {
  /** The last response; null until there is one. */
  readonly answer: Answer | null;
  /** Why the last request failed; null if it did not. */
  readonly error: ApiError | null;
}

const nothing = { answer: null, error: null };

/**
 * Asks again when `version` has changed, at most once a second, and keeps the old response until the new one is there.
 * Asks nothing while `path` is null.
 */
export function useAsked<Answer>(path: string | null, version: number): Asked<Answer> {
  const [known, setKnown] = useState<(Asked<Answer> & { readonly path: string }) | null>(null);
  const askedMs = useRef(-askEveryMs);
  const latestPath = useRef(path);
  latestPath.current = path;
  useEffect(() => {
    if (path === null) return;
    const timer = setTimeout(
      () => {
        askedMs.current = performance.now();
        ask<Answer>(path).then(
          (answer) => latestPath.current === path && setKnown({ path, answer, error: null }),
          (error: unknown) => {
            if (!(error instanceof ApiError) || latestPath.current !== path) return;
            setKnown((before) => ({ path, answer: before?.path === path ? before.answer : null, error }));
          },
        );
      },
      askedMs.current + askEveryMs - performance.now(),
    );
    return () => clearTimeout(timer);
  }, [path, version]);
  return known?.path === path ? known : nothing;
}

/** For a page that leaves failures to the banner. */
export function useAnswer<Answer>(path: string | null, version: number): Answer | null {
  return useAsked<Answer>(path, version).answer;
}

/** A list that is asked for at an interval, and after `refresh`. While the path changes, the old list stays. */
export function useList<Answer>(
  path: string,
  everyMs = 5_000,
): Asked<Answer> & { readonly refresh: () => void } {
  const [changes, setChanges] = useState(0);
  const { answer, error } = useAsked<Answer>(path, changes + Math.floor(Date.now() / everyMs));
  const last = useRef<Answer | null>(null);
  if (answer !== null || error !== null) last.current = answer;
  return { answer: last.current, error, refresh: () => setChanges((count) => count + 1) };
}
