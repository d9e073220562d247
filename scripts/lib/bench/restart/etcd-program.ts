// A program that keeps a key with a lease, as go-zero does, and watches prefixes. Its client keeps the timing of etcd 3.7
// for Go: lease.go and watch.go in https://github.com/etcd-io/etcd/tree/main/client/v3

import { setTimeout as sleep } from "node:timers/promises";
import type { WatchResponse } from "../../../../src/protocols/etcd/messages.ts";
import { EtcdConnection, EtcdError } from "../../../../test/support/clients/etcd-client.ts";
import type { Kind, Plan, Program } from "./program.ts";

const ttlMs = 10_000;
const go = { keepAliveRetryMs: 500, deadlineCheckMs: 1_000, watchBackoffMsMax: 100 };
/** https://github.com/grpc/grpc/blob/master/doc/connection-backoff.md */
const grpc = { firstMs: 1_000, factor: 1.6, jitter: 0.2, maxMs: 120_000, connectMs: 20_000 };
const statuses = { internal: 13, unavailable: 14 };

export const etcd: Kind = {
  description: "simulated etcd clients",
  gateways: ["etcd"],
  leaseMs: ttlMs,
  create: (plan) => new EtcdProgram(plan),
};

interface Lease {
  readonly id: bigint;
  renewAtMs: number;
  endsAtMs: number;
}

interface Watch {
  readonly service: string;
  /** By key. */
  readonly hosts: Map<string, string>;
  nextRevision: number;
}

class EtcdProgram implements Program {
  readonly #plan: Plan;
  /** The newest connection to each member. */
  readonly #connections: EtcdConnection[] = [];
  readonly #established = new WeakSet<EtcdConnection>();
  #connected = Promise.withResolvers<void>();
  #turn = 0;
  #token = "";
  #lease: Lease | null = null;
  #isClosed = false;

  constructor(plan: Plan) {
    this.#plan = plan;
  }

  async provide(): Promise<void> {
    for (const index of this.#plan.members.keys()) void this.#stayConnected(index);
    await this.#register();
    void this.#keepAlive();
    void this.#checkDeadline();
  }

  async follow(): Promise<void> {
    const watches: Watch[] = [];
    for (const service of this.#plan.followed) {
      const { header, kvs } = await this.#repeat(async () =>
        (await this.#pick()).ask("range", rangeOf(service)),
      );
      const hosts = new Map(kvs.map(({ key, value }) => [textOf(key), hostOf(value)]));
      watches.push({ service, hosts, nextRevision: header!.revision + 1 });
      this.#plan.listed(service, hosts.values());
    }
    void this.#watch(watches);
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#connections) connection.kill();
  }

  async #stayConnected(index: number): Promise<void> {
    const { members, secureContext } = this.#plan;
    for (let backoffMs = grpc.firstMs; !this.#isClosed;) {
      const connection = new EtcdConnection(`https://127.0.0.1:${members[index]!.etcd}`, { secureContext });
      this.#connections[index] = connection;
      const timeout = setTimeout(() => connection.kill(), grpc.connectMs);
      const isEstablished = await connection.established();
      clearTimeout(timeout);
      if (isEstablished) {
        this.#established.add(connection);
        this.#connected.resolve();
        this.#connected = Promise.withResolvers();
        await connection.closed();
        backoffMs = grpc.firstMs;
      } else {
        // In Go, the first pause has no jitter.
        await sleep(backoffMs * (backoffMs === grpc.firstMs ? 1 : 1 + grpc.jitter * (2 * Math.random() - 1)));
        backoffMs = Math.min(backoffMs * grpc.factor, grpc.maxMs);
      }
    }
  }

