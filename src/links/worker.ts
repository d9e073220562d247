/** What a link's process does while it is elected: it copies, tests its rights, and answers the questions of commands. */

import { questions, type Answers, type KeysDirection } from "../api/diagnosis/links.ts";
import { clock, sleep } from "../client/lib/clock.ts";
import type { LinkContext } from "./context.ts";
import { LinkError } from "./link-error.ts";
import { answerQuestions } from "./questions.ts";
import { readRecord, storeSettings, type LinkRecord, type StoredRecord } from "./record.ts";
import type { WorkerState } from "./report.ts";
import { isUntested, missingRights } from "./rights.ts";
import { patiently, untilFirstEnds } from "./tasks.ts";
import type { Wiring } from "./wiring.ts";

/** How often the link's record is read. Commands put their wishes there. */
const recordMs = 500;
const rightsMs = { missing: 3_000, complete: 300_000 };

export class Worker {
  readonly wiring: Wiring;
  readonly #context: LinkContext;
  /** As it was at the start of the process. */
  readonly #record: LinkRecord;
  /** As it was read last. Null before the first election. */
  #latest: StoredRecord | null = null;
  /** The direction of the flows that run. It follows that of `#latest` once they have stopped. */
  #keysDirection: KeysDirection = "in";
  /** Null until they are tested. */
  #missingRights: readonly string[] | null = null;
  #answers: Answers = {};

  constructor(context: LinkContext, wiring: Wiring, record: LinkRecord) {
    this.#context = context;
    this.wiring = wiring;
    this.#record = record;
  }

  get flows(): ReturnType<Wiring["flows"]> {
    return this.wiring.flows(this.#keysDirection);
  }

  get state(): WorkerState {
    return {
      keysDirection: this.#keysDirection,
      missingRights: this.#missingRights,
      acknowledged: new Set(this.#latest?.acknowledged),
    };
  }

  get answers(): Answers {
    return this.#answers;
  }

  /** Until the signal aborts. Rejects with a `LinkError` if the link was removed. */
  async run(signal: AbortSignal): Promise<void> {
    const { name, registry, logger } = this.#context;
    await this.#readRecord(signal);
    await patiently(logger, signal, () => storeSettings(registry, name, this.#record, signal));
    await untilFirstEnds(signal, [
      (over) => this.#copy(over),
      ...questions.map((question) => (over: AbortSignal) => this.#answer(question, over)),
    ]);
  }

  /** Runs the flows, and starts them anew whenever an operator reverses the persistent keys. */
  async #copy(signal: AbortSignal): Promise<void> {
    for (;;) {
      const record = this.#latest!;
      this.#keysDirection = record.keysDirection;
      await untilFirstEnds(signal, [
        (over) => this.#untilReversed(over),
        (over) => this.#testRights(record, over),
        ...this.flows.map((flow) => (over: AbortSignal) => flow.run(over)),
      ]);
    }
  }

  async #untilReversed(signal: AbortSignal): Promise<void> {
    do {
      await sleep(clock, recordMs, signal);
      await this.#readRecord(signal);
    } while (this.#latest!.keysDirection === this.#keysDirection);
    this.#context.logger.info({}, "persistent keys were reversed");
  }

  async #readRecord(signal: AbortSignal): Promise<void> {
    const { name, registry, logger } = this.#context;
    const stored = await patiently(logger, signal, () => readRecord(registry, name, signal));
    if (stored?.mark !== this.#record.mark) throw new LinkError(`The link ${name} was removed.`);
    this.#latest = { ...stored, settings: this.#record.settings };
  }

  #answer(question: (typeof questions)[number], signal: AbortSignal): Promise<void> {
    const keep = (answer: Answers): void => void (this.#answers = { ...this.#answers, ...answer });
    return answerQuestions(question, this.#context, () => this.#latest!, keep, signal);
  }

  /** A right may be granted, or taken away, while the link runs. */
  async #testRights(record: LinkRecord, signal: AbortSignal): Promise<void> {
    for (this.#missingRights = null; ;) {
      const missing = await missingRights(
        this.#context,
        this.wiring.sides.map(({ side }) => side),
        record,
        signal,
      );
      signal.throwIfAborted();
      for (const reason of missing)
        if (this.#missingRights?.includes(reason) !== true)
          this.#context.logger.warn({ reason }, "a right is missing");
      // No registry reports the entries that a new right makes visible.
      if (this.#missingRights?.some((reason) => !isUntested(reason) && !missing.includes(reason))) {
        await Promise.all(this.wiring.sides.map((side) => side.relist(signal)));
        for (const flow of this.flows) flow.replan();
      }
      this.#missingRights = missing;
      await sleep(clock, missing.length > 0 ? rightsMs.missing : rightsMs.complete, signal);
    }
  }
}
