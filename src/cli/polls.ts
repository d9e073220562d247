/** How `drain` and `run` wait for the consumers that poll. */

import { setTimeout as sleep } from "node:timers/promises";
import { pollingProgress } from "../api/diagnosis/polling.ts";
import { titleOf } from "../api/diagnosis/service.ts";
import type { Json } from "../api/types.ts";
import { awaitPolls } from "../client/provider/await-polls.ts";
import { instancePath, type InstanceName } from "../client/cluster/paths.ts";
import type { Api } from "./api.ts";
import { CommandFailure } from "./exit-codes.ts";
import { note } from "./output.ts";

/** Progress goes to logs too, so it gets a line only this often. Milliseconds. */
const noteEveryMs = 5_000;

export class PollWaiter {
  readonly #api: Api;
  readonly #untilMs: number;
  readonly #signal: AbortSignal | undefined;
  #notedAtMs = -Infinity;

  /** All its waits together take `waitMs` at most. */
  constructor(api: Api, waitMs: number, signal?: AbortSignal) {
    this.#api = api;
    this.#untilMs = performance.now() + waitMs;
    this.#signal = signal;
  }

  /** Resolves with the last state that a member has reported. `first`: from the response to the drain. */
  async wait(name: InstanceName, first: Json<"polling">): Promise<Json<"polling">> {
    let last = first;
    try {
      return await awaitPolls(first, {
        untilMs: this.#untilMs,
        now: () => performance.now(),
        sleep: (ms) => sleep(ms, null, { signal: this.#signal }),
        ask: async () => (last = await this.#api.get<Json<"polling">>(`${instancePath(name)}/drain`)),
        progress: (polling) => this.#note(pollingProgress(polling, serviceTitle(name))),
      });
    } catch (error) {
      if (error instanceof CommandFailure) note(`The wait for consumers has ended early: ${error.message}`);
      else if (this.#signal?.aborted !== true) throw error;
      return last;
    }
  }

  #note(text: string): void {
    if (performance.now() - this.#notedAtMs < noteEveryMs) return;
    this.#notedAtMs = performance.now();
    note(text);
  }
}

export function serviceTitle({ namespace, service }: InstanceName): string {
  return titleOf({ namespace, name: service });
}
