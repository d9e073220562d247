/** Znodes in ZooKeeper or at Rollcall's ZooKeeper port. It uses only one-time watches, which every version has. */

import type { JuteReader, JuteWriter } from "../../base/lib/jute.ts";
import { linkSessionsPath } from "../../base/lib/link-marks.ts";
import {
  copyOfKey,
  isPersistent,
  isShared,
  keyEntry,
  unreadableKey,
  type Key,
  type KeyEntry,
  type KeySide,
} from "../keys.ts";
import type { Remote } from "../remote.ts";
import type { Listener, Owner, Put, Refusal } from "../side.ts";
import { inParallel } from "../../client/lib/in-parallel.ts";
import { clock } from "../../client/lib/clock.ts";
import { Bell } from "../tasks.ts";
import { errors, operations, ZooKeeperSession, type Connection } from "./zookeeper-session.ts";

export interface ZooKeeperSettings {
  /** The subtrees to follow. None is within another. */
  readonly prefixes: readonly string[];
  /** The subtrees in which the link may come to write. */
  readonly written: readonly string[];
  readonly mark: string;
  readonly isHome: boolean;
  /** Whether a key of this name is a provider's only if it has a session. A setting can look like a provider's key. */
  readonly needsLease?: (name: string) => boolean;
}

interface Node {
  readonly data: Buffer | null;
  /** Null if the link may not read the node. */
  readonly stat: Stat | null;
  readonly isProtected: boolean;
  readonly children: readonly string[];
  readonly warning: string | undefined;
}

interface Stat {
  readonly modifiedZxid: bigint;
  /** When a child was last created or deleted. */
  readonly childZxid: bigint;
  readonly version: number;
  readonly aclVersion: number;
  /** 0 for a persistent node. */
  readonly session: bigint;
  /** The number of its next sequential child. */
  readonly nextNumber: number;
}

const notFollowed = ["/zookeeper", linkSessionsPath];
const allRights = 31;
/** The `facts` of a node without data. Java's clients tell that from empty data. */
const withoutData = "null";

/** Each skipped number costs ZooKeeper two writes. A name that is further ahead may well end in a time or an id. */
const skippedNumbers = { max: 100_000, perTransaction: 200 };

/** No watch reports a new ACL. So the nodes that have one are read again, this many at a time. */
const aclChecks = { everyMs: 3_000, nodes: 50 };
/** A server ends the connection at a request of 1 MiB, unless `jute.maxbuffer` was raised. The rest is for the headers. */
const nodeBytesMax = 1024 * 1024 - 64;

const whyUnread: Readonly<Record<number, string>> = {
  [errors.noAuth]: "access is denied. Give credentials, or leave it out with --prefix",
  [errors.quotaExceeded]:
    "there are more znodes than one connection may watch. Name fewer with --prefix and --keys",
};

export class ZooKeeperSide implements KeySide {
  readonly name: string;
  readonly isHome: boolean;
  readonly fit = copyOfKey;
  readonly #settings: ZooKeeperSettings;
  readonly #session: ZooKeeperSession;
  /** The sessions of links, which are the only mark that a znode can have. */
  readonly #owners = new Map<bigint, Owner>();
  /** The session that has its node below `linkSessionsPath`. */
  #markedSession = 0n;
  /** What `follow` has read last. `childZxids`: of each node that has children. */
  #known = { session: 0n, childZxids: new Map<string, bigint>() };
  /** This link's copies in Rollcall, by parent. Rollcall leaves a drained one out of the children of its parent. */
  readonly #copies = new Map<string, Set<string>>();
  /** Makes `follow` read a node again. */
  #reread = (_path: string): void => {};

  constructor(remote: Remote, settings: ZooKeeperSettings) {
    this.name = settings.isHome ? "rollcall keys" : "zookeeper";
    this.isHome = settings.isHome;
    this.#settings = settings;
    this.#session = new ZooKeeperSession(remote);
  }

