/** A small ZooKeeper client: one session, continued at any server, with pipelined requests and pings. */

import { once } from "node:events";
import type { Socket } from "node:net";
import { connectionFailure } from "../../base/lib/connection-failure.ts";
import { hostAndPort, type HostAndPort } from "../../base/lib/host-and-port.ts";
import { JuteReader, JuteWriter } from "../../base/lib/jute.ts";
import type { Remote } from "../remote.ts";
import { checkZooKeeper, connectTo } from "./zookeeper-identity.ts";

/** https://github.com/apache/zookeeper/blob/master/zookeeper-server/src/main/java/org/apache/zookeeper/ZooDefs.java */
export const operations = {
  create: 1,
  delete: 2,
  exists: 3,
  getData: 4,
  setData: 5,
  getAcl: 6,
  getChildren: 8,
  sync: 9,
  ping: 11,
  multi: 14,
  auth: 100,
  closeSession: -11,
} as const;

export const errors = {
  none: 0,
  noNode: -101,
  noAuth: -102,
  badVersion: -103,
  nodeExists: -110,
  notEmpty: -111,
  quotaExceeded: -125,
} as const;

export interface Response {
  readonly error: number;
  readonly body: JuteReader;
}

/** Requests with a number of their own. */
const numbers = { event: -1, ping: -2, auth: -4 };
/** Servers cut it to their maximum, which is 40 s by default. */
const sessionMs = 300_000;
const pingMs = 2_000;
const silenceMs = 8_000;
const frameBytesMax = 64 * 1024 * 1024;

interface Identity {
  readonly id: bigint;
  readonly password: Buffer;
}

const newIdentity: Identity = { id: 0n, password: Buffer.alloc(16) };

export class ZooKeeperSession {
  readonly #remote: Remote;
  #identity = newIdentity;
  #attempts: number;
  #opening = new AbortController();
  #connection: Promise<Connection> | null = null;
  #socket: Socket | null = null;

  constructor(remote: Remote) {
    this.#remote = remote;
    this.#attempts = remote.end?.hostIndex ?? 0;
  }

