/** A response of the API that one page needs. */

import { useEffect, useRef, useState } from "preact/hooks";
import { ApiError, ask, isTemporary, type Request } from "./api.ts";

/** A busy service changes all the time. */
const askEveryMs = 1_000;
/** The path changes with each click on a folder, and with each key that is typed into a search. */
const askOtherEveryMs = 200;
const retryAfterMs = 3_000;

interface Asked<Body> {
  /** The last response; null until there is one. */
  readonly response: Body | null;
  /** Why the last request failed; null if it did not. */
  readonly error: ApiError | null;
}

const nothing = { response: null, error: null };

/**
 * Asks again when `version` has changed, at most once a second, and keeps the old response until the new one is there.
 * Repeats a request that may succeed later. Asks nothing while `path` is null.
 */
export function useAsked<Body>(path: string | null, version: number, request?: Request): Asked<Body> {
  const [known, setKnown] = useState<(Asked<Body> & { readonly path: string }) | null>(null);
  const asked = useRef({ path, atMs: -askEveryMs });
  /** Requests are numbered, because their responses can overtake each other. */
  const numbers = useRef({ sent: 0, shown: 0 });
  const [retries, setRetries] = useState(0);
  const latestPath = useRef(path);
  latestPath.current = path;
  useEffect(() => {
    if (path === null) return;
    let isCurrent = true;
    let timer = setTimeout(
      () => {
        asked.current = { path, atMs: performance.now() };
        const number = (numbers.current.sent += 1);
        const takeIfNewest = (): boolean => {
          if (latestPath.current !== path || number < numbers.current.shown) return false;
          numbers.current.shown = number;
          return true;
        };
        ask<Body>(path, request).then(
          (response) => takeIfNewest() && setKnown({ path, response, error: null }),
          (error: unknown) => {
            if (isCurrent && isTemporary(error))
              timer = setTimeout(() => setRetries(retries + 1), retryAfterMs);
            if (!(error instanceof ApiError) || !takeIfNewest()) return;
            setKnown((before) => ({ path, response: before?.path === path ? before.response : null, error }));
          },
        );
      },
      asked.current.atMs + (asked.current.path === path ? askEveryMs : askOtherEveryMs) - performance.now(),
    );
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [path, version, retries]);
  return known?.path === path ? known : nothing;
}

/** For a page that leaves failures to the banner. */
export function useResponse<Body>(path: string | null, version: number): Body | null {
  return useAsked<Body>(path, version).response;
}

/** A list that is asked for at an interval, and after `refresh`. While the path changes, the old list stays. */
export function useList<Body>(path: string, everyMs = 5_000): Asked<Body> & { readonly refresh: () => void } {
  const [changes, setChanges] = useState(0);
  const { response, error } = useAsked<Body>(path, changes + Math.floor(Date.now() / everyMs));
  const last = useRef<Body | null>(null);
  if (response !== null || error !== null) last.current = response;
  return { response: last.current, error, refresh: () => setChanges((count) => count + 1) };
}
