/**
 * Presence: instances that live as long as a connection of their client.
 *
 * While the connection is open, this member renews them. When it breaks, the member submits that to the
 * cluster: the instances are suspect at once, and expire after their linger time unless the client connects
 * again. The break is the end of the request body, a lost connection, or silence. When the member itself
 * stops, it only says goodbye, and the client has the rest of the TTL to connect elsewhere.
 *
 * Proxies hold back a request body that stays open. Behind one, a client renews by itself and sends only its
 * first line, and the break is a lost connection alone.
 */

import type { ServerResponse } from "node:http";
import { RollcallError } from "../../lib/errors.ts";
import type { Logger } from "../../observability/logger.ts";
import type { PresenceChange } from "../../registry/commands.ts";
import type { RegistryMember, RenewalResult } from "../../replica/registry-member.ts";
import { Places } from "../../serving/overload/places.ts";
import { timeouts } from "../../serving/timeouts.ts";

export interface PresenceLimits {
  readonly sessionsMax: number;
  /** A client that sends nothing for this long is gone. It should send a line at least every 10 s. */
  readonly silenceMsMax: number;
  /** How often silence and due renewals are checked, at least. */
  readonly checkEveryMs: number;
  /**
   * How often a client that renews by itself gets a line, because proxies close silent connections, many
   * after 60 s.
   */
  readonly aliveEveryMs: number;
}

export const defaultPresenceLimits: PresenceLimits = {
  sessionsMax: 10_000,
  silenceMsMax: 15_000,
  checkEveryMs: 1_000,
  aliveEveryMs: 15_000,
};

type PresentInstance = PresenceChange["instances"][number];

/** What the cluster knows about a connection, from its attachment. */
export interface Attachment {
  readonly connection: number;
  readonly instances: readonly PresentInstance[];
  readonly lingerMs: number;
  readonly renewedBy: "member" | "client";
}

/** The open presence connections of this member. */
export class PresenceSessions {
  readonly member: RegistryMember;
  readonly logger: Logger;
  readonly limits: PresenceLimits;
  readonly #places: Places;
  readonly #open = new Set<PresenceSession>();
  #isStopped = false;

  constructor(member: RegistryMember, logger: Logger, limits: PresenceLimits) {
    this.member = member;
    this.logger = logger;
    this.limits = limits;
    this.#places = new Places(limits.sessionsMax);
  }

  get count(): number {
    return this.#open.size;
  }

