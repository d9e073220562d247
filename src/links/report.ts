/** Sums up the sides and flows of a link as the report that it registers. */

import {
  acknowledgedMax,
  type KeysDirection,
  type LinkReport,
  type ReportedNote,
} from "../api/diagnosis/links.ts";
import { compareText, joinNames } from "../base/lib/names.ts";
import { cut, fitted, leftIn, remainsFrom, sampleOf } from "./remains.ts";
import { digestOf } from "./side.ts";
import type { Wiring } from "./wiring.ts";

/** What the working process knows besides its sides and flows. */
export interface WorkerState {
  readonly keysDirection: KeysDirection;
  readonly missingRights: readonly string[] | null;
  /** The digests of notes. */
  readonly acknowledged: ReadonlySet<string>;
}

/**
 * A provider gets a new id with each deployment, so the digest of its note has its service instead. That of a key that
 * differs covers its values, so an acknowledgement ends when one of them changes.
 */
function notesOf(wiring: Wiring, { keysDirection, acknowledged }: WorkerState) {
  const all = (["skipped", "incomplete"] as const).flatMap((kind) =>
    wiring.flows(keysDirection).flatMap(({ name, lastPlan }) =>
      (lastPlan?.[kind] ?? []).map(({ id, why, service, values }) => ({
        id,
        why,
        isKey: values !== undefined,
        digest:
          values === undefined
            ? digestOf(name, service ?? id, why)
            : (wiring.ledgers[keysDirection]?.keyed(digestOf(name, id, why, values)) ?? ""),
      })),
    ),
  );
  const { known = [], open = [] } = Object.groupBy(all, ({ digest }) =>
    acknowledged.has(digest) ? "known" : "open",
  );
  return { known, open };
}

/** The digests that `links acknowledge` adds to the record if no key is named. One beyond the limit tells it that there are too many. */
export function unacknowledgedIn(wiring: Wiring, workerState: WorkerState): readonly string[] {
  const digests = new Set(
    notesOf(wiring, workerState).open.flatMap(({ digest, isKey }) => (isKey ? [] : digest)),
  );
  return [...digests].sort().slice(0, acknowledgedMax + 1);
}

/** `epochOf` turns a time of the link's clock into milliseconds since 1970. */
export function reportOf(
  wiring: Wiring,
  workerState: WorkerState,
  epochOf: (time: number) => number,
): LinkReport {
  const { keysDirection, missingRights } = workerState;
  const flows = wiring.flows(keysDirection);
  const failures = [
    ...wiring.sides.map(({ side, listing, wasTried }) => ({
      name: `Reading ${side.name}`,
      failure: wasTried ? listing.outage : null,
    })),
    ...flows.map(({ name, failure }) => ({ name: `Writing ${name}`, failure })),
  ].flatMap(({ name, failure }) =>
    failure ? [{ name, since: epochOf(failure.since), reason: cut(failure.reason) }] : [],
  );
  const { known, open } = notesOf(wiring, workerState);
  const kept = flows.flatMap(({ lastPlan }) => lastPlan?.kept.map(({ id }) => id) ?? []);
  const notes = [
    ...open.map(({ id, why, isKey, digest }) => ({ id, why, ...(isKey && { keyDigest: digest }) })),
    ...kept.map((id) => ({ id, why: "kept, although its original is missing" })),
  ];
  const shorten = ({ id, why, keyDigest }: ReportedNote): ReportedNote => ({
    id: cut(id),
    why: cut(why),
    ...(keyDigest !== undefined && { keyDigest }),
  });
  const counts = flows.map(({ name, lastPlan: plan }) => ({
    name,
    copies: plan?.copies.length ?? 0,
    pending: plan?.pending ?? null,
    held: plan?.kept.length ?? 0,
    skipped: plan?.skipped.length ?? 0,
  }));
  const { old, homeKeys } = wiring;
  const isMove = old.instances !== null || old.keys !== null;
  const left = leftIn(wiring, ({ id }) => homeKeys?.listing.entries?.has(id) !== false);
  const foreign = foreignCopiesIn(wiring);
  return fitted((itemsMax) => ({
    failures,
    comparesBothWays: true,
    flows: counts,
    notes: sampleOf(notes, itemsMax, shorten),
    acknowledged: sampleOf(known, itemsMax, shorten),
    left: isMove
      ? {
          ...remainsFrom(left, itemsMax),
          keysDirection: flows.some(({ name }) => name.startsWith("keys ")) ? keysDirection : null,
        }
      : null,
    missingRights: missingRights?.slice(0, Math.max(1, itemsMax)).map(cut) ?? null,
    foreign: sampleOf(foreign, itemsMax, ([mark, service]) => [cut(mark), cut(service)] as const),
  }));
}

/** They may be left by a link that was renamed, or by a cluster that is gone. In Consul they never expire. */
function foreignCopiesIn({ old }: Wiring): readonly (readonly [mark: string, service: string])[] {
  const found = new Map<string, readonly [string, string]>();
  for (const { owner, mark = "", value } of old.instances?.listing.entries?.values() ?? [])
    if (owner === "another link") found.set(joinNames(mark, value.service), [mark, value.service]);
  return [...found].sort(([left], [right]) => compareText(left, right)).map(([, pair]) => pair);
}
