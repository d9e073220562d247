/** A response of the API that a page needs. The cache in `session.ts` keeps its age and its failures. */

import { useQuery } from "@tanstack/preact-query";
import { useEffect, useRef } from "preact/hooks";
import { ask, type ApiError } from "./api.ts";
import { answerOf, type Answer } from "./session.ts";

/** A busy service changes all the time. */
const versionEveryMs = 1_000;
/** The path changes with each click on a folder, and with each key that is typed into a search. */
const pathEveryMs = 200;
const responseMsMax = 10_000;

interface Options {
  /** Asks again at this interval. */
  readonly everyMs?: number;
  /** Asks again when this has changed, at most once a second. */
  readonly version?: number;
  /** While the path changes, the response for the previous path stays. */
  readonly keepsPrevious?: true;
  /** Null: asks without the token of this tab. */
  readonly secret?: null;
}

export interface Asked<Body> {
  /** The last response. Null until there is one, and after a refusal. */
  readonly response: Body | null;
  /** Why the last request failed; null if it did not. */
  readonly error: ApiError | null;
  readonly refresh: () => void;
}

/** Repeats a request that may succeed later, and the page says meanwhile that its data is old. Null asks nothing. */
export function useAsked<Body>(path: string | null, options: Options = {}): Asked<Body> {
  const { everyMs, version, keepsPrevious, secret } = options;
  const asked = useRef({ version, atMs: -Infinity });
  const { data, failureReason, isFetching, isPlaceholderData, refetch } = useQuery<Answer<Body>, ApiError>({
    queryKey: [path],
    enabled: path !== null,
    refetchInterval: ({ state }) => state.data?.refusal?.code !== "forbidden" && (everyMs ?? false),
    placeholderData: (previous) => keepsPrevious && previous,
    queryFn: async ({ signal: left }) => {
      const waitMs = asked.current.atMs + pathEveryMs - performance.now();
      if (waitMs > 0) await new Promise((resolve) => setTimeout(resolve, waitMs));
      left.throwIfAborted();
      asked.current = { version, atMs: performance.now() };
      const signal = AbortSignal.any([left, AbortSignal.timeout(responseMsMax)]);
      return answerOf(ask<Body>(path!, { signal, secret }));
    },
  });
  useEffect(() => {
    if (path === null || isFetching || version === asked.current.version) return;
    const timer = setTimeout(() => void refetch(), asked.current.atMs + versionEveryMs - performance.now());
    return () => clearTimeout(timer);
  }, [path, version, isFetching]);
  return {
    response: isPlaceholderData && failureReason !== null ? null : (data?.body ?? null),
    error: failureReason ?? data?.refusal ?? null,
    refresh: () => void refetch(),
  };
}

/** A list that is asked for at an interval. While the path changes, the old list stays. */
export function useList<Body>(path: string, everyMs = 5_000): Asked<Body> {
  return useAsked<Body>(path, { everyMs, keepsPrevious: true });
}
