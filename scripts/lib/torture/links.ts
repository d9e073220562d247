/**
 * A network between members on one machine that can be cut. A relay listens in front of each peer port, and
 * learns from the first request who connects. A link is one direction between two members. Data on a link
 * that is cut is held back, as if packets were lost, and so is the end of a connection. When the link is
 * healed, the data arrives late, or the connection breaks.
 */

import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";

/** The longest head of a first request. It names the member that connects. */
const headBytesMax = 16_384;

export interface Relay {
  /** The member that it relays to. */
  readonly id: string;
  readonly port: number;
  readonly targetPort: number;
}

export class Links {
  readonly #servers: Server[] = [];
  readonly #connections = new Set<Connection>();
  readonly #cut = new Set<string>();
  #delayMs: () => number = () => 0;

  async add({ id, port, targetPort }: Relay): Promise<void> {
    const server = createServer({ allowHalfOpen: true }, (incoming) => {
      void this.#accept(incoming, id, targetPort);
    });
    this.#servers.push(server);
    server.listen(port, "127.0.0.1");
    await once(server, "listening");
  }

  cut(from: string, to: string): void {
    this.#cut.add(nameOf(from, to));
  }

  /** From now on each chunk takes this long. */
  slow(delayMs: () => number): void {
    this.#delayMs = delayMs;
  }

  /**
   * All links work again, without delay. Data that was held back arrives now, or its connection breaks, as
   * after a TCP timeout.
   */
  heal(held: "arrives" | "is lost"): void {
    const broken = held === "is lost" ? [...this.#connections].filter(({ isHeld }) => isHeld) : [];
    this.#cut.clear();
    this.#delayMs = () => 0;
    for (const connection of broken) connection.break();
    for (const connection of this.#connections) connection.goOn();
  }

  async close(): Promise<void> {
    for (const connection of this.#connections) connection.break();
    await Promise.all(
      this.#servers.map((server) => new Promise<void>((resolve) => server.close(() => resolve()))),
    );
  }

  async #accept(incoming: Socket, to: string, targetPort: number): Promise<void> {
    incoming.on("error", () => {});
    const head = await headOf(incoming);
    const from = head === null ? null : senderOf(head);
    const isClosed = !this.#servers.some(({ listening }) => listening);
    if (head === null || from === null || isClosed) return void incoming.destroy();
    const target = connect({ port: targetPort, host: "127.0.0.1", allowHalfOpen: true });
    const connection = new Connection([
      new Direction(incoming, target, () => this.#stateOf(from, to), head),
      new Direction(target, incoming, () => this.#stateOf(to, from), null),
    ]);
    this.#connections.add(connection);
    connection.onGone(() => this.#connections.delete(connection));
  }

  #stateOf(from: string, to: string): LinkState {
    return { isCut: this.#cut.has(nameOf(from, to)), delayMs: this.#delayMs() };
  }
}

interface LinkState {
  readonly isCut: boolean;
  readonly delayMs: number;
}

class Connection {
  readonly #directions: readonly Direction[];

  constructor(directions: readonly Direction[]) {
    this.#directions = directions;
  }

  get isHeld(): boolean {
    return this.#directions.some(({ isHeld }) => isHeld);
  }

  goOn(): void {
    for (const direction of this.#directions) direction.goOn();
  }

  break(): void {
    for (const direction of this.#directions) direction.break();
  }

  onGone(gone: () => void): void {
    let open = this.#directions.length;
    for (const { source } of this.#directions) source.once("close", () => (open -= 1) === 0 && gone());
  }
}

/** One direction of a connection. It reads one chunk at a time, so that it never holds more than that. */
class Direction {
  readonly source: Socket;
  readonly #target: Socket;
  readonly #state: () => LinkState;
  #chunk: Buffer | null;
  #ending: "none" | "closed" | "broken" = "none";
  #isSending = false;

  constructor(source: Socket, target: Socket, state: () => LinkState, first: Buffer | null) {
    this.source = source;
    this.#target = target;
    this.#state = state;
    this.#chunk = first;
    source.on("data", (chunk: Buffer) => this.#take(chunk));
    source.on("end", () => this.#end("closed"));
    source.on("error", () => this.#end("broken"));
    source.on("close", () => this.#end("closed"));
    if (first === null) source.resume();
    else this.goOn();
  }

  get isHeld(): boolean {
    return (this.#chunk !== null || this.#ending !== "none") && this.#state().isCut;
  }

  /** Forwards the chunk that waits here, unless the link is cut. */
  goOn(): void {
    if (this.#isSending || (this.#chunk === null && this.#ending === "none")) return;
    const { isCut, delayMs } = this.#state();
    if (isCut) return;
    this.#isSending = true;
    setTimeout(() => this.#arrive(), delayMs);
  }

  break(): void {
    this.source.destroy();
    this.#target.destroy();
  }

  #take(chunk: Buffer): void {
    this.source.pause();
    this.#chunk = chunk;
    this.goOn();
  }

  #end(how: "closed" | "broken"): void {
    if (this.#ending !== "broken") this.#ending = how;
    this.goOn();
  }

  #arrive(): void {
    this.#isSending = false;
    if (this.#state().isCut || this.#target.destroyed) return;
    const chunk = this.#chunk;
    if (chunk === null) return this.#arriveAtEnd();
    this.#chunk = null;
    if (this.#target.write(chunk)) this.source.resume();
    else this.#target.once("drain", () => this.source.resume());
    this.goOn();
  }

  #arriveAtEnd(): void {
    if (this.#ending === "broken") this.#target.destroy();
    else this.#target.end();
  }
}

/**
 * The first bytes of a connection, with the whole head of the first request. Null if there is none. Leaves
 * the socket paused.
 */
function headOf(socket: Socket): Promise<Buffer | null> {
  return new Promise((resolve) => {
    let head = Buffer.alloc(0);
    const end = (result: Buffer | null): void => {
      socket.pause();
      socket.off("data", take);
      socket.off("end", give);
      socket.off("close", give);
      resolve(result);
    };
    const take = (chunk: Buffer): void => {
      head = Buffer.concat([head, chunk]);
      if (head.includes("\r\n\r\n")) end(head);
      else if (head.length > headBytesMax) end(null);
    };
    const give = (): void => end(null);
    socket.on("data", take);
    socket.on("end", give);
    socket.on("close", give);
  });
}

function senderOf(head: Buffer): string | null {
  return /^rollcall-from: *(\S+)/im.exec(head.toString("latin1"))?.[1] ?? null;
}

function nameOf(from: string, to: string): string {
  return `${from} to ${to}`;
}
