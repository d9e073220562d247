/** Znodes in ZooKeeper or at Rollcall's ZooKeeper port. It uses only one-time watches, which every version has. */

import type { JuteReader, JuteWriter } from "../../base/lib/jute.ts";
import { linkSessionsPath } from "../../base/lib/link-marks.ts";
import { copyOfKey, keyEntry, type Key, type KeyEntry } from "../keys.ts";
import type { Remote } from "../remote.ts";
import type { Listener, Owner, Put, Refusal, Target } from "../side.ts";
import { Bell, inParallel } from "../tasks.ts";
import { errors, operations, ZooKeeperSession, type Connection } from "./zookeeper-session.ts";

export interface ZooKeeperSettings {
  /** The subtrees to follow. None is within another. */
  readonly prefixes: readonly string[];
  readonly mark: string;
  readonly isHome: boolean;
  /** Whether a lasting node is copied, so that its ACL matters. */
  readonly isCopied: (path: string) => boolean;
}

interface Node {
  readonly bytes: Buffer;
  readonly stat: Stat;
  readonly isProtected: boolean;
  readonly children: readonly string[];
}

interface Stat {
  readonly modifiedZxid: bigint;
  readonly version: number;
  /** 0 for a lasting node. */
  readonly session: bigint;
}

const notFollowed = ["/zookeeper", linkSessionsPath];
const allRights = 31;

