/**
 * The connection of a client. Its requests are carried out one after the other, because ZooKeeper promises this
 * order. So a client that sends faster than it is answered has to wait.
 *
 * A client has a session, which outlives the connection. It is a lease: the nodes that end with the session are
 * keys with this lease.
 */

import { randomBytes } from "node:crypto";
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { SharedServer } from "../../ports/http-server.ts";
import type { Policy } from "../../serving/policy.ts";
import { timeouts } from "../../serving/timeouts.ts";
import { runningMember } from "../../ports/server-state.ts";
import { renewalError, submit } from "../../serving/submit.ts";
import { RollcallError } from "../../lib/errors.ts";
import type { RegistryMember, WriteOptions } from "../../replica/registry-member.ts";
import { digestIdentity, type Identity } from "./access-lists.ts";
import { answerCommand, type Figures } from "./commands.ts";
import { allWatchesTold, toldRevision } from "../keys/key-watch.ts";
import { ZooKeeperError, toZooKeeperError, zooKeeperErrors } from "./errors.ts";
import { continueSession } from "./continued-sessions.ts";
import { NoLengthError, requestsFrom } from "./frames.ts";
import { JuteError, JuteReader, JuteWriter } from "../../lib/jute.ts";
import { operationName, operations } from "./operations.ts";
import { answerRead } from "./reads.ts";
import { resumedName, sessionLimits, sessionName } from "./tree.ts";
import type { Watcher, WatchEvent, Watches } from "./watches.ts";
import { readTogether, writeTogether } from "./multi.ts";
import { carryOut, readWrite, type Writer } from "./writes.ts";

/** A member without a leader answers reads for this long, milliseconds. Then clients have to find another one. */
const staleMsMax = 5_000;

/** How long an overloaded member lets a request wait before it looks again, milliseconds. */
const overloadedMs = 50;

/** A client that does not read what it gets is disconnected, bytes. */
const unsentBytesMax = 16 * 1024 * 1024;

/** The numbers of answers that belong to no request. */
const numbers = { event: -1, ping: -2, auth: -4 } as const;

/** The rights that requests need. A node can be about any service, or about none. */
const rights = {
  session: { right: "read", scope: "everything", priority: "high" },
  read: { right: "read", scope: "everything", priority: "read" },
  write: { right: "write", scope: "everything", priority: "registration" },
} as const satisfies Record<string, Policy>;

export interface ZooKeeperPort extends SharedServer {
  /** The connections that have a session, by its name. */
  readonly sessions: Map<string, Connection>;
  readonly figures: Figures;
  watchesOf(member: RegistryMember): Watches;
}

export class Connection implements Watcher {
  readonly #port: ZooKeeperPort;
  readonly #socket: Socket;
  readonly #member: RegistryMember;
  readonly #watches: Watches;
  /** With the token that the client has sent. */
  #headers: { readonly authorization?: string } = {};
  #identities: readonly Identity[];
  /** The name of the session's lease. Empty until the client has said which session it has. */
  #session = "";
  /** The password of a new session that waits for a token. */
  #passwordOfNew: Buffer | null = null;
  /** How often the session had been continued when this connection began. */
  #resumed = 0;
  #timeoutMs = 0;
  #renewedAtMs = 0;
  #isBusy = false;
  #isEnding = false;

  /** Throws a RollcallError if this member cannot serve another client. */
  constructor(port: ZooKeeperPort, socket: Socket) {
    const { member, hub } = runningMember(port.state);
    this.#port = port;
    this.#socket = socket;
    this.#member = member;
    this.#watches = port.watchesOf(member);
    this.#identities = [{ scheme: "ip", id: socket.remoteAddress?.replace(/^::ffff:/, "") ?? "" }];
    hub.takePlace(socket);
    const mark = (revision: number): number | null => (toldRevision(port.core) < revision ? null : 0);
    hub.track({ mark, hasFlushed: () => !socket.writableNeedDrain || socket.destroyed }, socket);
    port.overload.connections.requested(socket, socket, true);
  }