  async follow(listener: Listener<Key>, signal: AbortSignal): Promise<void> {
    const stop = (): void => this.#session.disconnect();
    signal.addEventListener("abort", stop);
    const connection = await this.#session
      .connection()
      .then((opened) => opened.sync().then(() => opened))
      .finally(() => signal.removeEventListener("abort", stop));
    const children = new Map<string, readonly string[]>();
    const changed = new Set(this.#settings.prefixes);
    /** The node that was read longest ago comes first. */
    const withAcl = new Set<string>();
    let aclsDueAt = clock.now() + aclChecks.everyMs;
    const bell = new Bell();
    let end: Error | null = null;
    void connection.ended.then((reason) => {
      end = reason;
      bell.ring();
    });
    connection.onEvent = this.#reread = (path) => {
      changed.add(path);
      bell.ring();
    };

    for (let isListed = false; ; isListed = true) {
      const paths = [...changed];
      changed.clear();
      // Before and after: a session creates its mark before its copies, and loses all of them at once.
      await this.#readOwners(connection);
      const { found, gone } = await this.#walk(connection, paths, children, signal);
      await this.#readOwners(connection);
      const entries = [...found]
        .filter(([path]) => path !== "/")
        .map(([path, node]) => this.#entryOf(path, node));
      for (const { id, owner } of entries) this.#noteCopy(id, owner === "this link");
      if (isListed) listener.changed(entries, gone);
      else listener.listed(entries, this.#isContinued(connection, found));
      if (!isListed) this.#known = { session: connection.sessionId, childZxids: new Map() };
      for (const path of gone) this.#known.childZxids.delete(path);
      for (const [path, { stat, children }] of found)
        if (stat !== null && children.length > 0) this.#known.childZxids.set(path, stat.childZxid);
      for (const path of [...paths, ...gone]) withAcl.delete(path);
      for (const [path, { isProtected }] of found) if (isProtected) withAcl.add(path);
      do {
        if (changed.size === 0 && end === null) await bell.wait(aclChecks.everyMs, signal);
        if (clock.now() < aclsDueAt) continue;
        aclsDueAt = clock.now() + aclChecks.everyMs;
        for (const path of withAcl.values().take(aclChecks.nodes)) changed.add(path);
      } while (changed.size === 0 && end === null);
      if (end !== null) throw end as Error;
    }
  }

  /** A backup of ZooKeeper has the sessions too. But then the parent of a lost node shows an earlier change than before. */
  #isContinued({ sessionId }: Connection, found: ReadonlyMap<string, Node>): boolean {
    const { session, childZxids } = this.#known;
    const isOlder = ([path, zxid]: [string, bigint]): boolean =>
      (found.get(path)?.stat?.childZxid ?? zxid) < zxid;
    const hasLostRoot = this.#settings.prefixes.some((path) => childZxids.has(path) && !found.has(path));
    return sessionId === session && (this.isHome || !(hasLostRoot || childZxids.entries().some(isOlder)));
  }

  async missingRights(): Promise<readonly string[]> {
    const connection = await this.#session.connection();
    const { prefixes, written } = this.#settings;
    const missing = new Set<string>();
    const needs = (right: string, path: string): void =>
      void missing.add(`The link's user in ZooKeeper needs the right to ${right} ${path}.`);
    for (const path of prefixes) {
      const { error } = await connection.ask("getChildren", (request) => request.text(path).boolean(false));
      if (error === errors.noAuth) needs("read", path);
    }
    for (const root of written.length === 0 ? [] : [linkSessionsPath, ...written]) {
      // The link creates a missing root.
      let [path, trial] = [root, await this.#tryChild(connection, root)];
      while (trial[0] === errors.noNode && path !== "/")
        trial = await this.#tryChild(connection, (path = parentOf(path)));
      if (trial[0] === errors.noAuth) needs("create children of", path);
      else if (trial[1] === errors.noAuth && path === root) needs("delete children of", path);
    }
    return [...missing];
  }

  /** The errors of creating and deleting a child. The second deletion fails, so the transaction changes nothing. */
  #tryChild(connection: Connection, parent: string): Promise<readonly number[]> {
    const [create, remove] = trialChild(parent);
    return transact(connection, [create, remove, remove]);
  }

  #noteCopy(path: string, isCopy: boolean): void {
    if (!this.isHome) return;
    const parent = parentOf(path);
    const siblings = this.#copies.get(parent) ?? new Set();
    if (isCopy) this.#copies.set(parent, siblings.add(path));
    // A drained node that is no copy must not stay listed.
    else if (siblings.delete(path)) this.#reread(parent);
    if (siblings.size === 0) this.#copies.delete(parent);
  }

