/**
 * Three real members on this machine, clients that use them all the time, and a judge of what the members
 * hold.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts } from "../../../test/support/machine/free-ports.ts";
import { MemberProcess } from "../../../test/support/clusters/member-process.ts";
import { seededRandom } from "../../../test/support/random.ts";
import { waitFor } from "../../../test/support/time/wait-for.ts";
import { Clients, fetchFrom, readAll } from "./clients.ts";
import { WriteHistory, type Violations } from "./write-history.ts";
import { Links } from "./links.ts";
import { WatchClient } from "./watch-client.ts";

export interface LabOptions {
  readonly seed: number;
  /**
   * How long a write may take. A client that waits for a member that does not answer writes nothing
   * elsewhere.
   */
  readonly writeMs?: number;
  /** Whether members reach each other through `links`. */
  readonly hasRelays?: boolean;
  /** Options of `serve` that replace those of the lab. */
  readonly flags?: Record<string, string>;
  /** The environment variables of a member, by its data folder. */
  readonly environment?: (dataFolder: string) => Record<string, string>;
}

/** Small segments and a short log, so that the log is compacted often and members need snapshots. */
const flags = {
  "tick-ms": "25",
  "heartbeat-ms": "75",
  "election-ms": "500",
  "segment-bytes": "65536",
  "retain-entries": "200",
  "flush-interval-ms": "50",
  "disk-reserve-bytes": "65536",
};

const size = 3;
const writers = 6;
const readers = 2;

export class Lab {
  readonly members: readonly MemberProcess[];
  /** What was acknowledged. */
  readonly history = new WriteHistory();
  /** The network between the members. Only used if the lab was started with `hasRelays`. */
  readonly links: Links;
  readonly random: () => number;
  readonly #folder: string;
  readonly #clients: Clients;
  readonly #watch: WatchClient;
  /** Wrong answers to clients. */
  readonly #faults = new Set<string>();

  private constructor(options: {
    readonly folder: string;
    readonly members: readonly MemberProcess[];
    readonly links: Links;
    readonly seed: number;
    readonly writeMs: number;
  }) {
    const { folder, members, links, seed, writeMs } = options;
    const fault = (what: string): void => this.fault(what);
    this.#folder = folder;
    this.members = members;
    this.links = links;
    this.random = seededRandom(seed);
    this.#clients = new Clients({ members, history: this.history, writeMs, fault });
    this.#watch = new WatchClient(members, fault);
  }

