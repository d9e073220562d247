/**
 * An `expire` entry acts on every broken connection that is reported before it in the log. On slow disks the leader
 * has not yet applied all of these reports when it takes the census, and a lost balancer would look like a few deaths.
 */

import type { Command, CommandBatch } from "../../../state/machine/commands.ts";
import type { Provider } from "../../../state/machine/expiry-view.ts";
import { keyText } from "../../../state/registry/data/registration.ts";
import type { InstanceKey } from "../../../state/registry/model.ts";

/**
 * Marks a provider as disconnected at `now` if a `pending` command reports that its connection broke. A provider
 * that already has a new connection counts too, because its old one did break.
 */
export function withPendingBreaks(
  providers: readonly Provider[],
  pending: IteratorObject<Command>,
  now: number,
): readonly Provider[] {
  const broken = new Set(pending.flatMap(brokenIn).map(keyText));
  if (broken.size === 0) return providers;
  return providers.map((one) =>
    one.wait.kind === "lease" && broken.has(keyText(one.instance))
      ? { ...one, wait: { ...one.wait, kind: "connection", heardAt: now } }
      : one,
  );
}

export function hasBreak({ envelopes }: CommandBatch): boolean {
  return envelopes.some(({ command }) => brokenIn(command).length > 0);
}

function brokenIn(command: Command): readonly InstanceKey[] {
  if (command.kind === "presence" && command.change === "break") return command.instances;
  return command.kind === "deregister" && command.afterMs !== undefined ? [command] : [];
}
