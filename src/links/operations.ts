/** What is done to a link once: a dry run, its removal, and the removal of the copies of another link. */

import { instancePath, instancesPath, servicePath, type InstanceName } from "../client/cluster/paths.ts";
import type { ServiceList } from "../client/types.ts";
import { recordId } from "../api/diagnosis/links.ts";
import { ledgerService, linksNamespace, servicesOfLink } from "../base/lib/link-marks.ts";
import { secretOf, unlessNoSecret } from "./ledger.ts";
import { LinkError, reasonOf } from "./link-error.ts";
import { takeoverMs } from "./link.ts";
import { whenListed } from "./list-once.ts";
import { rollcall } from "../base/lib/own-command.ts";
import { readRecord, recordFor, removalOf, storePermanently, type LinkRecord } from "./record.ts";
import { isLinkName, type LinkSettings } from "./settings.ts";
import type { LinkContext } from "./context.ts";
import { checkEnds } from "./ends.ts";
import { KnownRegistry } from "./known-registry.ts";
import { Wiring } from "./wiring.ts";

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
  await checkEnds(context, settings, undefined, signal);
  const record = await recordFor(context.registry, context.name, settings, signal);
  const wiring = new Wiring(context, record);
  const steps: Step[] = [];
  await whenListed(wiring.sides, signal, async () => {
    await new KnownRegistry(context, settings, wiring).check(signal);
    for (const one of wiring.flows(record.keysDirection)) {
      const [flow, plan] = [one.name, await one.preview(signal)];
      if (plan === null) throw new LinkError(`A side of "${flow}" failed while it was read.`);
      for (const { copy, present } of plan.puts)
        steps.push({ flow, action: present ? "update" : "create", id: copy.id, why: copy.omitted });
      for (const { id } of plan.removals) steps.push({ flow, action: "remove", id });
      for (const { id } of plan.kept)
        steps.push({ flow, action: "keep", id, why: "its original is missing; it goes after --hold" });
      for (const { id, why } of plan.skipped) steps.push({ flow, action: "skip", id, why });
    }
    for (const { id, owner, value } of wiring.old.keys?.listing.entries?.values() ?? [])
      if (owner === "original" && value.isLeased && value.provider === null)
        steps.push({ flow: "keys in", action: "skip", id, why: "a client holds it, perhaps as a lock" });
  }).finally(() => wiring.close());
  return steps;
}

/**
 * Removes the copies of instances and providers' keys, then the link's record, and notes the removal. Returns the number of copies.
 * `isHereOnly`: the other registry is not asked.
 */
export async function removeLink(
  context: LinkContext,
  record: LinkRecord,
  { isHereOnly, signal }: { readonly isHereOnly: boolean; readonly signal: AbortSignal },
): Promise<number> {
  const { name, registry } = context;
  let removed;
  // So that a process that starts now writes nothing.
  const leadership = await registry.elect(name, { namespace: linksNamespace, ttlMs: takeoverMs, signal });
  try {
    const over = AbortSignal.any([signal, leadership.signal]);
    removed = await removeCopies(
      new Wiring(context, record),
      ({ isHome }) => isHome === true || !isHereOnly,
      over,
    );
    const removal = removalOf(name);
    await storePermanently(registry, removal, {}, { signal });
    const path = instancesPath(linksNamespace, ledgerService(name));
    const pages = (
      await registry.call<ServiceList>({ method: "GET", path, query: "?consistency=linearizable", signal })
    ).body;
    const remove = (place: InstanceName) =>
      registry.call({ method: "DELETE", path: instancePath(place), signal });
    for (const page of pages.instances) if (page.id !== removal.id) await remove(page);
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

/** Removes the copies that another link has left at the other registry. Returns their number. */
export async function removeCopiesOf(
  context: LinkContext,
  record: LinkRecord,
  mark: string,
  signal: AbortSignal,
): Promise<number> {
  const [name = ""] = mark.split("@");
  const { registry } = context;
  const own = isLinkName(name) ? await readRecord(registry, name, signal) : null;
  if (own?.mark === mark)
    throw new LinkError(
      `${mark} is the link ${name} of this cluster. Stop it, and run: ${rollcall} links remove ${name}`,
    );
  const wiring = new Wiring(context, { ...record, mark });
  // A mistyped mark must remove nothing. In Consul it also names a node, which may be a real machine.
  return removeCopies(wiring, ({ isHome }) => isHome !== true, signal, { onlyIfListed: true });
}

async function removeCopies(
  wiring: Wiring,
  isIncluded: Parameters<Wiring["markedFlows"]>[0],
  signal: AbortSignal,
  { onlyIfListed = false } = {},
): Promise<number> {
  let removed = 0;
  const flows = wiring.markedFlows(isIncluded);
  const sides = wiring.sides.filter((side) => flows.some(({ target }) => target === side));
  try {
    // Only one list: a side that is still followed would read Consul's whole catalog again and again meanwhile.
    await whenListed(sides, signal, async () => {});
    const hasCopies = ({ listing }: (typeof sides)[number]): boolean =>
      [...(listing.entries?.values() ?? [])].some(({ owner }) => owner === "this link");
    if (onlyIfListed && !sides.some(hasCopies)) return 0;
    for (const flow of flows)
      removed += await flow.removeCopies(signal).catch((error: unknown) => {
        throw new LinkError(`Not all copies were removed: ${reasonOf(error)}`);
      });
    return removed;
  } finally {
    wiring.close();
  }
}
