/** The runners of three members on one registry, with virtual time and targets that a test describes. */

import type { Observation } from "../../src/member/probes/probe.ts";
import { CheckRunner, tickMs } from "../../src/member/probes/runner.ts";
import type { Command } from "../../src/state/machine/commands.ts";
import type { ProbeCheck } from "../../src/state/registry/checks.ts";
import type { ClusterPicture, RegistryMember } from "../../src/cluster/replica/registry-member.ts";
import { anEnvelope } from "../machine/harness.ts";
import { checked } from "../support/checks.ts";
import { LocalMember } from "../support/local-member.ts";
import { VirtualTime } from "../support/virtual-time.ts";

const voters = ["n1", "n2", "n3"];

export class Fleet {
  readonly state = new LocalMember();
  /** What a member finds at the instance with this id. Silence takes the whole timeout. */
  target: (id: string, member: string) => Observation["outcome"] = () => "passing";
  /** Members that neither run nor respond to the leader. */
  readonly dead = new Set<string>();
  /** Members that respond to the leader, but apply nothing. */
  readonly stale = new Set<string>();
  readonly probes: { readonly id: string; readonly member: string; readonly atMs: number }[] = [];
  readonly #time = new VirtualTime();
  readonly #runners: ReadonlyMap<string, CheckRunner>;

  constructor(openMax = 512) {
    this.#runners = new Map(voters.map((id) => [id, this.#runner(id, openMax)]));
  }

  /** The check of each instance names its id as the host. */
  add(ids: readonly string[], check: ProbeCheck): void {
    for (const id of ids) this.state.commit(checked(id, [{ ...check, host: id }]));
  }

  get counts() {
    return this.state.registry.service("default", "web").instances;
  }

  /** `ticks`: false lets the time pass as if all processes were paused. */
  async pass(ms: number, ticks = true): Promise<void> {
    for (let passed = 0; passed < ms; passed += tickMs) {
      this.#time.runFor(tickMs);
      this.state.advance(tickMs);
      for (const [id, runner] of this.#runners) if (ticks && !this.dead.has(id)) runner.tick();
      await new Promise(setImmediate);
    }
  }

  #runner(id: string, openMax: number): CheckRunner {
    const { state } = this;
    const own: Partial<RegistryMember> = {
      id,
      registry: state.registry,
      staleMs: () => (this.stale.has(id) ? 60_000 : 0),
      clusterNow: () => state.clusterNow(),
      onEvents: (listener) => state.onEvents(listener),
      cluster: () => this.#picture(),
      submit: async (command) => this.#apply(command, id),
    };
    const probe = async ({ host, timeoutMs }: ProbeCheck): Promise<Observation> => {
      this.probes.push({ id: host!, member: id, atMs: this.#time.nowMs });
      const outcome = this.target(host!, id);
      if (outcome === "silent") await new Promise<void>((resolve) => this.#time.after(timeoutMs, resolve));
      return { outcome, output: outcome };
    };
    const clock = { monotonicMs: () => this.#time.nowMs, wallMs: () => 0 };
    return new CheckRunner({
      member: own as RegistryMember,
      prober: { probe },
      clock,
      openMax,
      onProbe: () => {},
    });
  }

  #apply(command: Command, member: string) {
    const { registry } = this.state;
    const batch = { version: registry.commandVersion, envelopes: [anEnvelope(command, { member })] };
    const { results, events } = registry.apply(batch, this.state.clusterNow());
    this.state.tell(events);
    return results[0]!;
  }

  async #picture(): Promise<ClusterPicture> {
    const picture = await this.state.cluster();
    const peers = voters.map((id) => ({
      ...picture.peers[0]!,
      id,
      reachable: !this.dead.has(id),
      appliedIndex: this.stale.has(id) ? 0 : this.state.registry.revision,
    }));
    return { ...picture, peers };
  }
}
