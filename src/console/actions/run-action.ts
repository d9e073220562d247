/** Sends the requests of an action. It reports success only when this page has seen the changes. */

import { isUnfinished, pollingGaps, pollingProgress } from "../../api/diagnosis/polling.ts";
import type { Json } from "../../api/types.ts";
import { awaitPolls } from "../../client/provider/await-polls.ts";
import { inParallel } from "../../client/lib/in-parallel.ts";
import type { Action, ApiRequest, ApiResponse, Input } from "./actions.ts";
import { ApiError, ask } from "../api.ts";
import type { Live } from "../live.ts";

export interface Progress {
  readonly kind: "waiting" | "done" | "failed";
  readonly text: string;
}

/** How long a drain waits for consumers that poll, milliseconds. */
const pollsMs = 60_000;
/** Browsers allow six connections to a member, and `live.ts` needs two. */
const parallelMax = 4;
const sentencesMax = 5;
/** In requests. A screen reader speaks each step. */
const progressEvery = 50;

const outcomes = {
  none: "",
  not_applied: "Nothing was changed.",
  unknown: "The outcome is unknown: check before you repeat it.",
} as const;

type Reply = ApiResponse & { readonly call: ApiRequest };

/** `signal` ends the wait for consumers. `show` gets the progress of the requests and of that wait. */
export async function runAction(
  live: Live,
  action: Action,
  input: Input,
  signal: AbortSignal,
  show: (text: string) => void,
): Promise<Progress> {
  const fault = action.fault?.(input) ?? null;
  if (fault !== null) return { kind: "failed", text: `${outcomes.not_applied} ${fault}` };
  const calls = action.calls(input);
  let ended = 0;
  const sendAndCount = async (call: ApiRequest): Promise<Reply | ApiError> => {
    const result = await sendCall(call);
    ended += 1;
    if (ended % progressEvery === 0 && !signal.aborted) show(`Sent ${ended} of ${calls.length} requests …`);
    return result;
  };
  const results = await inParallel(calls, sendAndCount, parallelMax);
  const errors = results.filter((one) => one instanceof ApiError);
  const replies = results.filter((one): one is Reply => !(one instanceof ApiError));
  const revision = Math.max(0, ...replies.map((one) => one.revision ?? 0));
  await live.reached(revision);

  // Refusals repeat a sentence, such as the token's grants. Taken apart, it is shown once.
  const failures = errors.flatMap(({ outcome, message }) =>
    calls.length === 1 ? `${outcomes[outcome]} ${message}` : message.split(/(?<=\.) (?=[A-Z])/),
  );
  if (errors.length > 0 && calls.length > 1)
    failures.unshift(`${errors.length} of ${calls.length} requests failed.`);
  const shortfalls = (): readonly string[] => [...failures, ...(action.shortfalls?.(replies) ?? [])];
  if (shortfalls().length > 0) return { kind: "failed", text: inShort(shortfalls()) };

  const late = new Set(
    replies.flatMap(({ propagated, waitingFor = [] }) => (propagated === false ? waitingFor : [])),
  );
  if (replies.some(({ propagated }) => propagated === false)) {
    const text = `It is draining, but not every client knows yet: ${[...late].join(", ")} could not notify all its subscribers. Repeat it to wait longer.`;
    return { kind: "failed", text };
  }

  // Counted from now, because the requests for a large version can take longer than the wait.
  const untilMs = performance.now() + pollsMs;
  const pollings: (Json<"polling"> | undefined)[] = [];
  const gaps: string[] = [];
  // A consumer that has read the last drain of a service knows the earlier ones too.
  const inOrder = replies.toSorted((left, right) => (left.revision ?? 0) - (right.revision ?? 0));
  const lastDrains = new Map(inOrder.map((reply) => [reply.call.drains, reply]));
  for (const [
    service,
    {
      call: { path },
      polling: first,
    },
  ] of lastDrains) {
    if (service === undefined) continue;
    let polling = first;
    if (first !== undefined)
      await awaitPolls(first, {
        untilMs,
        now: () => performance.now(),
        sleep: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
        ask: async () => (signal.throwIfAborted(), (polling = await ask<Json<"polling">>(path))),
        progress: (latest) => signal.aborted || show(pollingProgress(latest, service)),
      }).catch((error: unknown) => {
        // The drain has taken effect, so the last known state is the result.
        if (!(error instanceof ApiError) && !signal.aborted) throw error;
      });
    pollings.push(polling);
    gaps.push(...pollingGaps(polling, service));
  }
  // An instance may have registered during the wait.
  if (shortfalls().length > 0) return { kind: "failed", text: inShort(shortfalls()) };
  if (pollings.some(isUnfinished))
    return { kind: "failed", text: `Not all consumers know yet. ${inShort(gaps)} Repeat it to wait longer.` };
  const place = revision === 0 ? "" : ` (revision ${revision})`;
  const allKnow = pollings.length > 0 && pollings.every((one) => one?.allKnow === true);
  const clients = allKnow ? "All consumers know." : inShort(gaps);
  return { kind: "done", text: `Done${place}. ${clients}`.trimEnd() };
}

async function sendCall(call: ApiRequest): Promise<Reply | ApiError> {
  const { method, path, body } = call;
  try {
    return { ...(await ask<ApiResponse>(path, { method, body })), call };
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    // The dialog has said when a drain ends. Saying it in every request would fail until all members are upgraded.
    const mustSayEnd =
      call.drains !== undefined && error.code === "conflict" && body?.["until"] === undefined;
    return mustSayEnd ? sendCall({ ...call, body: { ...body, until: "undrain" } }) : error;
  }
}

/** Each sentence once, and only the first few. */
function inShort(sentences: readonly string[]): string {
  const all = [...new Set(sentences)];
  const more = all.length > sentencesMax ? ` And ${all.length - sentencesMax} more.` : "";
  return all.slice(0, sentencesMax).join(" ") + more;
}
