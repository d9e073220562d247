/** `links settle`: an operator says which side is right about keys that differ, and the other side is made equal. */

import { compareText } from "../base/lib/names.ts";
import { isUnder } from "../base/lib/link-prefixes.ts";
import { inParallel } from "../client/lib/in-parallel.ts";
import { parseAddress } from "./address.ts";
import type { LinkContext } from "./context.ts";
import { deleteKeys, mayBeHidden } from "./delete-keys.ts";
import { areEqual, foldersIn, obstacleOf, pairsOf, type Pair } from "./key-comparison.ts";
import { Ledger } from "./ledger.ts";
import { whenListed } from "./list-once.ts";
import type { Step } from "./operations.ts";
import type { LinkRecord } from "./record.ts";
import { Wiring } from "./wiring.ts";

export interface Settlement {
  /** The side whose values stay. `here` is this cluster. */
  readonly keep: "here" | "there";
  readonly names: readonly string[];
  readonly arePrefixes: boolean;
  /** Whether a key that the kept side lacks is deleted. */
  readonly mayDelete: boolean;
  /** Whether a prefix may also delete over half of the copied keys. */
  readonly mayDeleteMost: boolean;
  readonly isDryRun: boolean;
}

/** One step for each key that differed: `skip` if it still does. `unknown`: the names that neither side has. */
export async function settleKeys(
  context: LinkContext,
  record: LinkRecord,
  { keep, names, arePrefixes, mayDelete, mayDeleteMost, isDryRun }: Settlement,
  signal: AbortSignal,
): Promise<{ readonly steps: readonly Step[]; readonly unknown: readonly string[] }> {
  const { kind } = parseAddress(record.settings.url);
  const covers = (given: string, name: string): boolean =>
    arePrefixes
      ? isUnder(kind, [kind === "zookeeper" ? given.replace(/(?<=.)\/$/, "") : given], name)
      : given === name;
  const wiring = new Wiring(context, record);
  const [here, there] = [wiring.homeKeys!, wiring.old.keys!];
  const [source, target] = keep === "here" ? [here, there] : [there, here];
  const compare = () => {
    const [originals, entries] = [source.listing.entries!, target.listing.entries!];
    const folders = foldersIn(entries);
    const all = [...pairsOf(originals, entries, wiring.isCopiedKey)];
    const pairs = all
      .filter(({ name }) => names.some((given) => covers(given, name)))
      .sort((left, right) => compareText(left.name, right.name));
    const differs = ({ name, original, present }: Pair): boolean =>
      !areEqual(original, present) && (original !== undefined || mayDelete || !folders.has(name));
    return { total: all.length, pairs, different: pairs.filter(differs) };
  };
  const direction = keep === "here" ? "out" : "in";
  const ledger = new Ledger(context.registry, context.name, record.keysDirection);
  const whySpared = async ({ name, original, present }: Pair): Promise<string | null> => {
    const isBehind =
      present !== undefined && (original === undefined || ledger.has(original) || ledger.has(present));
    // A running link may also have copied it since the list, and have taken the older value out of its ledger.
    if (direction !== record.keysDirection && arePrefixes && isBehind)
      return "it may be a change that the link has not copied yet. To undo it, name the key without --prefix";
    if (original !== undefined) return null;
    if (!(await source.side.lacks(name, signal)))
      return `${mayBeHidden}. Give the link's token and --remote- options`;
    return mayDelete ? null : "it would be deleted, which needs --delete";
  };
  const reasons = new Map<string, string | null | undefined>();
  const write = async (pairs: readonly Pair[]): Promise<void> => {
    const puts = pairs.flatMap(({ original, present }) => (original ? [{ copy: original, present }] : []));
    for (const [i, refusal] of (await target.side.put(puts, signal)).entries())
      reasons.set(puts[i]!.copy.id, refusal);
    const keys = pairs.flatMap(({ original, present }) => (original ? [] : [present!])).reverse();
    const ends = { source: source.side, target: target.side, logger: context.logger };
    for (const [i, refusal] of (await deleteKeys(ends, keys, signal)).entries())
      reasons.set(keys[i]!.id, refusal);
  };

  try {
    const { pairs, different } = await whenListed([here, there], signal, async () => {
      const found = compare();
      await ledger.load(signal);
      await inParallel(found.different, async (pair) =>
        reasons.set(pair.name, obstacleOf(pair) ?? (await whySpared(pair))),
      );
      const deleted = found.different.filter(({ name, original }) => !original && !reasons.get(name));
      // A side that has lost its data, and one wrong word, must not cost the last copies.
      if (arePrefixes && !mayDeleteMost && deleted.length > found.total / 2)
        for (const { name } of deleted)
          reasons.set(name, "over half of all keys would be deleted, which needs --yes");
      if (!isDryRun) await write(found.different.filter(({ name }) => !reasons.get(name)));
      return found;
    });
    // A write that loses a race is not refused, so only a new look shows the result.
    if (!isDryRun && different.length > 0)
      for (const { name } of (await whenListed([here, there], signal, async () => compare())).different)
        reasons.set(name, reasons.get(name) ?? "it has changed meanwhile");
    const flow = `keys ${direction}`;
    return {
      steps: different.map(({ name: id, original, present }): Step => {
        const why = reasons.get(id);
        if (why) return { flow, action: "skip", id, why };
        return { flow, action: !original ? "remove" : present ? "update" : "create", id };
      }),
      unknown: names.filter((given) => !pairs.some(({ name }) => covers(given, name))),
    };
  } finally {
    wiring.close();
  }
}
