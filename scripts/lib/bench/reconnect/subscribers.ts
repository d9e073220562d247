// Subscribers that move to another member as the real clients do, but need little processor time.

import { connect, type Socket } from "node:net";
import { fullJitter } from "../../../../src/base/lib/backoff.ts";
import { typeUrls } from "../../../../src/protocols/xds/resources.ts";
import { NacosClient } from "../nacos-client.ts";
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
  abstract readonly isProviding: boolean;
  /** Counts the connections after the first. */
  abstract readonly moves: number;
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

class NacosSubscriber extends Subscriber {
  readonly #client = new NacosClient({
    ...this.plan,
    followed: [this.plan.followed],
    pushed: (_, list) => this.take(list),
  });

  get isProviding(): boolean {
    return this.#client.isProviding;
  }

  get moves(): number {
    return this.#client.moves;
  }

  async start(): Promise<void> {
    await this.#client.provide();
    await this.#client.follow();
  }

  close(): void {
    this.#client.close();
  }
}

/** A subscriber with one stream. It tries the next member at once, and later ones after a growing pause. */
abstract class StreamSubscriber extends Subscriber {
  readonly isProviding = true;
  moves = 0;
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