  /** Reads these nodes and their new descendants, and leaves a watch on each. `children` is what is known so far. */
  async #walk(
    connection: Connection,
    start: readonly string[],
    children: Map<string, readonly string[]>,
    signal: AbortSignal,
  ) {
    const found = new Map<string, Node>();
    const gone: string[] = [];
    const forget = (path: string): void => {
      for (const child of children.get(path) ?? []) forget(child);
      found.delete(path);
      if (children.delete(path)) gone.push(path);
    };
    const isRoot = (path: string): boolean => this.#settings.prefixes.includes(path);
    // Rollcall hides a drained provider from its parent's children, so only the parent can bring a node back.
    for (let level = start.filter((path) => isRoot(path) || children.has(path)); level.length > 0;) {
      signal.throwIfAborted();
      const paths = level.toSorted().reverse();
      const nodes = await inParallel(paths, (path) => this.#read(connection, path, isRoot(path)));
      const listed: string[] = [];
      // Children first, so that their parent has the last word.
      for (const [i, path] of paths.entries()) {
        const node = nodes[i];
        if (!node) {
          this.#noteCopy(path, false);
          forget(path);
          continue;
        }
        const kept = new Set([...node.children, ...(this.#copies.get(path) ?? [])]);
        for (const child of children.get(path) ?? []) if (!kept.has(child)) forget(child);
        children.set(path, [...kept]);
        found.set(path, node);
        for (const child of kept) listed.push(child);
      }
      level = listed.filter((path) => !children.has(path));
    }
    return { found, gone: gone.filter((path) => !found.has(path)) };
  }

  async #read(connection: Connection, path: string, isRoot: boolean): Promise<Node | null> {
    /** What to return for a request without a result. */
    let missing: Node | null = null;
    const ask = async (
      operation: "exists" | "getData" | "getChildren" | "getAcl",
    ): Promise<JuteReader | null> => {
      const { error, body } = await connection.ask(operation, (request) =>
        operation === "getAcl" ? request.text(path) : request.text(path).boolean(true),
      );
      if (error === errors.none) return body;
      // Rollcall shows a provider's node to a token that may read its service, but not its ACL.
      if (error === errors.noNode || (error === errors.noAuth && operation === "getAcl")) return null;
      if (error === errors.noAuth && path !== "/") {
        missing = { data: null, stat: null, isProtected: true, children: [], warning: undefined };
        return null;
      }
      throw new Error(`${path} cannot be read: ${whyUnread[error] ?? `error ${error}`}`);
    };
    // Only this watch fires when a missing node is created.
    if (isRoot && (await ask("exists")) === null) return missing;
    const content = await ask("getData");
    if (content === null) return missing;
    const [data, stat] = [content.bufferOrNull(), readStat(content)];
    const isLeaf = stat.session !== 0n;
    const [names, acl] = await Promise.all([isLeaf ? null : ask("getChildren"), ask("getAcl")]);
    if (names === null && !isLeaf) return missing;
    const rights = acl?.list(() => `${acl.int()} ${acl.text()}:${acl.text()}`);
    const children = names?.list(() => `${path === "/" ? "" : path}/${names.text()}`) ?? [];
    return {
      data: data && Buffer.from(data),
      stat,
      isProtected: rights?.includes(`${allRights} world:anyone`) === false,
      children: children.filter((child) => !notFollowed.includes(child)),
      warning: this.isHome ? undefined : await counterWarning(connection, path, children),
    };
  }

  async #readOwners(connection: Connection): Promise<void> {
    const { error, body } = await connection.ask("getChildren", (request) =>
      request.text(linkSessionsPath).boolean(false),
    );
    if (error !== errors.none) return;
    for (const name of body.list(() => body.text())) {
      const [, mark, session] = /^(.*)-([\da-f]{1,16})$/.exec(name) ?? [];
      if (session === undefined) continue;
      this.#owners.set(
        BigInt.asIntN(64, BigInt(`0x${session}`)),
        mark === this.#settings.mark ? "this link" : "another link",
      );
    }
  }

  #entryOf(name: string, { data, stat, isProtected, warning }: Node): KeyEntry {
    if (stat === null) return unreadableKey(name, "the link may not read it, or anything below it");
    const [bytes, facts] = data === null ? [Buffer.alloc(0), withoutData] : [data, ""];
    const isLeased = stat.session !== 0n;
    const entry = keyEntry(
      { name, bytes, facts, isLeased, isBareNode: !isLeased && bytes.length === 0 },
      {
        version: `${stat.modifiedZxid} ${stat.aclVersion} ${isProtected} ${warning ?? ""}`,
        owner: this.#owners.get(stat.session) ?? "original",
        mayAnnounce: isLeased || !this.#settings.needsLease?.(name),
      },
    );
    if (!isProtected) return { ...entry, warning };
    // A protected value may be a secret. But consumers cannot do without the nodes that providers write.
    const loss =
      isPersistent(entry.value) && !isShared(entry.value)
        ? { unsupported: "it has an ACL, which a copy would not have" }
        : { omitted: "it has an ACL, which its copy does not have" };
    return { ...entry, warning, value: { ...entry.value, ...loss } };
  }

  async lacks(path: string): Promise<boolean> {
    const connection = await this.#session.connection();
    await connection.sync();
    const { error } = await connection.ask("getData", (request) => request.text(path).boolean(false));
    return error === errors.noNode;
  }

  async put(puts: readonly Put<Key>[]): Promise<readonly Refusal[]> {
    const connection = await this.#session.connection();
    if (puts.some(({ copy }) => copy.value.provider !== null)) await this.#markSession(connection);
    if (!this.isHome) await this.#raiseCounters(connection, puts);
    const refusals = await inParallel(puts, async ({ copy: { value }, present }) => {
      if (Buffer.byteLength(value.name) + value.bytes.length > nodeBytesMax)
        return "it is too large for a request of 1 MiB";
      if (present === undefined)
        return refusalFor(await this.#create(connection, value.name, dataOf(value), value.provider !== null));
      const stat = await this.#statIfUnchanged(connection, present);
      if (stat === null) return null;
      if (stat.session !== 0n && (stat.session !== connection.sessionId || isPersistent(value)))
        return this.#takeOver(connection, value, stat);
      const set = await connection.ask("setData", (request) =>
        request.text(value.name).buffer(dataOf(value)).int(stat.version),
      );
      return refusalFor(set.error);
    });
    // No watch reports a write to a drained copy.
    for (const { copy } of puts) {
      if (!this.isHome || copy.value.provider === null) continue;
      this.#noteCopy(copy.id, true);
      for (const path of [parentOf(copy.id), copy.id]) this.#reread(path);
    }
    return refusals;
  }

  /**
   * ZooKeeper numbers a sequential node by how many children its parent has had. It has not seen the items that a queue
   * consumed before they were copied, so it would put new items ahead of the copies, and then fail with `NodeExists`.
   */
  async #raiseCounters(connection: Connection, puts: readonly Put<Key>[]): Promise<void> {
    const numbered = puts
      .filter(({ copy, present }) => present === undefined && isPersistent(copy.value))
      .flatMap(({ copy }) => (/0\d{9}$/.test(copy.id) ? [copy.id] : []));
    await inParallel([...Map.groupBy(numbered, parentOf)], async ([parent, paths]) => {
      const stat = await statOf(connection, parent);
      const next = stat?.nextNumber ?? 0;
      const gaps = paths.map((path) => Number(path.slice(-10)) + 1 - next - paths.length);
      const gap = Math.max(...gaps.filter((one) => one <= skippedNumbers.max));
      if (gap > 0 && stat === null) await this.#create(connection, parent, Buffer.alloc(0), false);
      for (let left = gap; left > 0; left -= skippedNumbers.perTransaction) {
        const length = Math.min(left, skippedNumbers.perTransaction);
        const failed = await transact(connection, Array.from({ length }, () => trialChild(parent)).flat());
        // `counterWarning` reports a counter that stays behind.
        if (failed.length > 0) return;
      }
    });
  }

  async remove(copies: readonly KeyEntry[]): Promise<readonly Refusal[]> {
    const connection = await this.#session.connection();
    return inParallel(copies, async (copy) => {
      const stat = await this.#statIfUnchanged(connection, copy);
      if (stat === null) return null;
      return refusalFor(
        (await connection.ask("delete", (request) => request.text(copy.id).int(stat.version))).error,
      );
    });
  }

  /** Pings keep this session. The nodes of the link that worked before must move to it before their session ends. */
  async keepAlive(copies: readonly KeyEntry[]): Promise<void> {
    const connection = await this.#session.connection();
    await this.#markSession(connection);
    await inParallel(copies, async (copy) => {
      const stat = await this.#statIfUnchanged(connection, copy);
      if (stat !== null && stat.session !== connection.sessionId)
        await this.#takeOver(connection, copy.value, stat);
    });
  }

  async cleanUp(): Promise<void> {
    const connection = await this.#session.connection();
    const own = [...this.#owners]
      .filter(([, owner]) => owner === "this link")
      .map(([session]) => this.#markOf(session));
    // The parent stays if another link uses it.
    for (const path of [...own, linkSessionsPath])
      await connection.ask("delete", (request) => request.text(path).int(-1));
  }

  close(): void {
    this.#session.disconnect();
  }

  async #markSession(connection: Connection): Promise<void> {
    if (this.#markedSession === connection.sessionId) return;
    const path = this.#markOf(connection.sessionId);
    const refusal = refusalFor(await this.#create(connection, path, Buffer.alloc(0), true));
    if (refusal !== null) throw new Error(`${path} cannot be created: ${refusal}`);
    this.#markedSession = connection.sessionId;
  }

  #markOf(session: bigint): string {
    return `${linkSessionsPath}/${this.#settings.mark}-${BigInt.asUintN(64, session).toString(16)}`;
  }

  /** Creates missing parents too. Returns the error. */
  async #create(
    connection: Connection,
    path: string,
    data: Buffer | null,
    isEphemeral: boolean,
  ): Promise<number> {
    const create = async (): Promise<number> =>
      (await connection.ask("create", (request) => writeCreate(request, path, data, isEphemeral))).error;
    const [error, parent] = [await create(), parentOf(path)];
    if (error !== errors.noNode || parent === "/") return error;
    const ofParent = await this.#create(connection, parent, Buffer.alloc(0), false);
    return ofParent === errors.none || ofParent === errors.nodeExists ? create() : ofParent;
  }

  /** One transaction, so that no reader finds the node missing. */
  async #takeOver(connection: Connection, key: Key, { version }: Stat): Promise<Refusal> {
    const results = await transact(connection, [
      ["delete", (request) => request.text(key.name).int(version)],
      ["create", (request) => writeCreate(request, key.name, dataOf(key), !isPersistent(key))],
    ]);
    return refusalFor(results.find((error) => error !== errors.none) ?? errors.none);
  }

  /** A node that was deleted and created again starts at the same version, so only its zxid identifies it. */
  async #statIfUnchanged(connection: Connection, { id, version }: KeyEntry): Promise<Stat | null> {
    const stat = await statOf(connection, id);
    if (stat !== null && version.startsWith(`${stat.modifiedZxid} ${stat.aclVersion} `)) return stat;
    this.#reread(id);
    return null;
  }
}

