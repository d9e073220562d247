/**
 * The members with a revision, for blocking queries. Their health is not in the log, but clients ignore a response that
 * has the index of the last one. So a member that sees a change writes a record, and uses the revision of that.
 */

import { RollcallError } from "../../../base/lib/errors.ts";
import type { Caller, Core } from "../../../serving/contract.ts";
import { readRecord, replaceRecord } from "../../common/records.ts";
import { serversOf, type Server } from "./servers.ts";

export interface ServerList {
  readonly servers: readonly Server[];
  /** Equal for equal lists. */
  readonly text: string;
  /** Of the record; 0 if there is none. */
  readonly revision: number;
  /** False if the health of a member is unknown, such as during an election. */
  readonly isKnown: boolean;
  /** False if the revision is that of another list. */
  readonly isRecorded: boolean;
}

const recordName = "consul/servers";

/** However many clients wait, the leader is asked this often. Milliseconds. */
export const serversEveryMs = 500;

const writeTimeoutMs = 1_000;

export class ServerLists {
  latest: ServerList = { servers: [], text: "", revision: 0, isKnown: false, isRecorded: false };
  readonly #own: Caller;
  #askedAtMs = -Infinity;
  #asking: Promise<void> | null = null;
  /** Stands in for the record until the first change, so that a healthy cluster writes nothing. */
  #firstHealthy: string | null = null;

  constructor(core: Core) {
    this.#own = core.own;
  }

  /** For a new request. Resolves when `latest` is fresh. */
  async refresh(): Promise<void> {
    const { revision, isRecorded } = this.latest;
    const isCurrent =
      isRecorded && this.#own.member.leader() !== null && revision === this.#record().revision;
    if (!isCurrent) this.#askedAtMs = -Infinity;
    this.refreshIfDue();
    await this.#asking;
  }

  /** For a request that waits. Returns at once. */
  refreshIfDue(): void {
    if (this.#asking !== null || performance.now() - this.#askedAtMs < serversEveryMs) return;
    this.#askedAtMs = performance.now();
    this.#asking = this.#ask()
      .catch((error: unknown) => this.#own.core.reportBug("listing Consul's servers failed", error))
      .finally(() => (this.#asking = null));
  }

  async #ask(): Promise<void> {
    const servers = await serversOf(this.#own.member);
    const text = JSON.stringify(servers.map(({ id, node, address, health }) => [id, node, address, health]));
    if (servers.every(({ health }) => health === "up")) this.#firstHealthy ??= text;
    // Members differ in what they do not know, and would overwrite each other's records.
    const isKnown = servers.every(({ health }) => health !== "unknown");
    if (isKnown && text !== this.#record().text) await this.#write(text);
    const record = this.#record();
    this.latest = { servers, text, revision: record.revision, isKnown, isRecorded: text === record.text };
  }

  #record(): { readonly text: string | null; readonly revision: number } {
    const key = readRecord(this.#own, recordName);
    if (key === null) return { text: this.#firstHealthy, revision: 0 };
    return { text: Buffer.from(key.value).toString(), revision: key.modRevision };
  }

  async #write(text: string): Promise<void> {
    try {
      await replaceRecord(this.#own, recordName, Buffer.from(text), { timeoutMs: writeTimeoutMs });
    } catch (error) {
      // The next look tries again.
      if (!(error instanceof RollcallError)) throw error;
    }
  }
}