  /** Until the client disconnects. Rejects only because of a bug. */
  async serve(): Promise<void> {
    const socket = this.#socket;
    socket.setTimeout(this.#port.bodyMs, () => socket.destroy());
    try {
      for await (const request of requestsFrom(socket, this.#holdBytes())) {
        this.#isBusy = true;
        const reader = new JuteReader(request);
        await (this.#session === "" ? this.#connect(reader) : this.#answer(reader));
        this.#isBusy = false;
        if (this.#isEnding) break;
        if (socket.writableNeedDrain) await drained(socket);
      }
    } catch (error) {
      if (error instanceof NoLengthError && this.#session === "" && /^[a-z]{4}$/.test(error.bytes))
        socket.write(await this.#answerCommand(error.bytes));
      else if (isBug(error)) throw error;
    } finally {
      this.#watches.forget(this);
      if (this.#port.sessions.get(this.#session) === this) this.#port.sessions.delete(this.#session);
      socket.destroySoon();
    }
  }

  #answerCommand(command: string): Promise<string> {
    const { figures, sessions } = this.#port;
    const [connections, watches] = [sessions.size, this.#watches.count];
    const clientPort = this.#socket.localPort ?? 0;
    return answerCommand(command, { member: this.#member, figures, connections, watches, clientPort });
  }

  /** Answers the present request, and disconnects. The client continues its session elsewhere. */
  end(): void {
    this.#isEnding = true;
    if (!this.#isBusy) this.#socket.destroySoon();
  }

  notify(event: WatchEvent, path: string, revision: number): void {
    const isConnected = 3;
    const head = new JuteWriter().int(numbers.event).long(revision).int(0);
    this.#send(head.int(event).int(isConnected).text(path));
  }

  lost(): void {
    this.end();
  }

  /** Counts the bytes of this request towards the limit for requests that have arrived in part. */
  #holdBytes(): (bytes: number) => void {
    const { others } = runningMember(this.#port.state).bodyMemory;
    const held = others.hold(this.#socket, () => this.#socket.destroy());
    let before = 0;
    return (bytes) => {
      held.add(bytes - before);
      before = bytes;
    };
  }

  #send(answer: JuteWriter): void {
    this.#socket.write(answer.frame());
    if (this.#socket.writableLength > unsentBytesMax) this.#socket.destroy();
  }

  // ------------------------------------------------------------------ the session

  async #connect(request: JuteReader): Promise<void> {
    const [protocol, minRevision, wishedMs] = [request.int(), Number(request.long()), request.int()];
    const [given, password] = [request.long(), request.buffer()];
    const isNew = given === 0n;
    // Like ZooKeeper, so that the client tries another member at once.
    if (this.#member.leader() === null) throw new RollcallError("no_leader", "This member knows no leader.");
    const { timeoutMsMin, timeoutMsMax } = sessionLimits;
    this.#timeoutMs = Math.min(Math.max(wishedMs, timeoutMsMin), timeoutMsMax);
    // A client that comes from another member must find its session, and everything that it has already seen. If that
    // takes too long, the client has to find another member before its session ends.
    const waitMs = Math.min(timeouts.writeMsDefault, this.#timeoutMs / 3);
    await this.#member.read({ consistency: "linearizable", minRevision, waitMs, maxStaleMs: null });
    const session = isNew
      ? { id: BigInt.asUintN(63, randomBytes(8).readBigUInt64BE()), password: randomBytes(16) }
      : { id: given, password };
    this.#session = sessionName(session.id);
    if (isNew) {
      this.#passwordOfNew = session.password;
      await this.#begin();
    }
    const isAlive = isNew || (await this.#resume(password));
    const answer = new JuteWriter()
      .int(protocol)
      .int(isAlive ? this.#timeoutMs : 0)
      .long(isAlive ? session.id : 0)
      .buffer(isAlive ? session.password : Buffer.alloc(16));
    // Old clients do not ask for a session that can only read.
    if (request.hasMore) answer.boolean(false);
    this.#send(answer);
    if (!isAlive) return this.end();
    this.#port.sessions.get(this.#session)?.end();
    this.#port.sessions.set(this.#session, this);
    this.#socket.setTimeout(this.#timeoutMs);
  }

  /** Grants the lease of a new session. With tokens it needs one, which clients send after they have connected. */
  async #begin(): Promise<void> {
    const data = this.#passwordOfNew;
    if (data === null || !this.#mayHaveSession()) return;
    const options = this.#optionsFor(rights.session);
    const lease = { id: this.#session, ttlMs: this.#timeoutMs, atEnd: "delete", data } as const;
    await submit({ member: this.#member, options }, { kind: "grantLease", ...lease });
    this.#passwordOfNew = null;
  }

  #mayHaveSession(): boolean {
    try {
      this.#optionsFor(rights.session);
      return true;
    } catch {
      return false;
    }
  }

  /** Returns whether the session is still there, and belongs to the client. */
  async #resume(password: Buffer): Promise<boolean> {
    const lease = this.#member.registry.lease(this.#session);
    if (lease === null || !password.equals(lease.data)) return false;
    this.#timeoutMs = lease.ttlMs;
    if (!(await this.#renew())) return false;
    await this.#takeOver();
    return true;
  }

  /** From now on nothing is written for the earlier connections of the session, which may be to other members. */
  async #takeOver(): Promise<void> {
    try {
      this.#resumed = await continueSession(this.#member, this.#session);
    } catch (error) {
      // Without space for another key, the client must still keep its session.
      if (!(error instanceof RollcallError && ["storage_full", "too_large"].includes(error.code)))
        throw error;
      this.#resumed = this.#member.registry.key(resumedName(this.#session))?.version ?? 0;
    }
  }

  /** Returns whether the session is still there. */
  async #renew(): Promise<boolean> {
    this.#renewedAtMs = performance.now();
    const renewed = await this.#member.renewLease(this.#session, this.#timeoutMs);
    if (!renewed.ok && renewed.code !== "not_found") throw renewalError(renewed);
    return renewed.ok;
  }

  /** Clients send no pings while they send other requests. */
  #renewInPassing(): void {
    if (this.#passwordOfNew !== null || performance.now() - this.#renewedAtMs < this.#timeoutMs / 6) return;
    // The next request finds out about a failure by itself.
    this.#renew().catch(() => {});
  }

  // ------------------------------------------------------------------ requests

  async #answer(request: JuteReader): Promise<void> {
    const [number, operation] = [request.int(), request.int()];
    const startedAtMs = performance.now();
    this.#port.figures.received += 1;
    const body = new JuteWriter();
    let error = 0;
    try {
      await this.#carryOut(operation, request, body);
    } catch (thrown) {
      const known = toZooKeeperError(thrown);
      if (known === null) throw thrown;
      error = known.code;
      if (error === zooKeeperErrors.sessionExpired || error === zooKeeperErrors.authFailed)
        this.#isEnding = true;
    }
    // ZooKeeper promises that a client is notified of a change before it can read it.
    await allWatchesTold(this.#port.core);
    const answer = new JuteWriter().int(number).long(this.#member.registry.revision).int(error);
    this.#send(error === 0 ? answer.append(body) : answer);
    this.#port.figures.answered(performance.now() - startedAtMs);
    this.#port.state.metrics.httpRequest({
      route: `zookeeper/${operationName(operation)}`,
      method: "POST",
      status: error === 0 ? 200 : 400,
      ms: performance.now() - startedAtMs,
    });
  }

  async #carryOut(operation: number, request: JuteReader, answer: JuteWriter): Promise<void> {
    switch (operation) {
      case operations.ping:
        if (this.#passwordOfNew === null && !(await this.#renew()))
          throw new ZooKeeperError("sessionExpired");
        return;
      case operations.auth:
        return this.#authenticate(request);
      case operations.closeSession: {
        this.#isEnding = true;
        if (this.#passwordOfNew !== null) return;
        const options = this.#optionsFor(rights.session);
        await submit({ member: this.#member, options }, { kind: "revokeLease", id: this.#session });
        return;
      }
      case operations.create:
      case operations.create2:
      case operations.createContainer:
      case operations.delete:
      case operations.setData:
      case operations.setAcl:
      case operations.multi:
        return this.#admitted(rights.write, (options) => this.#write(options, operation, request, answer));
      default:
        return this.#admitted(rights.read, async () => {
          await this.#member.read({
            consistency: operation === operations.sync ? "linearizable" : "local",
            minRevision: null,
            waitMs: timeouts.writeMsDefault,
            maxStaleMs: staleMsMax,
          });
          // A new watch is only for changes that the client does not see now.
          await allWatchesTold(this.#port.core);
          const reader = { ...this.#asker, watches: this.#watches, watcher: this, known: this.#identities };
          if (operation === operations.multiRead) readTogether(reader, request, answer);
          else answerRead(reader, operation, request, answer);
        });
    }
  }

  /** With tokens any scheme will do: the token is the whole text, or the password in `USER:PASSWORD`. */
  async #authenticate(request: JuteReader): Promise<void> {
    request.int();
    const [scheme, credentials] = [request.text(), request.text()];
    this.#headers = { authorization: `Bearer ${credentials.replace(/^[^:]*:/, "")}` };
    const isKnown = scheme === "digest" || scheme === "ip" || !this.#port.state.access.isOpen;
    if (!isKnown || !this.#mayHaveSession()) throw new ZooKeeperError("authFailed");
    if (scheme === "digest") this.#identities = [...this.#identities, digestIdentity(credentials)];
    await this.#begin();
  }

  get #asker(): Writer {
    const identities = this.#port.state.access.isOpen ? this.#identities : null;
    const [session, resumed] = [this.#session, this.#resumed];
    return { registry: this.#member.registry, session, resumed, identities };
  }

  /** Throws a RollcallError if the client may not do this. */
  #optionsFor(policy: Policy): WriteOptions {
    const { access, rateLimits } = this.#port.state;
    const grant = access.grant({ headers: this.#headers, socket: this.#socket }, policy);
    grant.mustReachEverything();
    rateLimits.count({ request: { socket: this.#socket }, response: noHeaders }, policy, grant.by);
    return { timeoutMs: timeouts.writeMsDefault, idempotencyKey: null, by: grant.by };
  }

  /** An overloaded member lets clients wait: each has only one request under way. */
  async #admitted(policy: Policy, handle: (options: WriteOptions) => Promise<void>): Promise<void> {
    const options = this.#optionsFor(policy);
    const hasBegun = this.#passwordOfNew === null;
    if (hasBegun && this.#member.registry.lease(this.#session) === null)
      throw new ZooKeeperError("sessionExpired");
    this.#renewInPassing();
    while (!this.#socket.destroyed) {
      const leave = this.#port.overload.admission.enter(policy.priority);
      if (leave !== null) return handle(options).finally(leave);
      await sleep(overloadedMs);
    }
    throw new RollcallError("overloaded", "The client has disconnected.");
  }

  async #write(
    options: WriteOptions,
    operation: number,
    request: JuteReader,
    answer: JuteWriter,
  ): Promise<void> {
    const member = this.#member;
    if (operation === operations.multi)
      return writeTogether({ member, options }, request, this.#asker, answer);
    const write = readWrite(operation, request, this.#asker);
    const [results = []] = await carryOut({ member, options }, [write], this.#asker);
    write.answer(answer, results, member.registry);
  }
}

/** There is no header to tell a client about its limits. */
const noHeaders = { setHeader: () => {} };

function drained(socket: Socket): Promise<void> {
  return new Promise((resolve) => socket.once("drain", resolve).once("close", resolve));
}

/** Everything else is the fault of the client, or of the network, or tells it to use another member. */
function isBug(error: unknown): boolean {
  const isExpected =
    error instanceof RollcallError || error instanceof JuteError || error instanceof NoLengthError;
  // Errors of sockets have a code.
  return !isExpected && !(error instanceof Error && "code" in error);
}