  static async start({
    seed,
    writeMs = 4_000,
    hasRelays = false,
    environment = () => ({}),
    ...options
  }: LabOptions): Promise<Lab> {
    const folder = mkdtempSync(join(tmpdir(), "rollcall-torture-"));
    const ports = await freePorts(3 * size);
    const ids = Array.from({ length: size }, (_, i) => `n${i + 1}`);
    const peerPort = (i: number): number => ports[size + i] ?? 0;
    const relayPort = (i: number): number => (hasRelays ? (ports[2 * size + i] ?? 0) : peerPort(i));
    const peers = ids.map((id, i) => `${id}=http://127.0.0.1:${relayPort(i)}`).join(",");
    const links = new Links();
    if (hasRelays)
      await Promise.all(ids.map((id, i) => links.add({ id, port: relayPort(i), targetPort: peerPort(i) })));
    const members = ids.map(
      (id, i) =>
        new MemberProcess({
          id,
          dataFolder: join(folder, id),
          clientUrl: `http://127.0.0.1:${ports[i]}`,
          peerPort: peerPort(i),
          flags: { members: peers, ...flags, ...options.flags },
          environment: environment(join(folder, id)),
        }),
    );
    const lab = new Lab({ folder, members, links, seed, writeMs });
    // A member that is paused would outlive this process.
    process.once("exit", () => lab.#abandon());
    for (const member of members) member.start();
    await lab.ready(members);
    lab.#clients.start({ writers, readers });
    return lab;
  }

  /** Reports a wrong answer to a client. */
  fault(what: string): void {
    this.#faults.add(what);
  }

  pick<T>(from: readonly T[]): T {
    const one = from[Math.floor(this.random() * from.length)];
    if (one === undefined) throw new Error("nothing to pick from");
    return one;
  }

  shuffled<T>(all: readonly T[]): T[] {
    return all
      .map((one) => ({ one, at: this.random() }))
      .toSorted((a, b) => a.at - b.at)
      .map(({ one }) => one);
  }

  async pause(msMax: number): Promise<void> {
    await sleep(this.random() * msMax);
  }

  async ready(members: readonly MemberProcess[], withinMs = 120_000): Promise<void> {
    let last: readonly string[] = [];
    const areReady = async (): Promise<boolean> => {
      for (const member of members) member.mustNotHaveCrashed();
      const answers = await Promise.all(members.map((member) => fetchFrom(member, "/readyz")));
      last = await Promise.all(answers.map((answer) => answer.text()));
      return answers.every((answer) => answer.ok);
    };
    const what = `${members.map(({ id }) => id).join(", ")} are ready`;
    await waitFor(areReady, { what, withinMs }).catch((error: unknown) => {
      const logs = members.map(({ log }) => log.slice(-1_500));
      throw new Error([String(error), ...last, ...logs].join("\n"), { cause: error });
    });
  }

  /** The leader, by one of the members that are asked. Null if that member knows none or does not answer. */
  async leader(asked: readonly MemberProcess[] = this.members): Promise<MemberProcess | null> {
    try {
      const answer = await fetchFrom(this.pick(asked), "/v1/cluster");
      const { leader } = (await answer.json()) as { readonly leader: string | null };
      return this.members.find(({ id }) => id === leader) ?? null;
    } catch {
      return null;
    }
  }

  /** Whether another member becomes leader within this time. */
  async leaderOtherThan(member: MemberProcess, withinMs: number): Promise<boolean> {
    const others = this.members.filter((one) => one !== member);
    const isLedByOther = async (): Promise<boolean> => {
      const leader = await this.leader(others);
      return leader !== null && leader !== member;
    };
    return waitFor(isLedByOther, { what: "another leader", withinMs }).catch(() => false);
  }

  /** Waits until this many more writes were acknowledged. */
  async acknowledges(writes: number): Promise<void> {
    const enough = this.history.acknowledged + writes;
    await waitFor(() => this.history.acknowledged >= enough, { what: `${writes} writes are acknowledged` });
  }

  async compact(member: MemberProcess): Promise<void> {
    await (await fetchFrom(member, "/v1/cluster/compact", { method: "POST" })).arrayBuffer();
  }

  /** Reads everything that was ever written at this member. Resolves when all reads have ended. */
  readAll(member: MemberProcess): Promise<void> {
    return this.#clients.readAll(member);
  }

  /** Pauses the clients, and compares what every member and the watch hold with what was acknowledged. */
  async judge(): Promise<Violations> {
    const resume = await this.#clients.pause();
    try {
      const lost = new Set<string>();
      const wrong = new Set(this.#faults);
      const compare = (who: string, found: ReadonlyMap<string, number>): void => {
        const violations = this.history.judge(found);
        for (const one of violations.lost) lost.add(`${who}: ${one}`);
        for (const one of violations.wrong) wrong.add(`${who}: ${one}`);
      };
      for (const member of this.members) compare(member.id, await readAll(member));
      compare("the watch", await this.#watched());
      const difference = await this.#differentHashes();
      if (difference !== null) wrong.add(difference);
      return { lost: [...lost], wrong: [...wrong] };
    } finally {
      resume();
    }
  }

  async end(): Promise<void> {
    await Promise.all([this.#clients.stop(), this.#watch.stop()]);
    await Promise.all(this.members.filter((member) => member.isRunning).map((member) => member.kill()));
    await this.links.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** This process is about to exit, so nothing can be awaited. */
  #abandon(): void {
    for (const member of this.members) if (member.isRunning) void member.kill();
    // The members may write until they are gone.
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 10 });
  }

  async #watched(): Promise<ReadonlyMap<string, number>> {
    const answer = await fetchFrom(
      this.pick(this.members),
      "/v1/services/torture/instances?consistency=linearizable",
    );
    const { revision } = (await answer.json()) as { readonly revision: number };
    await waitFor(() => this.#watch.revision >= revision, {
      what: `the watch, which is at revision ${this.#watch.revision}, reaches ${revision}`,
    });
    return this.#watch.view;
  }

  /** Null if all members have the same state at the same index. */
  async #differentHashes(): Promise<string | null> {
    type Hash = { readonly appliedIndex: number; readonly hash: string };
    const hashes = await waitFor(
      async () => {
        const answers = await Promise.all(
          this.members.map((member) => fetchFrom(member, "/v1/cluster/hash")),
        );
        const found = (await Promise.all(answers.map((answer) => answer.json()))) as readonly Hash[];
        return new Set(found.map(({ appliedIndex }) => appliedIndex)).size === 1 ? found : null;
      },
      { what: "all members are at one index" },
    );
    const isSame = new Set(hashes.map(({ hash }) => hash)).size === 1;
    return isSame ? null : `the states differ: ${JSON.stringify(hashes)}`;
  }
}
