/** The only place where a link deletes persistent keys. */

import type { Logger } from "../base/observability/logger.ts";
import { inParallel } from "../client/lib/in-parallel.ts";
import type { KeyEntry, KeySide } from "./keys.ts";
import type { Refusal } from "./side.ts";

interface Ends {
  readonly source: Pick<KeySide, "lacks">;
  readonly target: Pick<KeySide, "name" | "remove">;
  readonly logger: Logger;
}

export const mayBeHidden = "its original is not listed, but may only be hidden from the link";

/** A key also leaves a list when the link loses the right to read it. So the source is first asked for each by name. */
export async function deleteKeys(
  { source, target, logger }: Ends,
  keys: readonly KeyEntry[],
  signal: AbortSignal,
): Promise<readonly Refusal[]> {
  const areGone = await inParallel(keys, ({ id }) => source.lacks(id, signal));
  const gone = keys.filter((_, i) => areGone[i]);
  // Before the write, whose response may be lost.
  for (const { id } of gone) logger.info({ key: id, side: target.name }, "deleting a key");
  const refusals = (await target.remove(gone, signal)).values();
  return areGone.map((isGone) => (isGone ? (refusals.next().value ?? null) : mayBeHidden));
}
