/** A client of ZooKeeper for tests. Requests that are made in one turn leave together. */

import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { zooKeeperErrors } from "../../../src/protocols/zookeeper/errors.ts";
import { JuteReader, JuteWriter } from "../../../src/base/lib/jute.ts";
import { operations } from "../../../src/protocols/zookeeper/operations.ts";

type Operation = keyof typeof operations;
type Write = (request: JuteWriter) => JuteWriter;

export interface Session {
  readonly id: bigint;
  readonly password: Buffer;
  readonly timeoutMs: number;
}

const eventNames = ["none", "created", "deleted", "data changed", "children changed"] as const;
const errorNames = new Map<number, string>(
  Object.entries(zooKeeperErrors).map(([name, code]) => [code, name]),
);

export const flags = {
  persistent: 0,
  ephemeral: 1,
  sequential: 2,
  ephemeralSequential: 3,
  container: 4,
} as const;

export class ZooKeeperClient {
  session: Session = { id: 0n, password: Buffer.alloc(16), timeoutMs: 0 };
  /** The watch events so far, such as "deleted /a". */
  readonly events: string[] = [];
  /** The newest revision that it has seen. */
  seen = 0n;
  readonly #socket: Socket;
  readonly #frames: Buffer[] = [];
  #arrived = Buffer.alloc(0);
  #number = 0;
  #lastAnswer: Promise<unknown> = Promise.resolve();

  constructor(port: number, { host = "127.0.0.1", hasTls = false } = {}) {
    this.#socket = hasTls ? connectTls(port, host) : connect(port, host);
    this.#socket.on("error", () => {});
    // Each answer is waited for with listeners of its own.
    this.#socket.setMaxListeners(0);
    this.#socket.on("data", (chunk: Buffer) => {
      this.#arrived = Buffer.concat([this.#arrived, chunk]);
      while (this.#arrived.length >= 4 && this.#arrived.length >= 4 + this.#arrived.readInt32BE()) {
        const end = 4 + this.#arrived.readInt32BE();
        this.#take(this.#arrived.subarray(4, end));
        this.#arrived = this.#arrived.subarray(end);
      }
      this.#socket.emit("frame");
    });
  }

  get isClosed(): boolean {
    return this.#socket.destroyed;
  }

  /** Continues the session of `before`, or begins a new one. */
  async start(timeoutMs = 4_000, before?: Pick<ZooKeeperClient, "session" | "seen">): Promise<this> {
    const { id, password } = before?.session ?? this.session;
    const request = new JuteWriter().int(0).long(before?.seen ?? 0);
    this.#socket.write(request.int(timeoutMs).long(id).buffer(password).boolean(false).frame());
    const answer = new JuteReader(await this.#next());
    answer.int();
    this.session = { timeoutMs: answer.int(), id: answer.long(), password: answer.buffer() };
    return this;
  }

  /** Resolves with the body of the answer. Rejects with the name of the error. */
  async ask(operation: Operation, write: Write = (request) => request): Promise<JuteReader> {
    return new JuteReader(await this.askForBytes(operation, write));
  }

  async askForBytes(operation: Operation, write: Write): Promise<Buffer> {
    this.#number += 1;
    const head = new JuteWriter().int(this.#number).int(operations[operation]);
    const number = this.#number;
    this.#socket.cork();
    this.#socket.write(write(head).frame());
    process.nextTick(() => this.#socket.uncork());
    const next = this.#lastAnswer.then(() => this.#next());
    this.#lastAnswer = next.catch(() => {});
    const bytes = await next;
    const answer = new JuteReader(bytes);
    const [answered, revision, error] = [answer.int(), answer.long(), answer.int()];
    if (answered !== number) throw new Error(`request ${number} got the answer to ${answered}`);
    this.seen = revision;
    // As Java's client does.
    if (error !== 0 && operation === "sasl") answer.buffer();
    if (error !== 0) throw new Error(errorNames.get(error) ?? `error ${error}`);
    return bytes.subarray(16);
  }

  /** `credentials`: `USER:PASSWORD`. */
  async authenticate(credentials: string): Promise<this> {
    await this.ask("auth", (request) => request.int(0).text("digest").text(credentials));
    return this;
  }

  /** Resolves when there have been this many events. Rejects if the connection ends first. */
  untilEvents(count: number): Promise<void> {
    return this.#until(() => this.events.length >= count);
  }

  async create(path: string, data = "", flag: number = flags.persistent): Promise<string> {
    return (await this.ask("create", (request) => writeCreate(request, path, data, flag))).text();
  }

  /** With all permissions for this identity alone. */
  async createWith(path: string, scheme: string, id: string): Promise<void> {
    await this.ask("create", (request) =>
      request.text(path).text("").int(1).int(31).text(scheme).text(id).int(0),
    );
  }

  /** Such as "31 world:anyone". */
  async acl(path: string): Promise<readonly string[]> {
    const answer = await this.ask("getAcl", (request) => request.text(path));
    return answer.list(() => `${answer.int()} ${answer.text()}:${answer.text()}`);
  }

  async children(path: string, watch = false): Promise<readonly string[]> {
    const answer = await this.ask("getChildren", (request) => request.text(path).boolean(watch));
    return answer.list(() => answer.text());
  }

  async data(path: string, watch = false): Promise<string> {
    return (await this.ask("getData", (request) => request.text(path).boolean(watch))).text();
  }

  async set(path: string, data: string, version = -1): Promise<void> {
    await this.ask("setData", (request) => request.text(path).text(data).int(version));
  }

  async delete(path: string, version = -1): Promise<void> {
    await this.ask("delete", (request) => request.text(path).int(version));
  }

  send(bytes: Buffer | string): void {
    this.#socket.write(bytes);
  }

  disconnect(): void {
    this.#socket.destroy();
  }

  async closed(): Promise<void> {
    if (!this.#socket.destroyed) await new Promise((resolve) => this.#socket.once("close", resolve));
  }

  #take(frame: Buffer): void {
    const reader = new JuteReader(frame);
    if (reader.int() !== -1) return void this.#frames.push(frame);
    const [, , event] = [reader.long(), reader.int(), reader.int(), reader.int()];
    this.events.push(`${eventNames[event]} ${reader.text()}`);
  }

  async #next(): Promise<Buffer> {
    await this.#until(() => this.#frames.length > 0);
    return this.#frames.shift()!;
  }

  async #until(isMet: () => boolean): Promise<void> {
    while (!isMet()) {
      if (this.#socket.destroyed) throw new Error("disconnected");
      await Promise.race([new Promise((resolve) => this.#socket.once("frame", resolve)), this.closed()]);
    }
  }
}

export function writeCreate(request: JuteWriter, path: string, data: string, flag: number): JuteWriter {
  return request
    .text(path)
    .text(data)
    .list([31], (rights) => request.int(rights).text("world").text("anyone"))
    .int(flag);
}
