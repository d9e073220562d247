/** What the programs of `worst-day.test.ts` share. Each keeps running, and remembers what a real client would. */

import { onTestFinished } from "vitest";
import { ZooKeeperClient } from "../../../support/clients/zookeeper-client.ts";
import type { Fields } from "../../../support/clients/nacos-client.ts";

/** Of every lease. Programs take a step far more often, so no lease ends because the machine stalls. */
export const ttlMs = 30_000;
export const host = "10.0.0.1";

export const portNames = ["consul", "etcd", "zookeeper", "nacos", "xds", "dns"] as const;

/** The ports of one member. */
export type Ports = Readonly<Record<(typeof portNames)[number] | "native", number>>;

export interface Site {
  /** For the program's own service or key. */
  readonly name: string;
  readonly members: readonly Ports[];
  /** For a list that should have had an instance. */
  sawEmptyList(): void;
}

export interface Program {
  /** One heartbeat or one poll. After an error, the next step goes to another member. */
  step(at: Ports): Promise<void>;
  /** The program or an operator changes something, which then has this version. */
  change(version: string, at: Ports): Promise<unknown> | void;
  /** The version that the program counts on. Null: it was told that its session has ended, and counts on nothing. */
  believed(): string | null;
  /** The version in the cluster. */
  actual(at: Ports): Promise<string>;
}

export type Programs = Readonly<Record<string, (site: Site) => Program | Promise<Program>>>;

export const urlOf = (port: number): string => `http://127.0.0.1:${port}`;
export const base64 = (text: string): string => Buffer.from(text).toString("base64");
export const fromBase64 = (text: string): string => Buffer.from(text, "base64").toString();

/** `request`: such as "GET /v1/kv/a". Rejects unless the status is a success or 404. */
export async function ask(port: number, request: string, body?: object | string, sent = {}) {
  const [method, path] = request.split(" ") as [string, string];
  const response = await fetch(urlOf(port) + path, {
    method,
    headers: { accept: "application/json", ...sent },
    body: typeof body === "object" ? JSON.stringify(body) : (body ?? null),
  });
  const { status, ok: isFound, headers } = response;
  const text = await response.text();
  if (!isFound && status !== 404) throw new Error(`${request}: ${status} ${text}`);
  return { isFound, headers, text, json: (/^[[{]/.test(text) ? JSON.parse(text) : null) as Fields };
}

export async function instancesOf(at: Ports, service: string): Promise<readonly Fields[]> {
  return (await ask(at.native, `GET /v1/services/${service}/instances?consistency=linearizable`)).json
    .instances;
}

/** Continues its session after a disconnect, and begins another when that has expired. */
export class ZooKeeperSession {
  client: ZooKeeperClient | undefined;

  constructor() {
    onTestFinished(() => this.client?.disconnect());
  }

  async ping(at: Ports): Promise<"connected" | "continued" | "new" | "expired"> {
    const before = this.client;
    if (before?.isClosed === false) return before.ask("ping").then(() => "connected");
    const client = await new ZooKeeperClient(at.zookeeper).start(ttlMs, before);
    this.client = client.session.timeoutMs === 0 ? undefined : client;
    if (this.client === undefined) return "expired";
    client.seen = before?.seen ?? 0n;
    return before === undefined ? "new" : "continued";
  }

  /** As Curator's service discovery does. */
  async write(path: string, data: string, flag?: number): Promise<void> {
    await this.client!.create(path, data, flag).catch((error: Error) =>
      error.message === "nodeExists" ? this.client!.set(path, data) : Promise.reject(error),
    );
  }

  async owns(path: string): Promise<boolean> {
    const answer = await this.client!.ask("getEphemerals", (request) => request.text(path));
    return answer.list(() => answer.text()).includes(path);
  }
}

export class EtcdLease {
  id: string | null = null;

  /** Grants it if there is none. Resolves with false if it has ended. */
  async keepAlive(at: Ports): Promise<boolean> {
    this.id ??= (await ask(at.etcd, "POST /v3/lease/grant", { TTL: ttlMs / 1_000 })).json.ID as string;
    const { result } = (await ask(at.etcd, "POST /v3/lease/keepalive", { ID: this.id })).json;
    if (result.TTL === undefined) this.id = null;
    return this.id !== null;
  }

  async put(at: Ports, key: string, value: string): Promise<void> {
    const { isFound, text } = await ask(at.etcd, "POST /v3/kv/put", {
      key: base64(key),
      value: base64(value),
      lease: this.id,
    });
    if (!isFound) throw new Error(text);
  }

  async owns(at: Ports, key: string): Promise<boolean> {
    return (await ask(at.etcd, "POST /v3/kv/range", { key: base64(key) })).json.kvs?.[0].lease === this.id;
  }
}