export class ZooKeeperSide implements Target<Key> {
  readonly name: string;
  readonly isHome: boolean;
  readonly fit = copyOfKey;
  readonly #settings: ZooKeeperSettings;
  readonly #session: ZooKeeperSession;
  /** The sessions of links, which are the only mark that a znode can have. */
  readonly #owners = new Map<bigint, Owner>();
  /** The session that has its node below `linkSessionsPath`. */
  #markedSession = 0n;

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
      .finally(() => signal.removeEventListener("abort", stop));
    const children = new Map<string, readonly string[]>();
    const changed = new Set(this.#settings.prefixes);
    const bell = new Bell();
    let end: Error | null = null;
    void connection.ended.then((reason) => {
      end = reason;
      bell.ring();
    });
    connection.onEvent = (path) => {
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
      if (isListed) listener.changed(entries, gone);
      else listener.listed(entries);
      while (changed.size === 0 && end === null) await bell.wait(Number.POSITIVE_INFINITY, signal);
      if (end !== null) throw end as Error;
    }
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
          forget(path);
          continue;
        }
        const kept = new Set(node.children);
        for (const child of children.get(path) ?? []) if (!kept.has(child)) forget(child);
        children.set(path, node.children);
        found.set(path, node);
        for (const child of node.children) listed.push(child);
      }
      level = listed.filter((path) => !children.has(path));
    }
    return { found, gone: gone.filter((path) => !found.has(path)) };
  }

  async #read(connection: Connection, path: string, isRoot: boolean): Promise<Node | null> {
    const ask = async (
      operation: "exists" | "getData" | "getChildren" | "getAcl",
    ): Promise<JuteReader | null> => {
      const { error, body } = await connection.ask(operation, (request) =>
        operation === "getAcl" ? request.text(path) : request.text(path).boolean(true),
      );
      if (error === errors.noNode) return null;
      if (error === errors.none) return body;
      const hint =
        error === errors.noAuth
          ? "access is denied. Give credentials, or leave it out with --prefix"
          : `error ${error}`;
      throw new Error(`${path} cannot be read: ${hint}`);
    };
    // Only this watch fires when a missing node is created.
    if (isRoot && (await ask("exists")) === null) return null;
    const data = await ask("getData");
    if (data === null) return null;
    const [bytes, stat] = [Buffer.from(data.buffer()), readStat(data)];
    if (stat.session !== 0n) return { bytes, stat, isProtected: false, children: [] };
    const [names, acl] = await Promise.all([
      ask("getChildren"),
      this.#settings.isCopied(path) ? ask("getAcl") : null,
    ]);
    if (names === null) return null;
    const rights = acl?.list(() => `${acl.int()} ${acl.text()}:${acl.text()}`);
    const children = names.list(() => `${path === "/" ? "" : path}/${names.text()}`);
    return {
      bytes,
      stat,
      isProtected: rights?.includes(`${allRights} world:anyone`) === false,
      children: children.filter((child) => !notFollowed.includes(child)),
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

  #entryOf(name: string, { bytes, stat, isProtected }: Node): KeyEntry {
    const isLeased = stat.session !== 0n;
    const unsupported = isProtected ? "it has an ACL, which a copy would not have" : undefined;
    return keyEntry(
      { name, bytes, facts: "", isLeased, isBareNode: !isLeased && bytes.length === 0, unsupported },
      {
        version: `${stat.modifiedZxid} ${isProtected}`,
        owner: this.#owners.get(stat.session) ?? "original",
        mayAnnounce: true,
      },
    );
  }

  async put(puts: readonly Put<Key>[]): Promise<readonly Refusal[]> {
    const connection = await this.#session.connection();
    if (puts.some(({ copy }) => copy.value.provider !== null)) await this.#markSession(connection);
    return inParallel(puts, async ({ copy: { value }, present }) => {
      if (present === undefined)
        return refusalFor(await this.#create(connection, value.name, value.bytes, value.provider !== null));
      const stat = await this.#statIfUnchanged(connection, present);
      if (stat === null) return null;
      if (stat.session !== 0n && stat.session !== connection.sessionId)
        return this.#takeOver(connection, value, stat);
      const set = await connection.ask("setData", (request) =>
        request.text(value.name).buffer(value.bytes).int(stat.version),
      );
      return refusalFor(set.error);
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
  async #create(connection: Connection, path: string, bytes: Buffer, isEphemeral: boolean): Promise<number> {
    const create = async (): Promise<number> =>
      (await connection.ask("create", (request) => writeCreate(request, path, bytes, isEphemeral))).error;
    const [error, parent] = [await create(), path.slice(0, path.lastIndexOf("/"))];
    if (error !== errors.noNode || parent === "") return error;
    const ofParent = await this.#create(connection, parent, Buffer.alloc(0), false);
    return ofParent === errors.none || ofParent === errors.nodeExists ? create() : ofParent;
  }

  /** One transaction, so that no reader finds the node missing. */
  async #takeOver(connection: Connection, { name, bytes }: Key, { version }: Stat): Promise<Refusal> {
    const next = (request: JuteWriter, operation: number): JuteWriter =>
      request
        .int(operation)
        .boolean(operation < 0)
        .int(-1);
    const { error } = await connection.ask("multi", (request) => {
      next(request, operations.delete).text(name).int(version);
      return next(writeCreate(next(request, operations.create), name, bytes, true), -1);
    });
    return refusalFor(error);
  }

  /** A node that was deleted and created again starts at the same version, so only its zxid identifies it. */
  async #statIfUnchanged(connection: Connection, { id, version }: KeyEntry): Promise<Stat | null> {
    const { error, body } = await connection.ask("exists", (request) => request.text(id).boolean(false));
    const stat = error === errors.none ? readStat(body) : null;
    return stat !== null && version.startsWith(`${stat.modifiedZxid} `) ? stat : null;
  }
}

function writeCreate(request: JuteWriter, path: string, bytes: Buffer, isEphemeral: boolean): JuteWriter {
  return request
    .text(path)
    .buffer(bytes)
    .int(1)
    .int(allRights)
    .text("world")
    .text("anyone")
    .int(isEphemeral ? 1 : 0);
}

function readStat(body: JuteReader): Stat {
  const [, modifiedZxid] = [body.long(), body.long(), body.long(), body.long()];
  const [version] = [body.int(), body.int(), body.int()];
  return { modifiedZxid, version, session: body.long() };
}

function refusalFor(error: number): Refusal {
  const settled: readonly number[] = [errors.none, errors.noNode, errors.nodeExists, errors.badVersion];
  if (settled.includes(error)) return null;
  if (error === errors.noAuth) return "access is denied";
  return error === errors.notEmpty ? "it has children that are no copies" : `ZooKeeper error ${error}`;
}
