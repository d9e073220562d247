/** Requests that read nodes, and those about watches. */

import type { Key } from "../../state/keyspace/model.ts";
import { consumedBy } from "../common/keys/consumer-keys.ts";
import type { ReadBudget } from "../common/read-budget.ts";
import { ResponseCache } from "../../serving/reads/response-cache.ts";
import { hasPermission, permissions, shownAccessList, writeAccessList } from "./access-lists.ts";
import { ChildChanges } from "./child-changes.ts";
import { ChildNames } from "./child-names.ts";
import type { Client } from "./client.ts";
import { ZooKeeperError } from "./errors.ts";
import { JuteWriter, type JuteReader } from "../../base/lib/jute.ts";
import { mustReadData, mustSee, seesNode } from "./node-rights.ts";
import { operations } from "./operations.ts";
import {
  childrenOf,
  dataOf,
  descendantCount,
  ephemeralsOf,
  nodeAt,
  rpcxRange,
  writeChildren,
  writeStat,
} from "./tree.ts";
import { watchEvents } from "./node-events.ts";
import { allKinds, watchKinds, type Watcher } from "./watch-table.ts";
import type { Watches } from "./watches.ts";
import { awaitsProvider } from "./restored-nodes.ts";

export interface Reader extends Client {
  readonly watches: Watches;
  readonly watcher: Watcher;
  readonly budget: ReadBudget;
}

/** More would take more memory than a client should have. */
const watchesMax = 100_000;

/** Nothing may happen between reading a node and watching it, so this does not wait. */
export function serveRead(reader: Reader, operation: number, request: JuteReader, writer: JuteWriter): void {
  const { registry, session, identities } = reader;
  switch (operation) {
    case operations.exists:
    case operations.getData:
    case operations.getChildren:
    case operations.getChildren2:
    case operations.getAcl:
    case operations.getAllChildrenNumber:
      return readNode(reader, operation, request, writer);
    case operations.getEphemerals: {
      const prefix = request.text().trim();
      const lease = registry.lease(session.name);
      const paths = lease === null ? [] : ephemeralsOf(lease);
      reader.budget.visited(paths.length);
      const found = paths.filter((path) => path.startsWith(prefix));
      return void writer.list(found, (path) => writer.text(path));
    }
    case operations.sync:
      return void writer.text(request.text());
    case operations.whoAmI:
      return void writer.list(identities.all, ({ scheme, id }) =>
        writer.text(scheme).text(scheme === "digest" ? id.replace(/:.*/s, "") : id),
      );
    case operations.setWatches:
    case operations.setWatches2:
      return watchAgain(reader, operation, request);
    case operations.addWatch:
    case operations.checkWatches:
    case operations.removeWatches:
      return changeWatches(reader, operation, request, writer);
    default:
      throw new ZooKeeperError("unimplemented");
  }
}

function readNode(reader: Reader, operation: number, request: JuteReader, writer: JuteWriter): void {
  const { caller, registry, identities, budget } = reader;
  const path = request.text();
  const what = watchedBy.get(operation);
  const isWatched = what !== undefined && request.boolean();
  const node = nodeAt(registry, path);
  const { read, admin } = permissions;
  const needed = operation === operations.getAcl ? read | admin : read;
  if (node !== null && !hasPermission(registry, path, needed, identities)) throw new ZooKeeperError("noAuth");
  if (operation === operations.getAcl || operation === operations.getAllChildrenNumber) mustSee(caller, path);
  if (operation === operations.getData && node !== null) mustReadData(caller, node);
  // A missing node can be watched too, until it is created.
  if (isWatched && (node !== null || operation === operations.exists)) watch(reader, path, what);
  if (node === null) throw new ZooKeeperError("noNode");
  // Some providers create their node only if it does not exist. Consumers read lists and data, and keep finding it.
  if (operation === operations.exists && !isWatched && awaitsProvider(registry, node))
    throw new ZooKeeperError("noNode");
  switch (operation) {
    case operations.getData:
      writer.buffer(dataOf(registry, node));
      break;
    case operations.getChildren:
    case operations.getChildren2: {
      const [cache, name] = [caller.core.shared(ResponseCache), `zookeeper ${operation} ${path}`];
      const encoded =
        cache.find(caller, name) ??
        cache.keep(caller, name, registry.revision, {
          consumed: consumedBy(caller, rpcxRange(path) ?? childrenOf(path)),
          encoded: encodeChildren(reader, operation, node, path),
        });
      return void writer.raw(encoded);
    }
    case operations.getAcl:
      writeAccessList(writer, shownAccessList(registry, path, identities));
      break;
    case operations.getAllChildrenNumber: {
      const count = descendantCount(registry, path);
      budget.visited(count);
      return void writer.int(count);
    }
  }
  budget.visited(writeStat(writer, registry, node, node.value.length));
}

