/** How `drain` waits for the consumers that poll, and what it and `run` print meanwhile. */

import { setTimeout as sleep } from "node:timers/promises";
import { pollingGaps, pollingProgress } from "../../api/diagnosis/polling.ts";
import { titleOf } from "../../api/diagnosis/service.ts";
import type { Json } from "../../api/types.ts";
import { awaitPolls } from "../../client/provider/await-polls.ts";
import { instancePath, type InstanceName } from "../../client/cluster/paths.ts";
import type { DrainObserver } from "../../client/provider/stopping.ts";
import type { Api } from "../requests/api.ts";
import { CommandFailure } from "../exit-codes.ts";
import { note } from "../output/output.ts";

/** Progress goes to logs too, so it gets a line only this often. Milliseconds. */
const noteEveryMs = 5_000;

export class PollWaiter {
  readonly #api: Api;
  readonly #untilMs: number;
  readonly #noteProgress = progressNotes();

  /** All its waits together take `waitMs` at most. */
  constructor(api: Api, waitMs: number) {
    this.#api = api;
    this.#untilMs = performance.now() + waitMs;
  }

  /** Resolves with the last state that a member has reported. `first`: from the response to the drain. */
  async wait(name: InstanceName, first: Json<"polling">): Promise<Json<"polling">> {
    let last = first;
    try {
      return await awaitPolls(first, {
        untilMs: this.#untilMs,
        now: () => performance.now(),
        sleep: (ms) => sleep(ms),
        ask: async () => (last = await this.#api.get<Json<"polling">>(`${instancePath(name)}/drain`)),
        progress: (polling) => this.#noteProgress(name, polling),
      });
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error;
      note(`The wait for consumers has ended early: ${error.message}`);
      return last;
    }
  }
}

/** For the drain of the client library. */
export function drainNotes(): DrainObserver {
  const noteProgress = progressNotes();
  return {
    waiting: (name, polling) => noteProgress(name, polling as Json<"polling">),
    waited: (name, polling) => {
      for (const gap of pollingGaps(polling as Json<"polling">, serviceTitle(name))) note(gap);
    },
  };
}

function progressNotes(): (name: InstanceName, polling: Json<"polling">) => void {
  let notedAtMs = -Infinity;
  return (name, polling) => {
    if (performance.now() - notedAtMs < noteEveryMs) return;
    notedAtMs = performance.now();
    note(pollingProgress(polling, serviceTitle(name)));
  };
}

export function serviceTitle({ namespace, service }: InstanceName): string {
  return titleOf({ namespace, name: service });
}
