/**
 * The members report broken connections one after the other, so a lost balancer first looks like a few deaths. The
 * leader notes each report when it enters the log, because on slow disks it is applied much later.
 */

import type { Command, CommandBatch } from "../../../state/machine/commands.ts";
import type { MachineView } from "../../../state/machine/view.ts";
import { keyText } from "../../../state/registry/data/registration.ts";
import type { InstanceKey } from "../../../state/registry/model.ts";

/** By how much the members' reports of one event differ on busy machines. Each break adds 1 ms, up to the second time. */
export const [awaitedMs, awaitedMsMax] = [1_800, 5_000];

/** Everyday churn stays below this share of a namespace. */
const unusualShare = 0.01;

interface Break {
  readonly namespace: string;
  readonly host: string;
  readonly at: number;
}

/** All times are cluster times. */
export class RecentBreaks {
  /** By instance, the oldest first. */
  readonly #breaks = new Map<string, Break>();

  note({ envelopes }: CommandBatch, registry: Pick<MachineView, "instance">, now: () => number): void {
    for (const { command } of envelopes)
      for (const key of brokenIn(command)) {
        const host = registry.instance(key)?.declared.host;
        this.#breaks.delete(keyText(key));
        if (host !== undefined) this.#breaks.set(keyText(key), { namespace: key.namespace, host, at: now() });
      }
  }

  forgetOld(now: number): void {
    for (const [name, { at }] of this.#breaks) {
      if (now - at < awaitedMsMax) return;
      this.#breaks.delete(name);
    }
  }

  /** For how long after a break more reports are awaited. `instances`: the size of the namespace. */
  awaitedMs(namespace: string, instances: number): number {
    const breaks = [...this.#breaks.values()].filter((one) => one.namespace === namespace);
    const isUnusual =
      breaks.length >= unusualShare * instances && breaks.some(({ host }) => host !== breaks[0]!.host);
    return isUnusual ? Math.min(awaitedMs + breaks.length, awaitedMsMax) : 0;
  }
}

const none: readonly InstanceKey[] = [];

function brokenIn(command: Command): readonly InstanceKey[] {
  if (command.kind === "presence" && command.change === "break") return command.instances;
  return command.kind === "deregister" && command.afterMs !== undefined ? [command] : none;
}