function encodeChildren(
  { caller, registry, budget }: Reader,
  operation: number,
  node: Key,
  path: string,
): Uint8Array {
  const writer = new JuteWriter();
  const isVisible = caller.rights.isLimited ? (child: Key): boolean => seesNode(caller, child) : null;
  budget.visited(writeChildren(writer, caller.core.shared(ChildNames), registry, path, isVisible));
  if (operation === operations.getChildren2) writeStat(writer, registry, node, node.value.length);
  return writer.bytes();
}

/** The reads that can set a watch, and on what. */
const watchedBy = new Map<number, number>([
  [operations.exists, watchKinds.data],
  [operations.getData, watchKinds.data],
  [operations.getChildren, watchKinds.children],
  [operations.getChildren2, watchKinds.children],
]);

function watch({ watches, watcher }: Reader, path: string, what: number): void {
  if (watches.table.pathsOf(watcher).size >= watchesMax) throw new ZooKeeperError("quotaExceeded");
  watches.add(watcher, path, what);
}

function changeWatches(reader: Reader, operation: number, request: JuteReader, writer: JuteWriter): void {
  const { watches, watcher } = reader;
  const [path, kind] = [request.text(), request.int()];
  if (operation === operations.addWatch) {
    if (kind !== 0 && kind !== 1) throw new ZooKeeperError("badArguments");
    watch(reader, path, kind === 0 ? watchKinds.persistent : watchKinds.persistentRecursive);
    // Clients read an error code here too.
    return void writer.int(0);
  }
  const what = ofType.get(kind);
  if (what === undefined) throw new ZooKeeperError("badArguments");
  if (!watches.table.has(watcher, path, what)) throw new ZooKeeperError("noWatcher");
  if (operation === operations.removeWatches) watches.table.remove(watcher, path, what);
}

/** ZooKeeper's `WatcherType`. */
const ofType = new Map<number, number>([
  [1, watchKinds.children],
  [2, watchKinds.data],
  [3, allKinds],
  [4, watchKinds.persistent],
  [5, watchKinds.persistentRecursive],
]);

/**
 * A client has connected again and names its watches. It now gets the changes since the last revision that it has
 * seen.
 */
function watchAgain(reader: Reader, operation: number, request: JuteReader): void {
  const { registry, watcher } = reader;
  const given = Number(request.long());
  // A zxid from another cluster says nothing about these nodes.
  const seen = given > registry.revision ? -1 : given;
  const readPaths = (): readonly string[] => request.list(() => request.text());
  const [ofData, ofExistence, ofChildren] = [readPaths(), readPaths(), readPaths()];
  const [persistent, recursive] =
    operation === operations.setWatches2 ? [readPaths(), readPaths()] : [[], []];
  const childChanges = reader.caller.core.shared(ChildChanges);

  for (const path of ofData) {
    const node = nodeAt(registry, path);
    if (node === null) watcher.notify(watchEvents.deleted, path, registry.revision);
    else if (node.modRevision > seen) watcher.notify(watchEvents.dataChanged, path, registry.revision);
    else watch(reader, path, watchKinds.data);
  }
  for (const path of ofExistence) {
    if (nodeAt(registry, path) !== null) watcher.notify(watchEvents.created, path, registry.revision);
    else watch(reader, path, watchKinds.data);
  }
  for (const path of ofChildren) {
    if (nodeAt(registry, path) === null) watcher.notify(watchEvents.deleted, path, registry.revision);
    else if (childChanges.hasChanged(path, seen))
      watcher.notify(watchEvents.childrenChanged, path, registry.revision);
    else watch(reader, path, watchKinds.children);
  }
  for (const path of persistent) watch(reader, path, watchKinds.persistent);
  for (const path of recursive) watch(reader, path, watchKinds.persistentRecursive);
}
