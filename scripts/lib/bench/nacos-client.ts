// A Nacos client that moves between members as the one for Java does, but needs little processor time.

import { setTimeout as sleep } from "node:timers/promises";
import type { SecureContext } from "node:tls";
import { grpcPortOffset } from "../../../src/protocols/nacos/grpc/server.ts";
import { checkEveryMs, NacosConnection, requests } from "./nacos-connection.ts";
import type { Ports } from "./protocols/clients.ts";

/** The defaults of nacos-client 2.5 for Java. */
export const java = { timeoutMs: 3_000, redoEveryMs: 3_000, retryMs: 100, healthChecks: 3 };

interface NacosPlan {
  /** In the order in which they are tried. */
  readonly members: readonly Ports[];
  /** Its own instance. */
  readonly service: string;
  readonly host: string;
  readonly followed: readonly string[];
  readonly secureContext?: SecureContext;
  readonly accessToken?: string;
  /** Whether members may ask it to move to another one. */
  readonly isMovable?: boolean;
  readonly pushed: (service: string, list: string) => void;
  readonly failed: (why: string, member: Ports) => void;
}

/**
 * Connects again at once. A task that runs every 3 s then registers and subscribes again, and repeats what has failed.
 * Only a push changes a list, and only if it is not older.
 */
export class NacosClient {
  /** False while it has yet to register its instance on its present connection. */
  isProviding = false;
  /** Counts the connections after the first. */
  moves = 0;
  readonly #plan: NacosPlan;
  #connection: NacosConnection | null = null;
  /** The connection that waits for its server check. */
  #next: NacosConnection | null = null;
  readonly #subscribed = new Set<string>();
  readonly #listTimes = new Map<string, number>();
  /** The first connection is not what is measured, so it may take longer. */
  #hasStarted = false;
  #isClosed = false;
  #activeAtMs = 0;

  constructor(plan: NacosPlan) {
    this.#plan = plan;
  }

  /** Connects, and tries once to register. */
  async provide(): Promise<void> {
    await this.#connect();
    await this.#register();
    void this.#repeat(checkEveryMs, () => this.#checkHealth());
  }

  /** Tries once to subscribe, and starts the task that repeats requests. */
  async follow(): Promise<void> {
    await this.#redo();
    this.#hasStarted = true;
    void this.#repeat(java.redoEveryMs, () => this.#redo());
  }

  close(): void {
    this.#isClosed = true;
    this.#connection?.close();
    this.#next?.close();
  }

  get #member(): Ports {
    return this.#plan.members[this.moves % this.#plan.members.length]!;
  }

  /** Programs start at different times, so the first run is at a random one. */
  async #repeat(everyMs: number, task: () => Promise<void>): Promise<void> {
    for (await sleep(Math.random() * everyMs); !this.#isClosed; await sleep(everyMs)) await task();
  }

  async #connect(): Promise<void> {
    const { members, secureContext, isMovable = false } = this.#plan;
    for (let attempt = 0; !this.#isClosed; attempt += 1, this.moves += 1) {
      const listener = {
        pushed: (list: string) => this.#pushed(list),
        broke: () => this.#giveUp(connection, "connections ended"),
        reset: isMovable ? () => this.#move() : undefined,
      };
      const connection: NacosConnection = new NacosConnection(
        this.#member.nacos + grpcPortOffset,
        listener,
        secureContext,
      );
      this.#next = connection;
      if (await this.#ask(connection, "server checks", requests.serverCheck)) {
        connection.setUp();
        this.#replace(connection);
        this.#next = null;
        return;
      }
      connection.close();
      await sleep(java.retryMs * (1 + Math.floor(attempt / members.length)));
    }
  }

  #replace(connection: NacosConnection | null): void {
    this.#connection?.close();
    [this.#connection, this.isProviding] = [connection, false];
    this.#subscribed.clear();
  }

  /** A connection that still works stays open until the next one is set up. */
  #move(): void {
    if (this.#next !== null) return;
    this.moves += 1;
    void this.#connect();
  }

  #giveUp(connection: NacosConnection, why: string): void {
    if (connection !== this.#connection || this.#isClosed) return;
    this.#plan.failed(why, this.#member);
    this.#replace(null);
    this.#move();
  }

  async #register(): Promise<void> {
    const connection = this.#connection;
    if (connection === null || this.isProviding) return;
    const { service, host, accessToken } = this.#plan;
    const request = requests.register(service, { ip: host, port: 80 }, accessToken);
    this.isProviding =
      (await this.#ask(connection, "registrations", request)) && connection === this.#connection;
  }

  async #redo(): Promise<void> {
    await this.#register();
    for (const service of this.#plan.followed) {
      const connection = this.#connection;
      if (connection === null || this.#subscribed.has(service)) continue;
      const request = requests.subscribe(service, this.#plan.accessToken);
      if ((await this.#ask(connection, "subscriptions", request)) && connection === this.#connection)
        this.#subscribed.add(service);
    }
  }

  async #checkHealth(): Promise<void> {
    const connection = this.#connection;
    if (connection === null || performance.now() - this.#activeAtMs < checkEveryMs) return;
    for (let i = 0; i < java.healthChecks && connection === this.#connection; i += 1)
      if (await this.#ask(connection, "health checks", requests.healthCheck)) return;
    this.#giveUp(connection, "connections given up");
  }

  async #ask(connection: NacosConnection, what: string, request: Buffer): Promise<boolean> {
    const member = this.#member;
    const failure = await connection.ask(request, this.#hasStarted ? java.timeoutMs : undefined);
    if (failure === null) this.#activeAtMs = performance.now();
    else this.#plan.failed(`${what} (${failure})`, member);
    return failure === null;
  }

  #pushed(list: string): void {
    const service = this.#plan.followed.find((name) => list.includes(`"name":"${name}"`));
    if (service === undefined) throw new Error(`a push names no service that the client follows: ${list}`);
    const time = Number(/"lastRefTime":(\d+)/.exec(list)?.[1]);
    if (time < (this.#listTimes.get(service) ?? 0)) return;
    this.#listTimes.set(service, time);
    this.#plan.pushed(service, list);
  }
}