  /** Round robin over the connections that are ready. It waits while there is none. */
  async #pick(): Promise<EtcdConnection> {
    for (;;) {
      const ready = this.#connections.filter((one) => this.#established.has(one) && !one.isClosed);
      const connection = ready[this.#turn++ % ready.length];
      if (connection !== undefined) {
        if (this.#token !== "") connection.headers["token"] = this.#token;
        return connection;
      }
      await this.#connected.promise;
    }
  }

  /** Returns the connection for the next call. */
  async #authenticate(): Promise<EtcdConnection> {
    const login = { name: "program", password: this.#plan.token };
    this.#token = (await (await this.#pick()).ask("authenticate", login)).token;
    return this.#pick();
  }

  /** The program's own retry, after any error. */
  async #repeat<T>(attempt: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await attempt();
      } catch {
        await sleep(1_000);
      }
    }
  }

  async #register(): Promise<void> {
    const { service, host, number } = this.#plan;
    const [key, value] = [Buffer.from(`${service}.rpc/${number}`), Buffer.from(`${host}:80`)];
    this.#lease = await this.#repeat(async () => {
      const connection = await (this.#token === "" ? this.#authenticate() : this.#pick());
      const { id } = await connection.ask("leaseGrant", { ttl: ttlMs / 1_000 });
      await (await this.#pick()).ask("put", { key, value, lease: id });
      return { id, renewAtMs: 0, endsAtMs: performance.now() + ttlMs };
    });
  }

  async #keepAlive(): Promise<void> {
    for (; !this.#isClosed; await sleep(go.keepAliveRetryMs)) await this.#renewOnOneStream().catch(() => {});
  }

  async #renewOnOneStream(): Promise<void> {
    const stream = (await this.#authenticate()).keepAlive();
    const renewIfDue = (): void => {
      if (this.#lease !== null && this.#lease.renewAtMs < performance.now())
        stream.send({ id: this.#lease.id });
    };
    const timer = setInterval(renewIfDue, go.keepAliveRetryMs);
    try {
      for (renewIfDue(); ;) {
        const { id, ttl } = await stream.next();
        if (id !== this.#lease?.id) continue;
        this.#lease.renewAtMs = performance.now() + (ttl * 1_000) / 3;
        this.#lease.endsAtMs = performance.now() + ttl * 1_000;
        if (ttl <= 0) void this.#giveUp("the lease has expired");
      }
    } finally {
      clearInterval(timer);
      stream.end();
    }
  }

  async #checkDeadline(): Promise<void> {
    for (; !this.#isClosed; await sleep(go.deadlineCheckMs))
      if (this.#lease !== null && this.#lease.endsAtMs < performance.now())
        void this.#giveUp("no response for a TTL");
  }

  async #giveUp(why: string): Promise<void> {
    this.#plan.noticed("leases given up", why);
    this.#lease = null;
    await sleep(1_000);
    await this.#register();
  }

  async #watch(all: readonly Watch[]): Promise<void> {
    const open = new Set(all);
    for (let backoffMs = 1; open.size > 0 && !this.#isClosed; await sleep(backoffMs)) {
      try {
        await this.#watchOnOneStream(open);
      } catch (error) {
        if (endsWatches(error)) for (const watch of open) this.#end(open, watch, error.message);
      }
      backoffMs = Math.min(backoffMs * 1.25, go.watchBackoffMsMax);
    }
  }

  /** It creates each watch when the one before is confirmed. */
  async #watchOnOneStream(open: Set<Watch>): Promise<void> {
    const stream = (await this.#authenticate()).watch();
    const waiting = [...open];
    const byId = new Map<number, Watch>();
    const createNext = (): void => {
      const [watch] = waiting;
      if (watch !== undefined)
        stream.send({ create: { ...rangeOf(watch.service), startRevision: watch.nextRevision } });
    };
    try {
      for (createNext(); open.size > 0;) {
        const response = await stream.next();
        if (response.created) {
          byId.set(response.watchId, waiting.shift()!);
          createNext();
        }
        const watch = byId.get(response.watchId);
        if (watch === undefined) continue;
        if (response.canceled) this.#end(open, watch, response.cancelReason || "compacted");
        else if (!response.created) this.#take(watch, response);
      }
    } finally {
      stream.end();
    }
  }

  #take(watch: Watch, { header, events }: WatchResponse): void {
    watch.nextRevision = (events.at(-1)?.kv?.modRevision ?? header!.revision) + 1;
    for (const { type, kv } of events) {
      if (type === 0) watch.hosts.set(textOf(kv!.key), hostOf(kv!.value));
      else watch.hosts.delete(textOf(kv!.key));
      this.#plan.listed(watch.service, watch.hosts.values());
    }
  }

  #end(open: Set<Watch>, watch: Watch, why: string): void {
    open.delete(watch);
    this.#plan.noticed("watches ended for good", why);
  }
}

/** As `isHaltErr` and its caller decide. A call whose connection broke has no status, and counts as unavailable. */
function endsWatches(error: unknown): error is EtcdError {
  if (!(error instanceof EtcdError) || Number.isNaN(error.code)) return false;
  return error.message === "etcdserver: no leader" || !Object.values(statuses).includes(error.code);
}

function rangeOf(service: string): { readonly key: Buffer; readonly rangeEnd: Buffer } {
  return { key: Buffer.from(`${service}.rpc/`), rangeEnd: Buffer.from(`${service}.rpc0`) };
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

function hostOf(address: Uint8Array): string {
  return textOf(address).split(":")[0]!;
}