async function statOf(connection: Connection, path: string): Promise<Stat | null> {
  const { error, body } = await connection.ask("exists", (request) => request.text(path).boolean(false));
  return error === errors.none ? readStat(body) : null;
}

/** For a parent whose next sequential child would not sort last. The counter is read after the children, as it only grows. */
async function counterWarning(
  connection: Connection,
  parent: string,
  children: readonly string[],
): Promise<string | undefined> {
  const last = children.reduce((max, path) => Math.max(max, Number(/\D(0\d{9})$/.exec(path)?.[1] ?? -1)), -1);
  const stat = last < 0 ? null : await statOf(connection, parent);
  if (stat === null || stat.nextNumber > last) return undefined;
  return `ZooKeeper would put new sequential children before number ${last}. If this is a queue, empty it before it moves back`;
}

/** The steps that create a child and delete it again. No reader ever finds it. */
function trialChild(parent: string) {
  const path = `${parent === "/" ? "" : parent}/rollcall-trial`;
  return [
    ["create", (request: JuteWriter) => writeCreate(request, path, null, false)],
    ["delete", (request: JuteWriter) => request.text(path).int(-1)],
  ] as const;
}

/** Returns the error of each step, or nothing if all have succeeded. */
async function transact(
  connection: Connection,
  steps: readonly (readonly ["create" | "delete", (request: JuteWriter) => JuteWriter])[],
): Promise<readonly number[]> {
  const { error, body } = await connection.ask("multi", (request) => {
    for (const [operation, write] of steps) write(request.int(operations[operation]).boolean(false).int(-1));
    return request.int(-1).boolean(true).int(-1);
  });
  if (error !== errors.none) return [error];
  const results: number[] = [];
  // After a failure, each step has a header of the type -1, and its error twice.
  while (body.int() === -1 && !body.boolean()) results.push([body.int(), body.int()][1]!);
  return results;
}

