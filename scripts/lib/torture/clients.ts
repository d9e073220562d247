/**
 * Clients that use the cluster all the time. Each writer changes instances of its own. Readers check at any
 * member that everything acknowledged is there, with the two kinds of reads that promise it: linearizable,
 * and with `minRevision`.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { MemberProcess } from "../../../test/support/clusters/member-process.ts";
import { waitFor } from "../../../test/support/time/wait-for.ts";
import { type WriteHistory, type Outcome, torn, type Version } from "./write-history.ts";

const service = "/v1/services/torture/instances";
const ttlMs = 86_400_000;
const requestMs = 8_000;
/** Mean pauses between two requests of a client. They leave the members time to start and catch up. */
const writePauseMs = 30;
const readPauseMs = 50;

/** The content of an instance in this version. A mixture of two versions can be recognized. */
export function contentOf(version: number): { readonly port: number; readonly metadata: object } {
  return { port: version % 65_536, metadata: { version: String(version), check: `of ${version * 7}` } };
}

export interface ShownInstance {
  readonly id: string;
  readonly port: number;
  readonly metadata: { readonly version: string; readonly check: string };
}

export function versionOf({ port, metadata }: ShownInstance): number {
  const version = Number(metadata.version);
  const { port: rightPort } = contentOf(version);
  return port === rightPort && metadata.check === `of ${version * 7}` ? version : torn;
}

/** The versions of all instances, by a linearizable read at this member. */
export async function readAll(member: MemberProcess): Promise<ReadonlyMap<string, number>> {
  const path = `${service}?consistency=linearizable&status=any`;
  return waitFor(
    async () => {
      const answer = await fetchFrom(member, path);
      if (!answer.ok) return null;
      const { instances } = (await answer.json()) as { readonly instances: readonly ShownInstance[] };
      return new Map(instances.map((instance) => [instance.id, versionOf(instance)]));
    },
    { what: `${member.id} answers a linearizable read` },
  );
}

export function fetchFrom(member: MemberProcess, path: string, init: RequestInit = {}): Promise<Response> {
  return fetch(new URL(path, member.clientUrl), { signal: AbortSignal.timeout(requestMs), ...init });
}

export class Clients {
  readonly #members: readonly MemberProcess[];
  readonly #history: WriteHistory;
  readonly #fault: (what: string) => void;
  readonly #writeMs: number;
  readonly #loops: Promise<void>[] = [];
  #isOver = false;
  #drawn = 0;
  #busy = 0;
  /** Not null while the clients are paused. */
  #paused: PromiseWithResolvers<void> | null = null;

  /**
   * `writeMs`: the timeout of a write. A writer waits twice as long for the answer. `fault`: reports a wrong
   * answer.
   */
  constructor(options: {
    readonly members: readonly MemberProcess[];
    readonly history: WriteHistory;
    readonly writeMs: number;
    readonly fault: (what: string) => void;
  }) {
    this.#members = options.members;
    this.#history = options.history;
    this.#writeMs = options.writeMs;
    this.#fault = options.fault;
  }

  start({ writers, readers }: { readonly writers: number; readonly readers: number }): void {
    for (let i = 0; i < writers; i += 1) this.#loops.push(this.#write(i));
    for (let i = 0; i < readers; i += 1) this.#loops.push(this.#read(i % 2 === 0));
  }

  /**
   * Reads everything that was ever written, with linearizable reads that begin now. Resolves when all have
   * ended.
   */
  async readAll(member: MemberProcess): Promise<void> {
    await Promise.all(this.#history.ids.map((id) => this.#tryToRead(member, id, true)));
  }

  /** Resolves when no request is under way, with a function that lets the clients go on. */
  async pause(): Promise<() => void> {
    this.#paused = Promise.withResolvers<void>();
    await waitFor(() => this.#busy === 0, { what: "all requests of the clients have ended" });
    return () => this.#resume();
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    // If `pause` failed, its caller could not resume the clients.
    this.#resume();
    await Promise.all(this.#loops);
  }

  #resume(): void {
    this.#paused?.resolve();
    this.#paused = null;
  }

  async #write(writer: number): Promise<void> {
    let generation = 0;
    const mine = Array.from({ length: 8 }, (_, i) => ({ id: `w${writer}-${i}`, isThere: false }));
    while (!this.#isOver) {
      await this.#paused?.promise;
      const one = any(mine);
      const version = one.isThere && Math.random() < 0.2 ? null : (this.#drawn += 1);
      this.#busy += 1;
      const change = this.#history.begin(one.id, version);
      const { outcome, revision } = await this.#change(one.id, version);
      const fault = this.#history.end(change, outcome, revision);
      this.#busy -= 1;
      if (fault !== null) this.#fault(fault);
      if (outcome === "acknowledged") one.isThere = version !== null;
      if (outcome === "unknown") {
        generation += 1;
        one.id = `w${writer}-g${generation}`;
        one.isThere = false;
      }
      await sleep(2 * Math.random() * writePauseMs);
    }
  }

  async #change(
    id: string,
    version: Version,
  ): Promise<{ readonly outcome: Outcome; readonly revision: number | null }> {
    const member = any(this.#members);
    if (!member.isRunning) return { outcome: "refused", revision: null };
    try {
      const answer = await fetchFrom(member, `${service}/${id}?timeoutMs=${this.#writeMs}`, {
        ...requestFor(version),
        signal: AbortSignal.timeout(2 * this.#writeMs),
      });
      const { outcome, revision } = (await answer.json()) as {
        readonly outcome?: string;
        readonly revision?: number;
      };
      if (answer.ok) return { outcome: "acknowledged", revision: revision ?? null };
      return { outcome: outcome === "not_applied" ? "refused" : "unknown", revision: null };
    } catch (error) {
      const { code } = (error as { readonly cause?: { readonly code?: string } }).cause ?? {};
      return { outcome: code === "ECONNREFUSED" ? "refused" : "unknown", revision: null };
    }
  }

  async #read(isLinearizable: boolean): Promise<void> {
    while (!this.#isOver) {
      await this.#paused?.promise;
      const member = any(this.#members);
      const { ids } = this.#history;
      await sleep(readPauseMs);
      if (!member.isRunning || ids.length === 0) continue;
      await this.#tryToRead(member, any(ids), isLinearizable);
    }
  }

  /** A member may fail to answer at any time. */
  async #tryToRead(member: MemberProcess, id: string, isLinearizable: boolean): Promise<void> {
    this.#busy += 1;
    await this.#readOne(member, id, isLinearizable).catch(() => {});
    this.#busy -= 1;
  }

  async #readOne(member: MemberProcess, id: string, isLinearizable: boolean): Promise<void> {
    const read = this.#history.beginRead(id);
    const level = isLinearizable ? "consistency=linearizable" : `minRevision=${this.#history.revision}`;
    const answer = await fetchFrom(member, `${service}/${id}?${level}`);
    if (!answer.ok && answer.status !== 404) {
      await answer.arrayBuffer();
      return;
    }
    const body = (await answer.json()) as { readonly instance: ShownInstance };
    const fault = this.#history.endRead(read, answer.ok ? versionOf(body.instance) : null);
    if (fault !== null) this.#fault(`${member.id}, ${level}: ${fault}`);
  }
}

function requestFor(version: Version): RequestInit {
  if (version === null) return { method: "DELETE" };
  return {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ host: "10.0.0.1", ttlMs, ...contentOf(version) }),
  };
}

export function any<T>(from: readonly T[]): T {
  const one = from[Math.floor(Math.random() * from.length)];
  if (one === undefined) throw new Error("nothing to pick from");
  return one;
}
