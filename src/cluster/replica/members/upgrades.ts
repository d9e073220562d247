/**
 * Upgrades of a running cluster, one member at a time.
 *
 * A release may add commands that older members cannot apply. So the cluster has a version of its commands:
 * the highest version in its log. The leader raises it with an empty entry as soon as it is connected to all
 * members and all of them know a newer version. Until then commands of that version are refused. Afterwards
 * the transport refuses members that do not know it. All members know `sharedVersion`, so that one needs no waiting.
 */

import type { NodeId } from "../../raft/types.ts";
import type { Command } from "../../../state/machine/commands.ts";
import { versionOf } from "../../../state/machine/versions.ts";
import type { Applier } from "../driver/applier.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { ReplicaOptions } from "../settings.ts";
import { LeaderProposal } from "../writes/leader-proposal.ts";
import type { Proposals } from "../writes/proposals.ts";
import { commandVersion, versionToWrite } from "../../../state/common/versions.ts";

export class Upgrades {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #applier: Applier;
  readonly #proposal: LeaderProposal;

  constructor(options: ReplicaOptions, driver: RaftDriver, applier: Applier, proposals: Proposals) {
    this.#options = options;
    this.#driver = driver;
    this.#applier = applier;
    this.#proposal = new LeaderProposal(options.ports.clock, driver, proposals);
  }

  /** Why the command cannot be written yet, as the end of a sentence; null when it can. */
  obstacleTo(command: Command): string | null {
    const inForce = versionToWrite(this.#applier.registry);
    if (inForce === commandVersion) return null;
    const version = versionOf(command);
    if (version <= inForce) return null;
    for (const { id } of this.#driver.core.membership.members) {
      const known = this.#knownBy(id);
      if (known === null) return `${id} does not answer; start it, or remove it from the cluster`;
      if (known < version) return `${id} runs an older release; upgrade ${id}`;
    }
    return "the last member was upgraded just now; try again";
  }

  /** Once a turn: raises the version on the leader. */
  tick(): void {
    const { registry } = this.#applier;
    if (registry.commandVersion >= this.#options.settings.commandVersion || !this.#proposal.isPossible)
      return;
    const { members } = this.#driver.core.membership;
    const known = Math.min(...members.map(({ id }) => this.#knownBy(id) ?? 0));
    const version = Math.max(known, versionToWrite(registry));
    if (version > registry.commandVersion) this.#proposal.propose({ version, envelopes: [] });
  }

  /**
   * The newest version that the member knows; null while it is not connected, since it may come back with
   * another release.
   */
  #knownBy(id: NodeId): number | null {
    const { self, settings, ports } = this.#options;
    if (id === self.id) return settings.commandVersion;
    const { connected, commandVersion } = ports.peers.connection(id);
    return connected ? commandVersion : null;
  }
}
