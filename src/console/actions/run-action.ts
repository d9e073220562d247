/** Sends the requests of an action. It reports success only when this page has seen the changes. */

import { isUnfinished, pollingGaps } from "../../api/diagnosis/polling.ts";
import type { Json } from "../../api/types.ts";
import { inParallel } from "../../client/lib/in-parallel.ts";
import type { Action, ApiRequest, ApiResponse, Input } from "./action.ts";
import { awaitConsumers } from "./await-consumers.ts";
import { ApiError, ask, isTemporary } from "../api.ts";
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
  unknown: "The outcome is unknown. It is safe to repeat the action.",
} as const;

type Reply = ApiResponse & { readonly call: ApiRequest; readonly isGone?: true };

/** The page has not heard of the change yet. The dialog shows it as soon as it has. */
const outdated = "It has changed meanwhile. Look at it again before you repeat the action.";
/** Old data would show drained instances as up, and leave out new ones. */
const unchecked =
  "This page has old data, so it cannot check the result. Repeat the action when the data is current.";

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

  const failures = failuresInWords(errors, calls.length);
  // The instances would only repeat that nothing was achieved.
  if (errors.length > 0 && replies.length === 0) return { kind: "failed", text: inShort(failures) };
  const shortfalls = (): readonly string[] => [
    ...failures,
    ...(live.failure !== null && action.instances !== undefined
      ? [unchecked]
      : (action.shortfalls?.(replies) ?? [])),
  ];
  if (shortfalls().length > 0) return { kind: "failed", text: inShort(shortfalls()) };

  const late = new Set(
    replies.flatMap(({ propagated, waitingFor = [] }) => (propagated === false ? waitingFor : [])),
  );
  if (replies.some(({ propagated }) => propagated === false)) {
    const text = `It is draining, but not every client knows yet: ${[...late].join(", ")} could not notify all its subscribers. Repeat it to wait longer.`;
    return { kind: "failed", text };
  }

  // Counted from now, because the requests for a large version can take longer than the wait.
  const wait = { untilMs: performance.now() + pollsMs, signal, show };
  const pollings: Json<"polling">[] = [];
  const gaps: string[] = [];
  const gone = replies.flatMap(({ isGone, call }) => (isGone ? (call.ifGone?.text ?? []) : []));
  const lastFirst = replies
    .filter(({ isGone }) => !isGone)
    .toSorted((left, right) => (left.revision ?? 0) - (right.revision ?? 0))
    .toReversed();
  for (const [service, ofService] of Map.groupBy(lastFirst, ({ call }) => call.drains)) {
    if (service === undefined) continue;
    try {
      const drains = ofService.map(({ call, polling }) => ({ path: call.path, polling }));
      const polling = await awaitConsumers(service, drains, wait);
      if (polling === null) {
        gone.push(`The drained instances of ${service} are no longer registered.`);
        continue;
      }
      pollings.push(polling);
      gaps.push(...pollingGaps(polling, service));
    } catch (error) {
      if (!(error instanceof ApiError) && !signal.aborted) throw error;
      const why = error instanceof ApiError ? asSentence(error.message) : "";
      return {
        kind: "failed",
        text: `It is not known whether all consumers know. ${why} It is safe to repeat the action.`,
      };
    }
  }
  // An instance may have registered during the wait, or the watch may have failed.
  if (shortfalls().length > 0) return { kind: "failed", text: inShort(shortfalls()) };
  if (pollings.some(isUnfinished))
    return { kind: "failed", text: `Not all consumers know yet. ${inShort(gaps)} Repeat it to wait longer.` };
  const place = revision === 0 ? "" : ` (revision ${revision})`;
  const allKnow = pollings.length > 0 && pollings.every((one) => one.allKnow);
  const clients = allKnow ? "All consumers know." : inShort(gaps);
  return { kind: "done", text: [`Done${place}.`, inShort(gone), clients].filter(Boolean).join(" ") };
}

async function sendCall(call: ApiRequest): Promise<Reply | ApiError> {
  const { method, path, body, ifGone } = call;
  // The wait sends it, and only for the last drain of each service.
  if (method === "GET") return { call };
  try {
    return { ...(await ask<ApiResponse>(path, { method, body })), call };
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const { code, status } = error;
    if (code === "not_registered" && ifGone !== undefined)
      return ifGone.isDone
        ? { call, isGone: true }
        : new ApiError(status, { code, detail: ifGone.text, outcome: "not_applied" });
    if (code === "precondition_failed" || code === "superseded")
      return new ApiError(status, { code, detail: outdated, outcome: "not_applied" });
    // The dialog has said when a drain ends. Saying it in every request would fail until all members are upgraded.
    const mustSayEnd = call.drains !== undefined && code === "conflict" && body?.["until"] === undefined;
    return mustSayEnd ? sendCall({ ...call, body: { ...body, until: "undrain" } }) : error;
  }
}

function failuresInWords(errors: readonly ApiError[], requests: number): readonly string[] {
  const [first] = errors;
  if (first === undefined) return [];
  if (requests === 1) return [`${outcomes[first.outcome]} ${asSentence(first.message)}`.trimStart()];
  // Trouble of the cluster is the same for all requests, although its message has times that differ.
  const distinct = new Map(errors.map((one) => [isTemporary(one) ? one.code : one.message, one.message]));
  return [
    `${errors.length} of ${requests} requests failed.`,
    ...(errors.some(({ outcome }) => outcome === "unknown") ? [outcomes.unknown] : []),
    // Refusals repeat a sentence, such as the token's grants. Taken apart, it is shown once.
    ...distinct.values().flatMap((message) => asSentence(message).split(/(?<=\.) (?=[A-Z])/)),
  ];
}

/** Some messages of the API are clauses. One that begins with a name keeps its case. */
function asSentence(message: string): string {
  return message
    .replace(/^(?:the|this|no) /, (word) => word[0]!.toUpperCase() + word.slice(1))
    .replace(/[.?]?$/, (end) => end || ".");
}

/** Each sentence once, and only the first few. */
export function inShort(sentences: readonly string[]): string {
  const all = [...new Set(sentences)];
  const more = all.length > sentencesMax ? ` And ${all.length - sentencesMax} more.` : "";
  return all.slice(0, sentencesMax).join(" ") + more;
}
