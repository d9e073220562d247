// Subscribers that move to another member as the real clients do, but need little processor time.

import { connect, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { fullJitter } from "../../../../src/base/lib/backoff.ts";
import { grpcPortOffset } from "../../../../src/protocols/nacos/grpc/server.ts";
import { typeUrls } from "../../../../src/protocols/xds/resources.ts";
import { checkEveryMs, NacosConnection, requests } from "../nacos-connection.ts";
import type { Gateway, Ports } from "../protocols/clients.ts";
import { XdsConnection } from "../xds-connection.ts";

/** The host of the instances that are registered after the kill. */
export const newHost = "10.255.0.1";

interface Plan {
  /** In the order in which they are tried. The first one is killed. */
  readonly members: readonly Ports[];
  readonly followed: string;
  /** Its own instance. */
  readonly service: string;
  readonly host: string;
  readonly failed: (why: string, member: Ports) => void;
}

export abstract class Subscriber {
  /** When it first had the new instance, on the clock of `performance.now()`. */
  currentAtMs: number | null = null;
  /** False while it has yet to register its instance on its present connection. */
  isProviding = true;
  /** Counts the connections after the first. */
  moves = 0;
  protected readonly plan: Plan;
  /** What it has received about its service, as text. */
  protected list = "";

  constructor(plan: Plan) {
    this.plan = plan;
  }

  /** Resolves when it has subscribed at the first member. */
  abstract start(): Promise<void>;
  abstract close(): void;

  hosts(): readonly string[] {
    return [...new Set(this.list.match(/10\.\d+\.\d+\.\d+/g))];
  }

  protected get member(): Ports {
    return this.plan.members[this.moves % this.plan.members.length]!;
  }

  protected take(list: string): void {
    this.list = list;
    if (this.currentAtMs === null && list.includes(newHost)) this.currentAtMs = performance.now();
  }

  protected fail(why: string): void {
    this.plan.failed(why, this.member);
  }
}

/** The defaults of nacos-client 2.5 for Java. */
export const java = { timeoutMs: 3_000, redoEveryMs: 3_000, retryMs: 100, healthChecks: 3 };

/**
 * Connects again at once. A task that runs every 3 s then registers and subscribes again, and repeats what has failed.
 * Only a push changes the list, and only if it is not older.
 */
class NacosSubscriber extends Subscriber {
  override isProviding = false;
  #connection: NacosConnection | null = null;
  /** The newest connection, which may still wait for its server check. */
  #newest: NacosConnection | null = null;
  #isSubscribed = false;
  /** The first connection is not what is measured, so it may take longer. */
  #hasStarted = false;
  #isClosed = false;
  #activeAtMs = 0;
  #listTime = 0;

  async start(): Promise<void> {
    await this.#connect();
    await this.#redo();
    this.#hasStarted = true;
    void this.#repeat(java.redoEveryMs, () => this.#redo());
    void this.#repeat(checkEveryMs, () => this.#checkHealth());
  }

  close(): void {
    this.#isClosed = true;
    this.#newest?.close();
  }

  /** Programs start at different times, so the first run is at a random one. */
  async #repeat(everyMs: number, task: () => Promise<void>): Promise<void> {
    for (await sleep(Math.random() * everyMs); !this.#isClosed; await sleep(everyMs)) await task();
  }

  async #connect(): Promise<void> {
    for (let attempt = 0; !this.#isClosed; attempt += 1, this.moves += 1) {
      const connection: NacosConnection = new NacosConnection(this.member.nacos + grpcPortOffset, {
        pushed: (list) => this.#pushed(list),
        broke: () => this.#move(connection, "connections ended"),
      });
      this.#newest = connection;
      if (await this.#ask(connection, "server checks", requests.serverCheck)) {
        connection.setUp();
        this.#connection = connection;
        return;
      }
      connection.close();
      await sleep(java.retryMs * (1 + Math.floor(attempt / this.plan.members.length)));
    }
  }

  #move(from: NacosConnection, why: string): void {
    if (from !== this.#connection || this.#isClosed) return;
    this.fail(why);
    from.close();
    [this.#connection, this.isProviding, this.#isSubscribed] = [null, false, false];
    this.moves += 1;
    void this.#connect();
  }

  async #redo(): Promise<void> {
    const connection = this.#connection;
    if (connection === null) return;
    const { service, host, followed } = this.plan;
    if (!this.isProviding)
      this.isProviding = await this.#ask(
        connection,
        "registrations",
        requests.register(service, { ip: host, port: 80 }),
      );
    if (!this.#isSubscribed)
      this.#isSubscribed = await this.#ask(connection, "subscriptions", requests.subscribe(followed));
  }

  async #checkHealth(): Promise<void> {
    const connection = this.#connection;
    if (connection === null || performance.now() - this.#activeAtMs < checkEveryMs) return;
    for (let i = 0; i < java.healthChecks && connection === this.#connection; i += 1)
      if (await this.#ask(connection, "health checks", requests.healthCheck)) return;
    this.#move(connection, "connections given up");
  }

  async #ask(connection: NacosConnection, what: string, request: Buffer): Promise<boolean> {
    const { member } = this;
    const failure = await connection.ask(request, this.#hasStarted ? java.timeoutMs : undefined);
    if (failure === null) this.#activeAtMs = performance.now();
    else this.plan.failed(`${what} (${failure})`, member);
    return failure === null;
  }

  #pushed(list: string): void {
    const time = Number(/"lastRefTime":(\d+)/.exec(list)?.[1]);
    if (time < this.#listTime) return;
    this.#listTime = time;
    this.take(list);
  }
}

/** A subscriber with one stream. It tries the next member at once, and later ones after a growing pause. */
abstract class StreamSubscriber extends Subscriber {
  #stream: { close(): void } | null = null;
  #timer: NodeJS.Timeout | undefined;
  #started = (): void => {};

  /** Calls `broke` once if the stream ends, and not through `close`. */
  protected abstract open(broke: () => void): { close(): void };

  start(): Promise<void> {
    this.#open();
    return new Promise((resolve) => (this.#started = resolve));
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#stream?.close();
  }

  protected override take(list: string): void {
    super.take(list);
    this.#started();
  }

  #open(): void {
    this.#stream = this.open(() => {
      this.fail("streams ended or refused");
      const pauseMs =
        this.moves === 0 ? 0 : fullJitter(this.moves, { firstMs: 100, maxMs: 5_000 }, Math.random);
      this.moves += 1;
      this.#timer = setTimeout(() => this.#open(), pauseMs);
    });
  }
}

/** Continues after its last revision, as our own client does. No instance leaves, so the list only grows. */
class Watcher extends StreamSubscriber {
  protected open(broke: () => void): { close(): void } {
    const revision = Math.max(
      ...Array.from(this.list.matchAll(/"revision":(\d+)/g), ([, digits]) => Number(digits)),
    );
    const query = `service=${this.plan.followed}${revision > 0 ? `&afterRevision=${revision}` : ""}`;
    const socket: Socket = connect({ host: "127.0.0.1", port: this.member.http });
    socket.write(`GET /v1/watch?${query} HTTP/1.1\r\nHost: bench\r\nAccept: application/x-ndjson\r\n\r\n`);
    socket.setEncoding("latin1").on("data", (text: string) => {
      if (/^HTTP\/1.1 [^2]/.test(text) || text.includes('"type":"goaway"')) socket.destroy();
      else this.take(this.list + text);
    });
    socket.on("error", () => {}).on("close", broke);
    return { close: () => void socket.off("close", broke).destroy() };
  }
}

class XdsSubscriber extends StreamSubscriber {
  protected open(broke: () => void): { close(): void } {
    const heard = (response: Buffer): void => {
      if (response.includes(typeUrls.endpoints)) this.take(response.toString("latin1"));
    };
    return new XdsConnection(this.member.xds, this.plan.followed, heard, broke);
  }
}

export interface Kind {
  readonly description: string;
  readonly gateways: readonly Gateway[];
  /** Whether each subscriber registers its instance itself. */
  readonly provides: boolean;
  readonly create: (plan: Plan) => Subscriber;
}

export const kinds: Readonly<Record<string, Kind>> = {
  nacos: {
    description:
      "Nacos clients, each with an instance and a subscription. As in Java, a request may take 3 s",
    gateways: ["nacos"],
    provides: true,
    create: (plan) => new NacosSubscriber(plan),
  },
  native: {
    description: "watches of our own API, which continue after their last revision",
    gateways: [],
    provides: false,
    create: (plan) => new Watcher(plan),
  },
  xds: {
    description: "xDS streams, each for the four resources of a service",
    gateways: ["xds"],
    provides: false,
    create: (plan) => new XdsSubscriber(plan),
  },
};
