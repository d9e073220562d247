/**
 * The connection of a client. ZooKeeper promises that its requests take effect in order, and are answered in order.
 * Writes that follow each other are under way together (pipeline.ts). Any other request waits for all before it.
 */

import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { isKeysOperator } from "../../serving/access/lease-owners.ts";
import type { Holder } from "../../serving/overload/shares.ts";
import { isRefusalForLoad } from "../../serving/overload/waiting.ts";
import type { Key } from "../../state/keyspace/model.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { JuteError, JuteReader, JuteWriter } from "../../base/lib/jute.ts";
import { StreamClosed } from "../../base/net/frame-reader.ts";
import type { SharedServer } from "../../serving/listeners/http/http-server.ts";
import type { Caller, Subscription, ServingCore } from "../../serving/contract.ts";
import type { BodyMemory } from "../../serving/overload/body-memory.ts";
import type { Policy } from "../../serving/policy.ts";
import { timeouts } from "../../serving/limits.ts";
import { drained } from "../../base/net/slow-reader.ts";
import { ReadBudget } from "../common/read-budget.ts";
import { hasPermission, permissions } from "./access-lists.ts";
import { ChildChanges } from "./child-changes.ts";
import { clientOf, unscopedView, type Client } from "./client.ts";
import { runCommand, type Figures } from "./commands.ts";
import { httpStatusOf, toZooKeeperError, ZooKeeperError, zooKeeperErrors } from "./errors.ts";
import { NoLengthError, requestsFrom } from "./frames.ts";
import { Login, policies } from "./login.ts";
import { readTogether, writeTogether } from "./multi.ts";
import { seesNode } from "./node-rights.ts";
import { operationName, operations } from "./operations.ts";
import { Output } from "./output.ts";
import { Pipeline } from "./pipeline.ts";
import { serveRead } from "./reads.ts";
import { SaslExchange, SaslRefusals } from "./sasl.ts";
import { RenewalRounds } from "../../serving/writes/renewal-rounds.ts";
import { Session } from "./session.ts";
import { pathOf } from "../../state/keyspace/node-names.ts";
import type { Watcher } from "./watch-table.ts";
import { Watches } from "./watches.ts";
import type { WatchEvent } from "./node-events.ts";
import { readWrite, type Write } from "./writes.ts";

/** A member without a leader serves reads for this long, milliseconds. Then clients have to find another one. */
const staleMsMax = 5_000;

/** Before a busy member disconnects a client, because Go's client connects again at once. Pings wait for this long. */
const busyPauseMs = 500;

/** The `xid` of a watch event. */
const eventNumber = -1;

/** The `xid` and the operation. */
const requestHeaderBytes = 8;

export interface ZooKeeperPort extends SharedServer {
  /** The connections that have a session, by its name. */
  readonly sessions: Map<string, Connection>;
  readonly figures: Figures;
  /** The responses and events that clients have not read. */
  readonly unread: BodyMemory;
}

export class Connection implements Watcher {
  readonly #port: ZooKeeperPort;
  readonly #core: ServingCore;
  readonly #socket: Socket;
  readonly #output: Output;
  readonly #watches: Watches;
  readonly #login: Login;
  readonly #sasl = new SaslExchange();
  readonly #subscription: Subscription;
  /** Null until the client has said which session it has. */
  #session: Session | null = null;
  /** With the rights that filter its watches. */
  #caller: Caller;
  readonly #pipeline = new Pipeline();
  /** The requests that have no response yet. */
  #openRequests = 0;
  /** Resolves when the newest request is over: with false if a response was left out, and so no later one may follow. */
  #lastRequest = Promise.resolve(true);
  /** Lets the next request begin. */
  #proceed: () => void = () => {};
  #isPinging = false;
  #isEnding = false;

