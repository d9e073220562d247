/** The runners of some members on one registry, with virtual time and targets that a test describes. */

import type { Observation, Prober } from "../../../src/serving/prober/probe.ts";
import { CheckRunner, tickMs } from "../../../src/member/probes/runner.ts";
import type { Command } from "../../../src/state/machine/commands.ts";
import { versionOf } from "../../../src/state/machine/versions.ts";
import type { ProbeCheck } from "../../../src/state/registry/checks.ts";
import type { ClusterPicture, RegistryMember } from "../../../src/cluster/replica/registry-member.ts";
import { refusals } from "../../../src/state/registry/silence.ts";
import { anEnvelope } from "../../state/machine/harness.ts";
import { checked } from "../../support/values/checks.ts";
import { LocalMember } from "../../support/clusters/local-member.ts";
import { VirtualTime } from "../../support/time/virtual-time.ts";

/** `noRoute`: silence that is known at once. */
export type Outcome = Observation["outcome"] | "refused" | "noRoute";

interface Process {
  readonly runner: CheckRunner;
  /** Stands still during a pause, as a probe does, which needs several turns of the event loop. */
  readonly running: VirtualTime;
  readonly timers: VirtualTime;
}

export class Fleet {
  readonly state: LocalMember;
  readonly voters: readonly string[];
  /** What a member finds at the instance with this id. Silence takes the whole timeout. */
  target: (id: string, member: string) => Outcome = () => "passing";
  /** How long a response takes. */
  latencyMs: (id: string) => number = () => 0;
  /** How long a report takes to be applied. */
  commitMs = 0;
  /** Members that neither run nor respond to the leader. */
  readonly dead = new Set<string>();
  /** Members that do not run, which the leader has not noticed. */
  readonly paused = new Set<string>();
  /** Members that respond to the leader, but apply nothing. */
  readonly stale = new Set<string>();
  readonly probes: { readonly id: string; readonly member: string; readonly atMs: number }[] = [];
  /** The open connections of each member. */
  readonly open = new Map<string, number>();
  readonly #time = new VirtualTime();
  readonly #processes: ReadonlyMap<string, Process>;

  constructor({ openMax = 512, voters = 3, state = new LocalMember() } = {}) {
    this.state = state;
    this.voters = Array.from({ length: voters }, (_, i) => `n${i + 1}`);
    this.#processes = new Map(this.voters.map((id) => [id, this.#process(id, openMax)]));
  }

  get nowMs(): number {
    return this.#time.nowMs;
  }

  /** The check of each instance names its id as the host. */
  add(
    ids: readonly string[],
    check: ProbeCheck,
    { service = "web", zone = "", token = "", host = "" } = {},
  ): void {
    for (const id of ids) {
      const command = checked(id, [{ ...check, host: id }], { node: host || null });
      this.#apply(
        { ...command, service, declared: { ...command.declared, zone: zone || null, ...(host && { host }) } },
        "n1",
        token,
      );
    }
  }

  get counts() {
    return this.state.registry.service("default", "web").instances;
  }

  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += tickMs) {
      this.#time.runFor(tickMs);
      this.state.advance(tickMs);
      const awake = [...this.#processes].filter(([id]) => !this.dead.has(id) && !this.paused.has(id));
      for (const [, { running, timers }] of awake) {
        running.runFor(tickMs);
        timers.runFor(this.nowMs - timers.nowMs);
      }
      await new Promise(setImmediate);
      for (const [, { runner }] of awake) runner.tick();
      await new Promise(setImmediate);
    }
  }

  #process(id: string, openMax: number): Process {
    const { state } = this;
    const [running, timers] = [new VirtualTime(), new VirtualTime()];
    const own: Partial<RegistryMember> = {
      id,
      registry: state.registry,
      staleMs: () => (this.stale.has(id) ? 60_000 : 0),
      clusterNow: () => state.clusterNow(),
      onEvents: (listener) => state.onEvents(listener),
      cluster: () => this.#picture(),
      submit: async (command) => {
        if (this.commitMs > 0) await new Promise<void>((resolve) => this.#time.plan(this.commitMs, resolve));
        return this.#apply(command, id);
      },
    };
    const probe: Prober["probe"] = async ({ host, timeoutMs }, _instance, after) => {
      this.probes.push({ id: host!, member: id, atMs: this.nowMs });
      const found = this.target(host!, id);
      const latencyMs = found === "refused" || found === "skipped" ? 0 : this.latencyMs(host!);
      const ended = Promise.withResolvers<Outcome>();
      const cancel = after!(timeoutMs, () => ended.resolve("silent"));
      if (found !== "silent" && latencyMs === 0) ended.resolve(found);
      else if (found !== "silent") running.plan(latencyMs, () => ended.resolve(found));
      this.open.set(id, (this.open.get(id) ?? 0) + 1);
      const outcome = await ended.promise;
      this.open.set(id, this.open.get(id)! - 1);
      cancel();
      if (outcome === "noRoute") return { outcome: "silent", output: outcome };
      return outcome === "refused"
        ? { outcome: "critical", output: refusals.refused, isRefused: true }
        : { outcome, output: outcome };
    };
    const runner = new CheckRunner({
      member: own as RegistryMember,
      prober: { probe },
      clock: { monotonicMs: () => this.nowMs, wallMs: () => 0 },
      scheduler: { after: (ms, task) => timers.after(this.nowMs + ms - timers.nowMs, task) },
      openMax,
      onProbe: () => {},
    });
    return { runner, running, timers };
  }

  #apply(command: Command, member: string, token = "") {
    const { registry, commandVersion: version } = this.state;
    if (versionOf(command) > version)
      throw new Error(`version ${version} does not know this ${command.kind}`);
    const batch = { version, envelopes: [anEnvelope(command, { member, by: token || null })] };
    const { results, events } = registry.apply(batch, this.state.clusterNow());
    this.state.tell(events);
    return results[0]!;
  }

  async #picture(): Promise<ClusterPicture> {
    const picture = await this.state.cluster();
    const peers = this.voters.map((id) => ({
      ...picture.peers[0]!,
      id,
      reachable: !this.dead.has(id),
      appliedIndex: this.stale.has(id) ? 1 : this.state.registry.revision,
    }));
    const raft = { ...picture.raft, membership: { ...picture.raft.membership, voters: this.voters } };
    return { ...picture, raft, peers, quorum: Math.floor(this.voters.length / 2) + 1 };
  }
}
