/**
 * The session of one connection. A session outlives its connections. It is a lease, and its ephemeral nodes are keys
 * with this lease.
 *
 * With tokens, a client connects first and sends its token afterwards. Until then a new session has no lease.
 */

import { randomBytes } from "node:crypto";
import { LRUCache } from "lru-cache";
import { RollcallError } from "../../base/lib/errors.ts";
import type { Caller, Core } from "../../serving/contract.ts";
import { mayUseLease } from "../../serving/access/lease-owners.ts";
import { renewalError } from "../../serving/member.ts";
import { timeouts } from "../../serving/limits.ts";
import { writerOf } from "./client.ts";
import { continueSession } from "./continued-sessions.ts";
import { ZooKeeperError } from "./errors.ts";
import { resumedName } from "../../state/keyspace/node-names.ts";
import { sessionLimits, sessionName } from "./tree.ts";
import { isServing } from "../../serving/clients/sending-away.ts";
import { standInPassword } from "../../state/keyspace/ended-sessions.ts";
import { removeRestoredNodes } from "./restored-nodes.ts";

/** A third of the timeout may have passed since the last ping, and Java's client pauses up to 2 s before it connects. */
const movableFromMs = 10_000;

export interface SessionRequest {
  /** 0 for a new session. */
  readonly id: bigint;
  readonly password: Buffer;
  readonly timeoutMs: number;
}

/**
 * The sessions whose last connection to this member has shown no valid token. Connecting does not renew them again, so
 * a client whose token was removed cannot keep its locks by reconnecting.
 */
class Unclaimed {
  readonly sessions = new LRUCache<string, true>({ max: 10_000 });
}

export class Session {
  readonly id: bigint;
  readonly password: Buffer;
  readonly timeoutMs: number;
  /** The id of its lease. */
  readonly name: string;
  /** How often it had been continued when this connection began. */
  resumed = 0;
  readonly #core: Core;
  #hasLease: boolean;
  /** Null until the client has shown that it may use the session. */
  #owner: Caller | null = null;
  #isRenewed = false;
  #renewedAtMs = performance.now();

  constructor(core: Core, { id, password, timeoutMs }: SessionRequest, hasLease: boolean) {
    this.#core = core;
    this.id = id;
    this.password = password;
    this.timeoutMs = timeoutMs;
    this.name = sessionName(id);
    this.#hasLease = hasLease;
  }

  /** Resolves with null if the session has expired, or was never one of this cluster. Rejects with a RollcallError. */
  static async open(
    core: Core,
    { id, password, timeoutMs: wishedMs }: SessionRequest,
  ): Promise<Session | null> {
    const { own } = core;
    // Like ZooKeeper, so that the client tries another member at once.
    if (!isServing(own.member))
      throw new RollcallError("no_leader", "This member is out of touch with the leader.");
    const timeoutMs = Math.min(Math.max(wishedMs, sessionLimits.timeoutMsMin), sessionLimits.timeoutMsMax);
    // Afterwards this member has everything that the client can have seen. So a higher zxid is from another cluster,
    // and waiting for it would never end. A slow member must leave the client time to find another one.
    await own.read({ consistency: "linearizable", waitMs: Math.min(timeouts.writeMsDefault, timeoutMs / 3) });
    if (id === 0n) {
      const newId = BigInt.asUintN(63, randomBytes(8).readBigUInt64BE());
      return new Session(core, { id: newId, password: randomBytes(16), timeoutMs }, false);
    }
    const lease = own.view.lease(sessionName(id));
    if (lease === null) return null;
    if (standInPassword(password).equals(lease.data)) await removeRestoredNodes(own, lease);
    if (!password.equals(lease.data)) return null;
    const session = new Session(core, { id, password: Buffer.from(password), timeoutMs: lease.ttlMs }, true);
    return (await session.#continue()) ? session : null;
  }

  /** For a caller with a valid token. Throws `authFailed` if the session belongs to another token. */
  async claim(caller: Caller): Promise<void> {
    const { name, timeoutMs: ttlMs, password: data } = this;
    if (!this.#hasLease) await caller.write({ kind: "grantLease", id: name, ttlMs, atEnd: "delete", data });
    else if (!mayUseLease(caller, caller.view.lease(name)?.owner ?? null))
      throw new ZooKeeperError("authFailed");
    else if (!this.#isRenewed) await this.#renew(caller);
    this.#hasLease = true;
    this.#owner = caller;
    if (this.#core.hasTokens) this.#core.shared(Unclaimed).sessions.delete(name);
  }

  /**
   * Whether the client may be disconnected to spread the load. Not with an ephemeral node: after a disconnect, Curator
   * gives up its leadership, and deletes its instances before it registers them again.
   */
  get canMove(): boolean {
    if (this.timeoutMs < movableFromMs) return false;
    const keys = this.#core.own.view.lease(this.name)?.keys();
    return keys?.every((name) => name === resumedName(this.name)) === true;
  }

  get isClaimed(): boolean {
    return this.#owner !== null;
  }

  /** Throws `sessionExpired` if it has ended. */
  async ping(): Promise<void> {
    if (this.#owner === null) this.mustBeAlive();
    else if (!(await this.#renew(this.#owner))) throw new ZooKeeperError("sessionExpired");
  }

  /** Clients send no pings while they send other requests. Throws `sessionExpired` if it has ended. */
  mustBeAlive(): void {
    if (this.#hasLease && this.#core.own.view.lease(this.name) === null)
      throw new ZooKeeperError("sessionExpired");
    if (this.#owner === null || performance.now() - this.#renewedAtMs < this.timeoutMs / 6) return;
    // The next request finds out about a failure by itself.
    this.#renew(this.#owner).catch(() => {});
  }

  async close(): Promise<void> {
    // `claim` has checked the owner.
    if (this.#owner !== null) await writerOf(this.#owner).write({ kind: "revokeLease", id: this.name });
    else if (this.#hasLease) throw new ZooKeeperError("noAuth");
  }

  /** Returns whether the session is still there. From now on nothing is written for its earlier connections. */
  async #continue(): Promise<boolean> {
    const { own, hasTokens } = this.#core;
    const unclaimed = hasTokens ? this.#core.shared(Unclaimed).sessions : null;
    if (unclaimed?.has(this.name) !== true && !(await this.#renew(own))) return false;
    try {
      this.resumed = await continueSession(this.#core, this.name);
    } catch (error) {
      // Without space for another key, the client must still keep its session.
      if (!(error instanceof RollcallError && ["storage_full", "too_large"].includes(error.code)))
        throw error;
      this.resumed = own.view.key(resumedName(this.name))?.version ?? 0;
    }
    unclaimed?.set(this.name, true);
    return true;
  }

  /** Returns whether the session is still there. */
  async #renew(caller: Caller): Promise<boolean> {
    this.#renewedAtMs = performance.now();
    const renewed = await caller.renewLease(this.name, this.timeoutMs);
    if (!renewed.ok && renewed.code !== "not_found") throw renewalError(renewed);
    this.#isRenewed = renewed.ok;
    return renewed.ok;
  }
}