  /** Throws a RollcallError if this member cannot serve another client. */
  constructor(port: ZooKeeperPort, socket: Socket) {
    port.core.mustBeRunning();
    this.#port = port;
    this.#core = port.core;
    this.#socket = socket;
    this.#output = new Output(socket, port.unread);
    this.#watches = port.core.shared(Watches);
    this.#login = new Login(port, socket);
    this.#caller = this.#login.newcomer;
    this.#subscription = this.#caller.subscribe();
    this.#subscription.waitInDrains({ mark: () => 0, hasFlushed: () => !socket.writableNeedDrain });
    // Each request is checked by itself. A lost connection would make clients give up their locks for a moment.
    this.#subscription.adoptsGrantsIf(
      (now, before) => isKeysOperator({ rights: now }) === isKeysOperator({ rights: before }),
    );
    // A request may wait for a leader for longer than the session lasts.
    this.#subscription.onEnd(({ cause }) =>
      cause === "stopping" || cause === "moved" ? this.end() : this.#disconnect(),
    );
    this.#subscription.allowMove({
      isSafe: () =>
        this.#openRequests === 0 &&
        this.#session?.canMove === true &&
        !this.#watches.table.hasPersistent(this),
    });
    port.connections.requested(socket, socket, true);
  }

  /** Until the client disconnects. Rejects only because of a bug. */
  async serve(): Promise<void> {
    const socket = this.#socket;
    socket.setTimeout(this.#port.bodyMs, () => socket.destroy());
    const tracked = this.#core.overload.bodyMemory("read").track(socket, () => socket.destroy());
    try {
      for await (const request of requestsFrom(socket, (bytes) => tracked.add(bytes))) {
        // Responses keep their order, so a ping must not wait for its round any longer.
        if (this.#isPinging) this.#core.shared(RenewalRounds).hurry(this.#login.request.address);
        if (this.#isPinging || this.#pipeline.isFull || !writes.has(operationOf(request)))
          await this.#lastRequest;
        if (this.#isEnding) break;
        await this.#begin(request);
        if (this.#isEnding) break;
        if (socket.writableNeedDrain) await drained({ output: socket });
      }
    } catch (error) {
      if (error instanceof NoLengthError && this.#session === null && /^[a-z]{4}$/.test(error.bytes))
        socket.write(await this.#runCommand(error.bytes));
      else if (isBug(error)) throw error;
    } finally {
      await this.#lastRequest;
      const { sessions } = this.#port;
      this.#watches.forget(this);
      if (this.#session !== null && sessions.get(this.#session.name) === this)
        sessions.delete(this.#session.name);
      socket.destroySoon();
    }
  }

  /** Resolves when the request is over, is a ping, or is a write that has its place in the pipeline. */
  #begin(request: Buffer): Promise<void> {
    return new Promise((proceed) => {
      this.#proceed = proceed;
      this.#lastRequest = this.#handle(request, this.#lastRequest).finally(proceed);
    });
  }

  async #handle(request: Buffer, before: Promise<boolean>): Promise<boolean> {
    this.#openRequests += 1;
    try {
      await (this.#session === null ? this.#connect(request) : this.#respond(this.#session, request, before));
      return true;
    } catch (error) {
      this.#isEnding = true;
      if (isBug(error)) this.#core.reportBug("a ZooKeeper request failed", error);
      if (isRefusalForLoad(error)) await sleep(busyPauseMs);
      await before;
      return false;
    } finally {
      this.#openRequests -= 1;
      if (this.#isEnding) this.end();
    }
  }

  /** Responds to the current requests, and disconnects. The client continues its session elsewhere. */
  end(): void {
    this.#isEnding = true;
    if (this.#openRequests === 0) this.#socket.destroySoon();
  }

  notify(event: WatchEvent, path: string, revision: number): void {
    const isConnected = 3;
    const head = new JuteWriter().int(eventNumber).long(revision).int(0);
    this.#output.send(head.int(event).int(isConnected).text(path));
  }

  get holder(): Holder {
    return this.#subscription.holder;
  }

  sees(node: Key): boolean {
    const view = unscopedView(this.#caller);
    return (
      seesNode(this.#caller, node) &&
      hasPermission(view, pathOf(node.name), permissions.read, this.#login.identities)
    );
  }

  /** A further response would tell the client that it has seen the lost changes. */
  lost(): void {
    this.#disconnect();
  }

  #disconnect(): void {
    this.#isEnding = true;
    this.#socket.destroy();
  }

  #runCommand(command: string): Promise<string> {
    const { figures, sessions } = this.#port;
    const [{ member }, view] = [this.#caller, unscopedView(this.#caller)];
    const [connections, watches] = [sessions.size, this.#watches.table.count];
    const clientPort = this.#socket.localPort ?? 0;
    return runCommand(command, { member, registry: view, figures, connections, watches, clientPort });
  }

  /** Resolves with what was thrown; undefined for a success. */
  async #serve(
    name: string,
    policy: Policy,
    handle: (caller: Caller) => Promise<void> | void,
  ): Promise<unknown> {
    let thrown: unknown;
    const request = {
      ...this.#login.request,
      route: `zookeeper/${name}`,
      method: "POST",
      status: 200,
      endsWithHandler: true,
      holdsUpRenewals: true,
      choosesFreshness: true,
      fail: (error: unknown): void => {
        thrown = error;
        request.status = httpStatusOf(error);
      },
    };
    await this.#core.serve(request, policy, handle);
    return thrown;
  }

  // ------------------------------------------------------------------ the session

  async #connect(bytes: Buffer): Promise<void> {
    const thrown = await this.#serve("connect", policies.connect, () =>
      this.#openSession(new JuteReader(bytes)),
    );
    if (thrown !== undefined) throw thrown as Error;
  }

  async #openSession(request: JuteReader): Promise<void> {
    const [protocol, , timeoutMs] = [request.int(), request.long(), request.int()];
    const session = await Session.open(this.#core, {
      id: request.long(),
      password: request.buffer(),
      timeoutMs,
    });
    if (session !== null) await this.#claim(session, await this.#login.withoutPassword());
    // A timeout of 0 means that the session has expired.
    const response = new JuteWriter()
      .int(protocol)
      .int(session?.timeoutMs ?? 0)
      .long(session?.id ?? 0);
    response.buffer(session?.password ?? Buffer.alloc(16));
    // Old clients do not ask for a session that can only read.
    if (request.hasMore) response.boolean(false);
    this.#output.send(response);
    if (session === null) return this.end();
    this.#session = session;
    this.#port.sessions.get(session.name)?.end();
    this.#port.sessions.set(session.name, this);
    this.#socket.setTimeout(session.timeoutMs);
  }

  async #claim(session: Session, caller: Caller | null): Promise<void> {
    if (caller === null) return;
    this.#subscription.bind(caller);
    this.#caller = caller;
    await session.claim(caller);
  }

  // ------------------------------------------------------------------ requests

  async #respond(session: Session, bytes: Buffer, before: Promise<boolean>): Promise<void> {
    const header = new JuteReader(bytes);
    const [number, operation] = [header.int(), header.int()];
    const startedAtMs = performance.now();
    const { figures } = this.#port;
    figures.received += 1;
    const body = new JuteWriter();
    const thrown = await this.#serve(operationName(operation), policyOf(operation), (caller) =>
      this.#carryOut(caller, session, operation, bytes.subarray(requestHeaderBytes), body),
    );
    figures.responded(performance.now() - startedAtMs);
    const code = thrown === undefined ? 0 : toZooKeeperError(thrown)?.code;
    if (code === undefined) throw thrown;
    if (code === zooKeeperErrors.sessionExpired || code === zooKeeperErrors.authFailed) this.#isEnding = true;
    if (!(await before)) throw new StreamClosed("an earlier request has no response");
    // ZooKeeper promises that a client is notified of a change before it can read it.
    const revision = await this.#watches.catchUp(this);
    const response = new JuteWriter().int(number).long(revision).int(code);
    // Java's client reads a SASL message from this response even after an error.
    if (code !== 0 && operation === operations.sasl) response.buffer(null);
    this.#output.send(code === 0 ? response.append(body) : response);
  }

  async #carryOut(
    caller: Caller,
    session: Session,
    operation: number,
    bytes: Buffer,
    response: JuteWriter,
  ): Promise<void> {
    if (!session.isClaimed && operation !== operations.auth && operation !== operations.sasl)
      await this.#claim(session, await this.#login.withoutToken());
    switch (operation) {
      case operations.ping:
        this.#isPinging = true;
        this.#proceed();
        return session.ping().finally(() => (this.#isPinging = false));
      case operations.auth: {
        const request = new JuteReader(bytes);
        request.int();
        return this.#claim(session, await this.#login.add(request.text(), request.text()));
      }
      case operations.sasl: {
        const step = this.#sasl.step(new JuteReader(bytes).buffer());
        if (step === null) throw this.#core.shared(SaslRefusals).refuse(this.#login.request.address);
        response.text(step.reply);
        return this.#claim(
          session,
          step.password === null ? null : await this.#login.add("digest", `sasl:${step.password}`),
        );
      }
      case operations.closeSession:
        this.#isEnding = true;
        return session.close();
    }
    if (!session.isClaimed) throw new ZooKeeperError("noAuth");
    session.mustBeAlive();
    const client = clientOf(caller, session, this.#login.identities);
    if (!writes.has(operation)) return this.#read(client, operation, bytes, response);
    const written = write(this.#pipeline, client, operation, bytes, response);
    this.#proceed();
    return written;
  }

  async #read(client: Client, operation: number, bytes: Buffer, response: JuteWriter): Promise<void> {
    const consistency = operation === operations.sync ? "linearizable" : "local";
    await client.caller.read({ consistency, waitMs: timeouts.writeMsDefault, maxStaleMs: staleMsMax });
    if (operation === operations.setWatches || operation === operations.setWatches2)
      await client.caller.core.shared(ChildChanges).catchUp();
    // A new watch is only for changes that the client does not see now.
    let notified = -1;
    while (notified < this.#caller.view.revision) notified = await this.#watches.catchUp(this);
    const reader = { ...client, watches: this.#watches, watcher: this, budget: new ReadBudget() };
    if (operation === operations.multiRead) readTogether(reader, new JuteReader(bytes), response);
    else serveRead(reader, operation, new JuteReader(bytes), response);
  }
}

const ofSession = new Set<number>([
  operations.ping,
  operations.auth,
  operations.sasl,
  operations.closeSession,
]);

const writes = new Set<number>([
  operations.create,
  operations.create2,
  operations.createContainer,
  operations.delete,
  operations.setData,
  operations.setAcl,
  operations.multi,
]);

function policyOf(operation: number): Policy {
  if (ofSession.has(operation)) return policies.connect;
  return writes.has(operation) ? policies.write : policies.read;
}

async function write(
  pipeline: Pipeline,
  by: Client,
  operation: number,
  request: Buffer,
  response: JuteWriter,
): Promise<void> {
  if (operation === operations.multi) return writeTogether(pipeline, by, request, response);
  const read = (): readonly Write[] => [readWrite(operation, new JuteReader(request), by)];
  for (const { write, results } of await pipeline.add({ by, bytes: request.length, read }))
    write.writeResponse(response, results, by.registry);
}

/** 0 for a request that is too short, which is refused when it is read. */
function operationOf(request: Buffer): number {
  return request.length < requestHeaderBytes ? 0 : request.readInt32BE(4);
}

/** Everything else is the fault of the client, or of the network, or sends the client to another member. */
function isBug(error: unknown): boolean {
  const isExpected =
    error instanceof RollcallError || error instanceof JuteError || error instanceof StreamClosed;
  // Errors of sockets have a code.
  return !isExpected && !(error instanceof Error && "code" in error);
}
