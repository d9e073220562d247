/**
 * A cluster of real processes on free ports of this machine, with temporary data folders. If a test fails,
 * the members' logs are printed.
 */

import { hash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, onTestFailed, onTestFinished } from "vitest";
import { accessRights } from "../../../src/base/lib/access-token.ts";
import { freePorts } from "../machine/free-ports.ts";
import { MemberProcess } from "./member-process.ts";
import { waitFor } from "../time/wait-for.ts";

export interface ClusterSettings {
  readonly size?: number;
  /** Options of `serve` for every member, without the leading dashes. */
  readonly flags?: Readonly<Record<string, string>>;
}

export interface Answer<Body = Record<string, unknown>> {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Body;
}

export interface MemberRow {
  readonly id: string;
  readonly role: string;
  readonly voter: boolean;
  readonly reachable: boolean;
  readonly peerUrl: string;
  readonly clientUrl: string;
}

export interface ClusterAnswer {
  readonly clusterId: string;
  readonly member: string;
  readonly leader: string | null;
  readonly term: number;
  readonly revision: number;
  readonly members: readonly MemberRow[];
}

export interface StateHash {
  readonly appliedIndex: number;
  readonly revision: number;
  readonly hash: string;
}

/**
 * Elections take less than a second, so that tests that kill leaders are fast. A follower misses six
 * heartbeats before it campaigns.
 */
const quickElections = { "tick-ms": "25", "heartbeat-ms": "75", "election-ms": "500" };

/**
 * Flags for tests that make each call once: the leader does not change when the machine stalls for a second. One that
 * is killed is still replaced at once, because its connections close.
 */
export const steadyLeader = { "election-ms": "2000" };

/** The default reserve would fill the disk of the machine that runs the tests. */
const smallReserve = { "disk-reserve-bytes": "65536" };

/** A request that takes longer fails the test. */
const requestMs = 30_000;

export class TestCluster {
  /** Sent with every request, for a cluster with tokens. */
  token: string | null = null;
  readonly members: MemberProcess[];
  readonly folder: string;

  private constructor(folder: string, members: MemberProcess[]) {
    this.folder = folder;
    this.members = members;
  }