  /** Takes a place until `response` closes. Throws `overloaded` if there is none. */
  takePlace(response: ServerResponse): void {
    if (this.#isStopped)
      throw new RollcallError("unavailable", "This member is stopping. Connect to another one.");
    if (!this.#places.take(response))
      throw new RollcallError(
        "overloaded",
        `This member already holds ${this.limits.sessionsMax} presence connections. Connect to another one.`,
      );
  }

  start(response: ServerResponse, attachment: Attachment): PresenceSession {
    const session = new PresenceSession(this, response, attachment);
    this.#open.add(session);
    if (this.#isStopped) session.release();
    // The client may have gone while its attachment was committed.
    if (response.destroyed) session.broke("the connection broke");
    else response.once("close", () => session.broke("the connection broke"));
    return session;
  }

  ended(session: PresenceSession): void {
    this.#open.delete(session);
  }

  stop(): void {
    this.#isStopped = true;
    for (const session of this.#open) session.release();
  }
}

export class PresenceSession {
  readonly #sessions: PresenceSessions;
  readonly #response: ServerResponse;
  readonly #attachment: Attachment;
  /** Those whose registration still exists. */
  #instances: readonly PresentInstance[];
  #heardAtMs = performance.now();
  #renewedAtMs = performance.now();
  /** The renewal that is under way. It never rejects. */
  #renewing: Promise<void> | null = null;
  #isOver = false;
  #timer: NodeJS.Timeout;

  constructor(sessions: PresenceSessions, response: ServerResponse, attachment: Attachment) {
    this.#sessions = sessions;
    this.#response = response;
    this.#attachment = attachment;
    this.#instances = attachment.instances;
    this.#timer = this.#checkLater();
  }

  /**
   * Listens to the client until it is gone. Answers each of its lines, so that the client knows that this
   * member is there.
   */
  async follow(lines: AsyncIterable<string>): Promise<void> {
    try {
      for await (const _line of lines) {
        if (this.#isOver) return;
        this.#heardAtMs = performance.now();
        this.#sendAlive();
      }
      this.broke("the client ended the connection");
    } catch (error) {
      this.broke(error instanceof RollcallError ? error.message : "the connection broke");
    }
  }

  /** Not to a client that does not read: the lines would pile up. */
  #sendAlive(): void {
    if (!this.#response.writableNeedDrain) this.#send({ type: "alive" });
  }

  /** The client is gone. */
  broke(reason: string): void {
    if (!this.#finish()) return;
    this.#response.end();
    void this.#submitBreak(reason);
  }

  async #submitBreak(reason: string): Promise<void> {
    // If a renewal of this session came after the break in the log, it would bring the instances of a dead
    // client back.
    await this.#renewing;
    const { member, logger } = this.#sessions;
    const { connection, lingerMs } = this.#attachment;
    const instances = this.#instances;
    const command = { kind: "presence", change: "break", instances, connection, lingerMs } as const;
    try {
      await member.submit(command, { timeoutMs: timeouts.writeMsMax, idempotencyKey: null, by: null });
      // A client that ends in good order deregisters first.
      const left = instances.filter((key) => this.#isRegistered(key)).length;
      if (left > 0) logger.info({ connection, instances: left, reason }, "presence connection broke");
    } catch (error) {
      logger.warn(
        { connection, reason, error: (error as Error).message },
        "presence connection broke, but the cluster could not be told: its instances expire after their TTL",
      );
    }
  }

  /** This member stops. The client is alive, and connects to another member. */
  release(): void {
    if (!this.#finish()) return;
    this.#send({ type: "goaway" });
    this.#response.end();
  }

  #checkLater(): NodeJS.Timeout {
    const { checkEveryMs, aliveEveryMs } = this.#sessions.limits;
    const isRenewedHere = this.#attachment.renewedBy === "member";
    const afterMs = isRenewedHere ? Math.min(checkEveryMs, Math.ceil(this.#renewEveryMs())) : aliveEveryMs;
    return setTimeout(() => {
      if (isRenewedHere) this.#check();
      else this.#sendAlive();
      if (!this.#isOver) this.#timer = this.#checkLater();
    }, afterMs);
  }

  #check(): void {
    const nowMs = performance.now();
    if (this.#isSilent(nowMs)) {
      // After a pause of this process, its timers run before it reads what has arrived. So read first, then
      // decide.
      setImmediate(() => this.#isSilent(performance.now()) && this.broke("silence"));
      return;
    }
    const isDue = nowMs - this.#renewedAtMs >= this.#renewEveryMs();
    if (this.#renewing !== null || (!isDue && this.#instances.every((key) => this.#isRegistered(key))))
      return;
    this.#renewing = this.#renew(nowMs).finally(() => (this.#renewing = null));
  }

  #isSilent(nowMs: number): boolean {
    return nowMs - this.#heardAtMs > this.#sessions.limits.silenceMsMax;
  }

  /** A third of the shortest TTL. */
  #renewEveryMs(): number {
    const { registry } = this.#sessions.member;
    const ttls = this.#instances.map(
      (key) => registry.instance(key)?.declared.ttlMs ?? Number.POSITIVE_INFINITY,
    );
    return Math.min(...ttls) / 3;
  }

  /** As far as this member knows. If not, a renewal finds out for certain, and the client is told. */
  #isRegistered(key: PresentInstance): boolean {
    return this.#sessions.member.registry.instance(key)?.incarnation === key.incarnation;
  }

  async #renew(nowMs: number): Promise<void> {
    const renewals = this.#instances.map((key) => ({ key, incarnation: key.incarnation, status: null }));
    const results = await this.#sessions.member.renew(renewals, timeouts.writeMsDefault).catch(() => []);
    if (this.#isOver) return;
    // Renewals that failed for another reason than a lost registration are tried again at the next check.
    if (results.length > 0 && results.every((result) => result.ok || isLost(result)))
      this.#renewedAtMs = nowMs;
    this.#instances = this.#instances.filter((key, i) => {
      const result = results[i];
      if (result === undefined || result.ok || !isLost(result)) return true;
      const { namespace, service, id } = key;
      this.#send({ type: "lost", namespace, service, id, code: result.code });
      return false;
    });
    if (this.#instances.length === 0 && this.#finish()) this.#response.end();
  }

  #send(line: object): void {
    this.#response.write(`${JSON.stringify(line)}\n`);
  }

  /** Returns false if the session was over already. */
  #finish(): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    clearTimeout(this.#timer);
    this.#sessions.ended(this);
    return true;
  }
}

/** The registration is over: there is nothing left to renew. */
function isLost(result: RenewalResult): boolean {
  return !result.ok && (result.code === "not_registered" || result.code === "superseded");
}
