// The requests that `baseline` measures.

import { connect } from "node:net";
import type { BenchCluster } from "./cluster.ts";
import { encode, Pool } from "./wire-client.ts";

export type Work = "discover" | "register" | "renew";

/** The number of instances that a discovery finds. */
const listed = 10;
const instance = { host: "10.0.0.1", port: 8080, ttlMs: 600_000, tags: ["v1"], metadata: { version: "1.0" } };

export class Rollcall {
  readonly #cluster: BenchCluster;
  #pools: readonly Pool[] = [];
  #watches: { destroy(): void }[] = [];

  constructor(cluster: BenchCluster) {
    this.#cluster = cluster;
  }

  /** Returns the function that sends one request, and resolves with whether it succeeded. */
  async prepare(work: Work, clients: number): Promise<(client: number, turn: number) => Promise<boolean>> {
    this.#pools = this.#cluster.members.map(({ clientUrl }) => new Pool(clientUrl, clients));
    const run = Date.now().toString(36);
    for (let i = 0; i < listed; i += 1) await this.#send(0, register("listed", `i${i}`));
    if (work === "register")
      return (client, turn) => this.#send(client, register(`s${client % 50}`, `${run}-${client}-${turn}`));
    if (work === "renew") {
      for (let i = 0; i < clients; i += 1) await this.#send(0, register(`s${i % 50}`, `renewed-${i}`));
      const requests = Array.from({ length: clients }, (_, i) =>
        encode("POST", `/v1/services/s${i % 50}/instances/renewed-${i}/renew`),
      );
      return (client) => this.#send(client, requests[client] ?? "");
    }
    const request = encode("GET", "/v1/services/listed/instances");
    return (client) => this.#send(client, request);
  }

  /** Opens a watch at the first member, and calls `changed` for each change. Resolves when it is open. */
  watch(changed: () => void, ended: () => void): Promise<void> {
    const port = Number(new URL(this.#cluster.members[0]?.clientUrl ?? "").port);
    const socket = connect({ host: "127.0.0.1", port });
    this.#watches.push(socket);
    socket.write(
      "GET /v1/watch?service=watched HTTP/1.1\r\nHost: bench\r\nAccept: application/x-ndjson\r\n\r\n",
    );
    socket.on("error", () => {}).once("close", ended);
    return new Promise((opened) => {
      socket.setEncoding("latin1").on("data", (text: string) => {
        if (text.includes('"type":"snapshot"')) opened();
        if (text.includes('"type":"put"')) changed();
      });
    });
  }

  /** Makes a change that all watches get. The id must be new. */
  change(id: string): Promise<boolean> {
    return this.#send(1, register("watched", id));
  }

  disconnect(): void {
    for (const pool of this.#pools) pool.close();
    for (const watch of this.#watches) watch.destroy();
    this.#watches = [];
  }

  end(): Promise<void> {
    return this.#cluster.end();
  }

  #send(client: number, request: string): Promise<boolean> {
    return new Promise((resolve) => {
      this.#pools[client % this.#pools.length]?.send(request, (status) =>
        resolve(status === 200 || status === 201),
      );
    });
  }
}

function register(service: string, id: string): string {
  return encode("PUT", `/v1/services/${service}/instances/${id}`, instance);
}