function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/")) || "/";
}

function dataOf({ bytes, facts }: Key): Buffer | null {
  return facts === withoutData && bytes.length === 0 ? null : bytes;
}

function writeCreate(
  request: JuteWriter,
  path: string,
  data: Buffer | null,
  isEphemeral: boolean,
): JuteWriter {
  return request
    .text(path)
    .buffer(data)
    .int(1)
    .int(allRights)
    .text("world")
    .text("anyone")
    .int(isEphemeral ? 1 : 0);
}

function readStat(body: JuteReader): Stat {
  const [, modifiedZxid] = [body.long(), body.long(), body.long(), body.long()];
  const [version, childChanges, aclVersion] = [body.int(), body.int(), body.int()];
  const [session, , children, childZxid] = [body.long(), body.int(), body.int(), body.long()];
  // `cversion` counts creations and deletions, and wraps around.
  return {
    modifiedZxid,
    childZxid,
    version,
    aclVersion,
    session,
    nextNumber: (childChanges + children) >>> 1,
  };
}

function refusalFor(error: number): Refusal {
  const settled: readonly number[] = [errors.none, errors.noNode, errors.nodeExists, errors.badVersion];
  if (settled.includes(error)) return null;
  if (error === errors.noAuth) return "access is denied";
  return error === errors.notEmpty ? "it has children that are no copies" : `ZooKeeper error ${error}`;
}
