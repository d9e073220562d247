/** Translates the changed keys of one revision to ZooKeeper's watch events. */

import type { Key } from "../../state/keyspace/model.ts";
import { parentOf, pathOf } from "../../state/keyspace/node-names.ts";
import type { MachineView } from "../../state/machine/view.ts";
import type { ListChange } from "../common/keys/drained-providers.ts";
import { linkOfSession } from "./tree.ts";
import { isStandIn } from "../../state/keyspace/ended-sessions.ts";

export const watchEvents = { created: 1, deleted: 2, dataChanged: 3, childrenChanged: 4 } as const;
export type WatchEvent = (typeof watchEvents)[keyof typeof watchEvents];

interface NodeEvent {
  readonly event: WatchEvent;
  readonly node: Key;
  readonly isOnlyInLists?: true | undefined;
}

/** A node that a `multi` deletes and creates again is one change, but two events. */
export function* nodeEventsOf(registry: MachineView, changes: readonly ListChange[]): Generator<NodeEvent> {
  const { created, deleted, dataChanged } = watchEvents;
  /** By path, with the replaced nodes below it. Those are deleted before it, and created after it. */
  const replaced = new Map<string, Key[]>();
  for (const change of changes)
    if (isReplaced(registry, change)) replaced.set(pathOf(change.after!.name), []);
  for (const { before, after, isOnlyInLists } of changes) {
    const node = (after ?? before)!;
    const path = pathOf(node.name);
    const below = replaced.get(path);
    if (below === undefined) {
      const isNew = node.createRevision !== before?.createRevision;
      yield { event: after === null ? deleted : isNew ? created : dataChanged, node, isOnlyInLists };
      continue;
    }
    replaced.delete(path);
    yield { event: deleted, node: before! };
    const ofParent = replaced.get(parentOf(path));
    for (const one of [node, ...below]) {
      if (ofParent === undefined) yield { event: created, node: one };
      else ofParent.push(one);
    }
  }
}

/** A link's copy and a restored node give way without a deletion, or consumers would drop a running provider. */
function isReplaced(registry: MachineView, { before, after }: ListChange): boolean {
  if (before === null || after === null || before.createRevision === after.createRevision) return false;
  if (before.lease === "") return true;
  return !isStandIn(registry.lease(before.lease)) && linkOfSession(registry, before.lease) === null;
}
