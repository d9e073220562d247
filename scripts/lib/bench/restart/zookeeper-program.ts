// A program with an ephemeral node and watches on children. Its client keeps the timing of ZooKeeper 3.9 for Java:
// https://github.com/apache/zookeeper/blob/branch-3.9/zookeeper-server/src/main/java/org/apache/zookeeper/ClientCnxn.java

import { setTimeout as sleep } from "node:timers/promises";
import { flags, ZooKeeperClient } from "../../../../test/support/clients/zookeeper-client.ts";
import type { Kind, Plan, Program } from "./program.ts";

const sessionMs = 30_000;
const java = {
  pingMs: sessionMs / 3,
  readMs: (sessionMs * 2) / 3,
  expiryMs: (sessionMs * 4) / 3,
  pauseMs: 1_000,
};

/** As in rpcx, so each node announces an instance. */
const root = "/rpcx_path";

export const zookeeper: Kind = {
  description: "simulated ZooKeeper clients",
  gateways: ["zookeeper"],
  leaseMs: sessionMs,
  create: (plan) => new ZooKeeperProgram(plan),
};

class ZooKeeperProgram implements Program {
  readonly #plan: Plan;
  readonly #provided = Promise.withResolvers<void>();
  #client: ZooKeeperClient | undefined;
  /** The last connection that had the session. */
  #session: ZooKeeperClient | undefined;
  #hasNode = false;
  #followed: readonly string[] = [];
  /** The services whose watch is set, and has not fired. */
  readonly #watched = new Set<string>();
  /** The revision of the last list. Pings do not change it. */
  #seen = 0n;
  #heardAtMs = 0;
  #isClosed = false;

  constructor(plan: Plan) {
    this.#plan = plan;
  }

  provide(): Promise<void> {
    void this.#stayConnected();
    return this.#provided.promise;
  }

  async follow(): Promise<void> {
    this.#followed = this.#plan.followed;
    // After a failure, the next connection reads them.
    await this.#readLists(this.#client!).catch(() => this.#client!.disconnect());
  }

  close(): void {
    this.#isClosed = true;
    this.#client?.disconnect();
  }

  async #stayConnected(): Promise<void> {
    const { members } = this.#plan;
    for (let turn = 0, failures = 0; !this.#isClosed; turn += 1) {
      const client = new ZooKeeperClient(members[turn % members.length]!.zookeeper, { hasTls: true });
      this.#client = client;
      // Every failure ends the connection.
      await this.#use(client).catch(() => {});
      client.disconnect();
      this.#takeEvents(client);
      failures = this.#session === client ? 1 : failures + 1;
      if (performance.now() - this.#heardAtMs > java.expiryMs) this.#giveUp("no member responded");
      await sleep(Math.random() * java.pauseMs + (failures % members.length === 0 ? java.pauseMs : 0));
    }
  }

  async #use(client: ZooKeeperClient): Promise<void> {
    const connecting = setTimeout(() => client.disconnect(), sessionMs / this.#plan.members.length);
    await client.start(sessionMs, this.#session).finally(() => clearTimeout(connecting));
    if (client.session.timeoutMs === 0) return this.#giveUp("the session has expired");
    this.#session = client;
    this.#heardAtMs = performance.now();
    const pings = setInterval(() => void this.#ping(client), java.pingMs);
    try {
      await Promise.all([client.authenticate(`program:${this.#plan.token}`), this.#setWatches(client)]);
      if (!this.#hasNode) await this.#createNode(client);
      for (;;) {
        await this.#readLists(client);
        await client.untilEvents(1);
      }
    } finally {
      clearInterval(pings);
    }
  }

  async #ping(client: ZooKeeperClient): Promise<void> {
    const silence = setTimeout(() => client.disconnect(), java.readMs - java.pingMs);
    try {
      await client.ask("ping");
      this.#heardAtMs = performance.now();
    } catch {
      client.disconnect();
    }
    clearTimeout(silence);
  }

  async #setWatches(client: ZooKeeperClient): Promise<void> {
    if (this.#watched.size === 0) return;
    // The lists are: data watches, watches for missing nodes, and watches on children.
    await client.ask("setWatches", (request) =>
      request
        .long(this.#seen)
        .int(0)
        .int(0)
        .list([...this.#watched], (service) => request.text(`${root}/${service}`)),
    );
  }

  async #createNode(client: ZooKeeperClient): Promise<void> {
    const parent = `${root}/${this.#plan.service}`;
    // Another program may have created them.
    for (const path of [root, parent]) await client.create(path).catch(() => {});
    const node = `${parent}/tcp@${this.#plan.host}:80`;
    // As Curator does, it replaces the node of an earlier session.
    await client.create(node, "", flags.ephemeral).catch(async () => {
      await client.delete(node);
      await client.create(node, "", flags.ephemeral);
    });
    this.#hasNode = true;
    this.#provided.resolve();
  }

  /** Reads each list that has no watch, and sets one. */
  async #readLists(client: ZooKeeperClient): Promise<void> {
    for (;;) {
      this.#takeEvents(client);
      const service = this.#followed.find((name) => !this.#watched.has(name));
      if (service === undefined) return;
      const children = await client.children(`${root}/${service}`, true);
      this.#watched.add(service);
      this.#seen = client.seen;
      this.#plan.listed(
        service,
        children.map((name) => name.slice("tcp@".length, -":80".length)),
      );
    }
  }

  #takeEvents(client: ZooKeeperClient): void {
    for (const event of client.events.splice(0)) this.#watched.delete(event.split("/").at(-1)!);
  }

  /** The program then begins a new session. */
  #giveUp(why: string): void {
    if (this.#session === undefined) return;
    this.#plan.noticed("leases given up", why);
    [this.#session, this.#hasNode] = [undefined, false];
    this.#watched.clear();
  }
}