  static async #make({ size = 3, flags = {} }: ClusterSettings): Promise<TestCluster> {
    const folder = mkdtempSync(join(tmpdir(), "rollcall-cluster-"));
    const ports = await freePorts(2 * size);
    const ids = Array.from({ length: size }, (_, index) => `n${index + 1}`);
    const clientPort = (index: number): number => ports[index] ?? 0;
    const peerPort = (index: number): number => ports[size + index] ?? 0;
    const list = ids.map((id, index) => `${id}=http://127.0.0.1:${peerPort(index)}`).join(",");
    const members = ids.map(
      (id, index) =>
        new MemberProcess({
          id,
          dataFolder: join(folder, id),
          clientUrl: `http://127.0.0.1:${clientPort(index)}`,
          peerPort: peerPort(index),
          flags: { members: list, ...quickElections, ...smallReserve, ...flags },
        }),
    );
    return new TestCluster(folder, members);
  }

  /** Members that are not running yet. They end with the test. */
  static async prepare(settings: ClusterSettings = {}): Promise<TestCluster> {
    const cluster = await TestCluster.#make(settings);
    onTestFinished(() => cluster.end());
    onTestFailed(() => cluster.printLogs());
    return cluster;
  }

  /** All members running, with a leader. They end with the test. */
  static async start(settings: ClusterSettings = {}): Promise<TestCluster> {
    const cluster = await TestCluster.prepare(settings);
    for (const member of cluster.members) member.start();
    await cluster.ready();
    return cluster;
  }

  /**
   * One cluster for all tests of a file. Before each test, members that are down start again. To be called
   * outside of tests.
   */
  static forFile(settings: ClusterSettings = {}): () => TestCluster {
    let cluster: TestCluster | null = null;
    const get = (): TestCluster => {
      if (cluster === null) throw new Error("the cluster only exists while tests run");
      return cluster;
    };
    beforeAll(async () => {
      cluster = await TestCluster.#make(settings);
    });
    beforeEach(async () => {
      onTestFailed(() => get().printLogs());
      for (const member of get().members) if (!member.isRunning) member.start();
      await get().ready();
    });
    afterAll(() => cluster?.end());
    return get;
  }

  /** Returns the flags for members that ask for tokens. From now on, requests carry one that has all rights. */
  useTokens(): Readonly<Record<string, string>> {
    this.token = "the-secret-of-the-administrator";
    const file = join(this.folder, "tokens.json");
    const tokens = [{ name: "admin", sha256: hash("sha256", this.token), rights: accessRights }];
    writeFileSync(file, JSON.stringify({ tokens }));
    return { "auth-tokens-file": file };
  }

  member(id: string): MemberProcess {
    const member = this.members.find((one) => one.id === id);
    if (member === undefined) throw new Error(`there is no member ${id}`);
    return member;
  }

  /** One more member, not running yet, with its own options of `serve` (without the leading dashes). */
  async add(id: string, flags: Readonly<Record<string, string>>): Promise<MemberProcess> {
    const [client = 0, peerPort = 0] = await freePorts(2);
    const clientUrl = `http://127.0.0.1:${client}`;
    const member = new MemberProcess({
      id,
      dataFolder: join(this.folder, id),
      clientUrl,
      peerPort,
      flags: { ...quickElections, ...smallReserve, ...flags },
    });
    this.members.push(member);
    return member;
  }

  /** The members that run. Throws if one has crashed. */
  get running(): readonly MemberProcess[] {
    for (const member of this.members) member.mustNotHaveCrashed();
    return this.members.filter((member) => member.isRunning);
  }

  /** All members but this one. */
  others(id: string): readonly MemberProcess[] {
    return this.members.filter((member) => member.id !== id);
  }

  /** Sends one request to one member. Rejects if there is no answer. */
  async request<Body = Record<string, unknown>>(
    member: MemberProcess,
    method: string,
    path: string,
    body?: unknown,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<Answer<Body>> {
    const response = await fetch(new URL(path, member.clientUrl), {
      method,
      headers: {
        ...(body === undefined ? {} : { "content-type": "application/json" }),
        ...(this.token === null ? {} : { authorization: `Bearer ${this.token}` }),
        ...headers,
      },
      signal: AbortSignal.timeout(requestMs),
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const text = await response.text();
    const isJson = response.headers.get("content-type")?.includes("json") === true;
    return {
      status: response.status,
      headers: response.headers,
      body: (isJson ? JSON.parse(text) : text) as Body,
    };
  }

  /** Waits until all running members are ready and follow one leader. Resolves with the leader's id. */
  async ready(): Promise<string> {
    await waitFor(
      async () => {
        const answers = await Promise.all(
          this.running.map((member) => this.request(member, "GET", "/readyz")),
        );
        return answers.every((answer) => answer.status === 200);
      },
      { what: `${this.running.map((member) => member.id).join(", ")} are ready` },
    );
    return this.leader();
  }

  /** Waits until all running members follow one leader. Resolves with its id. */
  async leader(): Promise<string> {
    return waitFor(
      async () => {
        const pictures = await Promise.all(
          this.running.map((member) => this.request<ClusterAnswer>(member, "GET", "/v1/cluster")),
        );
        const leaders = new Set(pictures.map((picture) => picture.body.leader));
        const [leader] = leaders;
        return leaders.size === 1 && leader !== undefined && leader !== null && this.member(leader).isRunning
          ? leader
          : null;
      },
      { what: "the running members follow one leader" },
    );
  }

  /** Waits until all running members have the same state. */
  async sameState(): Promise<StateHash> {
    return waitFor(
      async () => {
        const states = await Promise.all(
          this.running.map((member) => this.request<StateHash>(member, "GET", "/v1/cluster/hash")),
        );
        const [first, ...others] = states.map((state) => state.body);
        const same = (other: StateHash): boolean =>
          other.hash === first?.hash && other.revision === first.revision;
        return first !== undefined && states.every(({ status }) => status === 200) && others.every(same)
          ? first
          : null;
      },
      { what: "all running members are at the same revision and state hash" },
    );
  }

  printLogs(): void {
    for (const member of this.members) {
      const lines = member.log.split("\n").slice(-60).join("\n");
      console.log(`── ${member.id} (${member.clientUrl}) ──\n${lines}`);
    }
  }

  async end(): Promise<void> {
    const left = this.members.filter((member) => member.isRunning);
    await Promise.all(left.map((member) => member.kill("SIGKILL")));
    rmSync(this.folder, { recursive: true, force: true });
  }
}
