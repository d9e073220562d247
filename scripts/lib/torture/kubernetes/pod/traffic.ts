/** HTTP reads and writes without retries. Each client sends one request at a time. */

import { httpCaller, type Call } from "../../bad-days/clients/http.ts";
import { repeat, urlOf, type Target } from "../../bad-days/clients/protocol.ts";
import { timeOfDay, type Pause, type Report } from "../report.ts";
import { Counter } from "./counter.ts";

/** Longer than a member waits for a leader, so that its refusal arrives. */
const timeoutMs = 8_000;
/** Also the shortest pause that can be measured. */
const writeEveryMs = 100;
const readEveryMs = 300;

export class Traffic {
  readonly requests = new Counter();
  readonly #consul: Call;
  /** By writer. */
  readonly #acknowledgedAtMs = new Map<string, number>();
  #pause: Pause = { ms: 0, from: "", client: "" };
  #writes = 0;
  #keys: string[] = [];
  #earlierKeys: readonly string[] = [];

  constructor(target: Target) {
    const caller = (port: "http" | "consul", keepAlive: boolean): Call =>
      httpCaller(urlOf(target, port), target.token, timeoutMs, { keepAlive });
    this.#consul = caller("consul", false);
    for (const keepAlive of [true, false]) {
      const how = keepAlive ? "on a kept-alive connection" : "on new connections";
      for (const n of keepAlive ? [1, 2] : [3]) this.#write(`writer ${n} ${how}`, caller("http", keepAlive));
      this.#read(`reader ${how}`, caller("http", keepAlive), "/v1/services");
      this.#read(`Consul reader ${how}`, caller("consul", keepAlive), "/v1/catalog/services");
    }
  }

  async endStep(): Promise<Pick<Report, "http" | "pause" | "lostWrites">> {
    for (const writer of this.#acknowledgedAtMs.keys()) this.#notePause(writer);
    const [http, pause, keys] = [this.requests.endStep(), this.#pause, this.#keys];
    [this.#pause, this.#keys] = [{ ms: 0, from: "", client: "" }, []];
    const stored = await this.#storedKeys();
    const missing = (some: readonly string[]): number => some.filter((key) => !stored.has(key)).length;
    const lostWrites = { ofThisStep: missing(keys), earlier: missing(this.#earlierKeys) };
    this.#earlierKeys = [...this.#earlierKeys, ...keys].filter((key) => stored.has(key));
    return { http, pause, lostWrites };
  }

  #read(reader: string, call: Call, path: string): void {
    void repeat(readEveryMs, () => this.requests.count(reader, () => bodyOf(call("GET", path))));
  }

  #write(writer: string, call: Call): void {
    this.#acknowledgedAtMs.set(writer, performance.now());
    const write = async (): Promise<void> => {
      this.#writes += 1;
      const key = `month/${this.#writes}`;
      await bodyOf(call("PUT", `/v1/keys/consul/value?key=${key}`, { value: "1" }));
      this.#keys.push(key);
      this.#notePause(writer);
      this.#acknowledgedAtMs.set(writer, performance.now());
    };
    void repeat(writeEveryMs, () => this.requests.count(writer, write));
  }

  #notePause(writer: string): void {
    const ms = Math.round(performance.now() - this.#acknowledgedAtMs.get(writer)!);
    if (ms > this.#pause.ms) this.#pause = { ms, from: timeOfDay(ms), client: writer };
  }

  async #storedKeys(): Promise<ReadonlySet<string>> {
    return new Set(
      JSON.parse(await bodyOf(this.#consul("GET", "/v1/kv/month/?keys&consistent"))) as string[],
    );
  }
}

async function bodyOf(response: ReturnType<Call>): Promise<string> {
  const { status, headers, body } = await response;
  if (status === 200 || status === 201) return body;
  const isJson = headers["content-type"]?.includes("json") === true;
  throw new Error(
    `${status} ${isJson ? (JSON.parse(body) as { code: string }).code : body.trim().slice(0, 60)}`,
  );
}