  /** The present connection, or a new one. Watches end with their connection. */
  connection(): Promise<Connection> {
    const { hosts } = this.#remote.address;
    this.#connection ??= this.#open(hosts[this.#attempts++ % hosts.length]!).then(
      (connection) => {
        void connection.ended.then(() => (this.#connection = null));
        return connection;
      },
      (error: unknown) => {
        this.#socket?.destroy();
        this.#connection = null;
        throw error;
      },
    );
    return this.#connection;
  }

  /** The session lives on until its timeout, and so do its nodes. */
  disconnect(): void {
    this.#opening.abort();
    this.#socket?.destroy();
  }

  async #open(host: HostAndPort): Promise<Connection> {
    const { address, user, secret, end } = this.#remote;
    const { signal } = (this.#opening = new AbortController());
    await checkZooKeeper(this.#remote, host, signal);
    signal.throwIfAborted();
    const socket = (this.#socket = connectTo(this.#remote, host));
    const connection = new Connection(socket.setNoDelay(), hostAndPort(host));
    // It names no zxid, so that a server which has lost its data says that the session has expired. A server that
    // is behind accepts it too, so `sync` must come before the first read.
    const { id, password } = this.#identity;
    const granted = await connection.shakeHands(
      new JuteWriter().int(0).long(0).int(sessionMs).long(id).buffer(password).boolean(false),
    );
    const [, timeoutMs] = [granted.int(), granted.int()];
    if (timeoutMs <= 0) {
      socket.destroy();
      if (id === 0n) throw new Error(`${hostAndPort(host)} grants no session`);
      this.#identity = newIdentity;
      return this.#open(host);
    }
    this.#identity = { id: granted.long(), password: Buffer.from(granted.buffer()) };
    connection.start(this.#identity.id, Math.min(pingMs, timeoutMs / 3));
    if (end !== undefined) end.hostIndex = address.hosts.indexOf(host);
    const digest = await secret();
    if (digest === null) return connection;
    const { error } = await connection.ask("auth", (body) =>
      body.int(0).text("digest").text(`${user}:${digest}`),
    );
    if (error !== errors.none) throw new Error(`${hostAndPort(host)} refuses the credentials`);
    return connection;
  }
}

export class Connection {
  sessionId = 0n;
  /** Called with the path of each watch that fires. */
  onEvent = (_path: string): void => {};
  /** Resolves with the reason. */
  readonly ended: Promise<Error>;
  readonly #socket: Socket;
  /** By the number of the request. Null stands for the handshake. */
  readonly #waiting = new Map<number | null, PromiseWithResolvers<Response>>();
  #number = 0;
  #end: Error | null = null;

  constructor(socket: Socket, name: string) {
    this.#socket = socket;
    // Not the socket's own timeout, which every ping would reset.
    const silence = setTimeout(
      () => socket.destroy(new Error(`silent for ${silenceMs / 1_000} s`)),
      silenceMs,
    );
    socket.on("data", () => silence.refresh());
    let arrived: Buffer = Buffer.alloc(0);
    socket.on("data", (chunk: Buffer) => {
      arrived = arrived.length === 0 ? chunk : Buffer.concat([arrived, chunk]);
      try {
        while (arrived.length >= 4) {
          const end = 4 + arrived.readUInt32BE();
          if (end > frameBytesMax) throw new Error("it does not respond as ZooKeeper does");
          if (arrived.length < end) break;
          this.#received(new JuteReader(arrived.subarray(4, end)));
          arrived = arrived.subarray(end);
        }
      } catch (error) {
        socket.destroy(error as Error);
      }
    });
    this.ended = once(socket, "close")
      .then(() => "closed by the other side", connectionFailure)
      .then((reason) => {
        clearTimeout(silence);
        this.#end = new Error(`${name}: ${reason}`);
        for (const { reject } of this.#waiting.values()) reject(this.#end);
        return this.#end;
      });
  }

  async shakeHands(request: JuteWriter): Promise<JuteReader> {
    return (await this.#send(null, request)).body;
  }

  start(sessionId: bigint, pingEveryMs: number): void {
    this.sessionId = sessionId;
    const ping = new JuteWriter().int(numbers.ping).int(operations.ping).frame();
    const timer = setInterval(() => this.#socket.write(ping), pingEveryMs);
    void this.ended.then(() => clearInterval(timer));
  }

  /** Afterwards the server has every write that its leader had. A server that cannot catch up loses the connection. */
  async sync(): Promise<void> {
    const leave = (): void => void this.#socket.destroy(new Error("it does not catch up with its leader"));
    const timer = setTimeout(leave, silenceMs);
    const { error } = await this.ask("sync", (request) => request.text("/")).finally(() =>
      clearTimeout(timer),
    );
    if (error === errors.none) return;
    if (error === errors.noAuth) throw new Error("access is denied. Give credentials");
    leave();
    throw await this.ended;
  }

  /** Rejects only when the connection ends. */
  ask(operation: keyof typeof operations, write: (body: JuteWriter) => JuteWriter): Promise<Response> {
    const number = operation === "auth" ? numbers.auth : (this.#number = (this.#number % 2 ** 30) + 1);
    return this.#send(number, write(new JuteWriter().int(number).int(operations[operation])));
  }

  #send(number: number | null, request: JuteWriter): Promise<Response> {
    if (this.#end !== null) return Promise.reject(this.#end);
    const response = Promise.withResolvers<Response>();
    this.#waiting.set(number, response);
    this.#socket.write(request.frame());
    return response.promise;
  }

  #received(body: JuteReader): void {
    const [number, , error] = this.#waiting.has(null)
      ? [null, 0n, errors.none]
      : [body.int(), body.long(), body.int()];
    if (number === numbers.event) {
      const [, , path] = [body.int(), body.int(), body.text()];
      return this.onEvent(path);
    }
    this.#waiting.get(number)?.resolve({ error, body });
    this.#waiting.delete(number);
  }
}
