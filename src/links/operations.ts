/** What is done to a link once: a dry run, and its removal. */

import { clock, sleep } from "../client/clock.ts";
import { instancePath, instancesPath, servicePath, type InstanceName } from "../client/paths.ts";
import type { ServiceList } from "../client/types.ts";
import { recordId } from "../api/diagnosis/links.ts";
import { ledgerService, linksNamespace, servicesOfLink } from "../base/lib/link-marks.ts";
import { secretOf, unlessNoSecret } from "./ledger.ts";
import { LinkError, reasonOf } from "./link-error.ts";
import { takeoverMs } from "./link.ts";
import { recordFor, type LinkRecord } from "./record.ts";
import type { LinkSettings } from "./settings.ts";
import { untilFirstEnds } from "./tasks.ts";
import { Wiring, type LinkContext } from "./wiring.ts";

export interface Step {
  /** Such as `instances in`. */
  readonly flow: string;
  readonly action: "create" | "update" | "remove" | "keep" | "skip";
  readonly id: string;
  readonly why?: string | undefined;
}

/** What a link with these settings would do now. It writes nothing to either side. */
export async function dryRun(
  context: LinkContext,
  settings: LinkSettings,
  signal: AbortSignal,
): Promise<readonly Step[]> {
  const record = await recordFor(context.registry, context.name, settings, signal);
  const wiring = new Wiring(context, record);
  const steps: Step[] = [];
  await whenListed(wiring, wiring.sides, signal, async () => {
    for (const one of wiring.flows(record.keysDirection)) {
      const [flow, plan] = [one.name, await one.preview(signal)];
      if (plan === null) throw new LinkError(`A side of "${flow}" failed while it was read.`);
      for (const { copy, present } of plan.puts)
        steps.push({ flow, action: present ? "update" : "create", id: copy.id, why: copy.omitted });
      for (const { id } of plan.removals) steps.push({ flow, action: "remove", id });
      for (const { id } of plan.held)
        steps.push({ flow, action: "keep", id, why: "its original is missing; it goes after --hold" });
      for (const note of plan.skipped) steps.push({ flow, action: "skip", ...note });
    }
    for (const { id, owner, value } of wiring.old.keys?.listing.entries?.values() ?? [])
      if (owner === "original" && value.isLeased && value.provider === null)
        steps.push({ flow: "keys in", action: "skip", id, why: "a client holds it, perhaps as a lock" });
  });
  return steps;
}

/**
 * Removes the copies of instances and providers' keys, then the link's record. Returns the number of copies.
 * `isHereOnly`: the other registry is not asked.
 */
export async function removeLink(
  context: LinkContext,
  record: LinkRecord,
  { isHereOnly, signal }: { readonly isHereOnly: boolean; readonly signal: AbortSignal },
): Promise<number> {
  const { name, registry } = context;
  let removed = 0;
  // So that a process that starts now writes nothing.
  const leadership = await registry.elect(name, { namespace: linksNamespace, ttlMs: takeoverMs, signal });
  try {
    const over = AbortSignal.any([signal, leadership.signal]);
    const wiring = new Wiring(context, record);
    const flows = wiring.markedFlows(({ isHome }) => isHome === true || !isHereOnly);
    const sides = wiring.sides.filter((side) => flows.some(({ target }) => target === side));
    await whenListed(wiring, sides, over, async () => {
      for (const flow of flows)
        removed += await flow.removeCopies(over).catch((error: unknown) => {
          throw new LinkError(`Not all copies were removed: ${reasonOf(error)}`);
        });
    });
    const path = instancesPath(linksNamespace, ledgerService(name));
    const pages = (
      await registry.call<ServiceList>({ method: "GET", path, query: "?consistency=linearizable", signal })
    ).body;
    const remove = (place: InstanceName) =>
      registry.call({ method: "DELETE", path: instancePath(place), signal });
    for (const page of pages.instances) await remove(page);
    await remove(secretOf(name)).catch(unlessNoSecret);
    await remove({ namespace: linksNamespace, service: name, id: recordId });
  } finally {
    await leadership.close();
  }
  // Empty services are forgotten after a day anyway, so a token without this right does no harm.
  const services = servicesOfLink(name).map((service) => ({ namespace: linksNamespace, service }));
  for (const { namespace, service } of [secretOf(name), ...services])
    await registry.call({ method: "DELETE", path: servicePath(namespace, service), signal }).catch(() => {});
  return removed;
}

/** Follows these sides, and runs `work` once all are listed. Rejects if one fails before. Closes the wiring. */
async function whenListed(
  wiring: Wiring,
  sides: Wiring["sides"],
  signal: AbortSignal,
  work: () => Promise<void>,
): Promise<void> {
  const workWhenListed = async (over: AbortSignal): Promise<void> => {
    // The attempts go through the hosts of a URL.
    const givenUpAt = clock.now() + 5_000;
    for (; sides.some(({ listing }) => listing.outage !== null); await sleep(clock, 20, over)) {
      const failed = sides.find(({ listing, wasTried }) => wasTried && listing.outage !== null);
      if (failed !== undefined && clock.now() > givenUpAt)
        throw new LinkError(`${failed.side.name} cannot be read: ${failed.listing.outage?.reason}`);
    }
    await work();
  };
  try {
    await untilFirstEnds(signal, [
      workWhenListed,
      ...sides.map((side) => (over: AbortSignal) => side.follow(over)),
    ]);
  } finally {
    wiring.close();
  }
}
