/**
 * A client that watches for as long as the run lasts, at any member. It must hear of every change once, in
 * order.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { any, type ShownInstance, versionOf } from "./clients.ts";
import type { MemberProcess } from "../../../test/support/clusters/member-process.ts";

type WatchEvent =
  | { readonly type: "snapshot"; readonly revision: number; readonly services: Services }
  | { readonly type: "put"; readonly revision: number; readonly instance: ShownInstance }
  | { readonly type: "delete"; readonly revision: number; readonly id: string }
  | { readonly type: "sync" | "goaway"; readonly revision: number };
type Services = Readonly<Record<string, readonly ShownInstance[]>>;

const againMs = 50;

export class WatchClient {
  readonly #members: readonly MemberProcess[];
  readonly #fault: (what: string) => void;
  readonly #end = new AbortController();
  readonly #loop: Promise<void>;
  readonly #view = new Map<string, number>();
  #revision = 0;

  constructor(members: readonly MemberProcess[], fault: (what: string) => void) {
    this.#members = members;
    this.#fault = fault;
    this.#loop = this.#follow();
  }

  /** It has heard of every change up to this revision. */
  get revision(): number {
    return this.#revision;
  }

  /** The instances, by what it has heard. */
  get view(): ReadonlyMap<string, number> {
    return this.#view;
  }

  async stop(): Promise<void> {
    this.#end.abort();
    await this.#loop;
  }

  async #follow(): Promise<void> {
    while (!this.#end.signal.aborted) {
      const member = any(this.#members);
      if (member.isRunning)
        await this.#listen(member).catch(() => {
          // The member ended or cannot serve. Another one can.
        });
      await sleep(againMs);
    }
  }

  async #listen(member: MemberProcess): Promise<void> {
    const after = this.#revision === 0 ? "" : `&afterRevision=${this.#revision}`;
    const answer = await fetch(new URL(`/v1/watch?service=torture${after}`, member.clientUrl), {
      headers: { accept: "application/x-ndjson" },
      signal: this.#end.signal,
    });
    if (!answer.ok || answer.body === null) {
      await answer.arrayBuffer();
      return;
    }
    const decoder = new TextDecoder();
    let begun = "";
    for await (const chunk of answer.body as unknown as AsyncIterable<Uint8Array>) {
      const lines = (begun + decoder.decode(chunk, { stream: true })).split("\n");
      begun = lines.pop() ?? "";
      for (const line of lines) if (line !== "") this.#take(member, JSON.parse(line) as WatchEvent);
    }
  }

  #take(member: MemberProcess, event: WatchEvent): void {
    const isChange = event.type === "put" || event.type === "delete";
    const isInOrder = isChange ? event.revision > this.#revision : event.revision >= this.#revision;
    if (!isInOrder)
      this.#fault(
        `${member.id}: the watch got a ${event.type} of revision ${event.revision} after ${this.#revision}`,
      );
    this.#revision = event.revision;
    if (event.type === "put") this.#view.set(event.instance.id, versionOf(event.instance));
    if (event.type === "delete") this.#view.delete(event.id);
    if (event.type === "snapshot") {
      this.#view.clear();
      for (const instance of Object.values(event.services).flat())
        this.#view.set(instance.id, versionOf(instance));
    }
  }
}
