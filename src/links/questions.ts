/**
 * What `links status` and `links reverse` ask of the working process, which alone has the credentials for the old registry.
 * A question is a field of the link's record. Its answer is in the process' registration, with the revision at which the
 * process had read the record. So a command can tell an answer that is newer than its question.
 */

import type { Answers, Comparison, Question } from "../api/diagnosis/links.ts";
import { clock, sleep } from "../client/lib/clock.ts";
import { reasonOf } from "./link-error.ts";
import { whenListed } from "./list-once.ts";
import type { LinkRecord, StoredRecord } from "./record.ts";
import { cut } from "./remains.ts";
import { survey } from "./survey.ts";
import type { LinkContext } from "./context.ts";
import { Wiring } from "./wiring.ts";

/** Lists the persistent keys of both sides anew. */
async function compare(context: LinkContext, record: LinkRecord, signal: AbortSignal): Promise<Comparison> {
  const wiring = new Wiring(context, record);
  const flow = wiring.flows(record.keysDirection).find(({ name }) => name === `keys ${record.keysDirection}`);
  try {
    const sides = [wiring.old.keys, wiring.homeKeys].filter((side) => side !== null);
    const plan = await whenListed(sides, signal, async () => flow?.preview(signal));
    if (!plan) return { failure: "a side failed while it was read" };
    return { differences: plan.pending + plan.skipped.length };
  } catch (error) {
    signal.throwIfAborted();
    return { failure: cut(reasonOf(error)) };
  } finally {
    wiring.close();
  }
}

const answerers = { survey, comparison: compare } as const;

/** Until the signal aborts. `latest`: the record as it was read last. */
export async function answerQuestions(
  question: Question,
  context: LinkContext,
  latest: () => StoredRecord,
  answered: (answer: Answers) => void,
  signal: AbortSignal,
): Promise<void> {
  for (let last = ""; ; await sleep(clock, 100, signal)) {
    const record = latest();
    if (record.questions[question] === last) continue;
    last = record.questions[question];
    const startedAt = clock.now();
    const answer = await answerers[question](context, record, signal);
    answered({ [question]: { ...answer, revision: record.revision } });
    // A script may ask again and again. The old registry is then read half of the time at most.
    await sleep(clock, clock.now() - startedAt, signal);
  }
}
