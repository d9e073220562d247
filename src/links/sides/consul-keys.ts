/** Consul's KV store: https://developer.hashicorp.com/consul/api-docs/kv */

import { z } from "zod";
import { copyOfKey, keyEntry, unreadableKey, type Key, type KeyEntry, type KeySide } from "../keys.ts";
import { bodyOf, refusalOf, unexpected, type Remote } from "../remote.ts";
import type { Listener, Put, Refusal } from "../side.ts";
import { inParallel } from "../../client/lib/in-parallel.ts";
import { untilFirstEnds } from "../tasks.ts";
import { ConsulApi, isFiltered } from "./consul-api.ts";

const pairs = z.array(
  z.object({
    Key: z.string(),
    Value: z.string().nullish(),
    Flags: z.string(),
    Session: z.string().nullish(),
    ModifyIndex: z.number(),
  }),
);

/** Consul limits both a value and a transaction to 512 KiB, and base64 makes the value a third longer. */
const transactionBytesMax = 256 * 1_024;

export class ConsulKeysSide implements KeySide {
  readonly name: string;
  readonly isHome: boolean;
  readonly fit = copyOfKey;
  readonly #api: ConsulApi;
  readonly #prefixes: readonly string[];
  /** By prefix. A deletion raises it. Older data has a lower one. */
  readonly #indexes = new Map<string, number>();
  #hasIndexFallen = false;

  constructor(remote: Remote, { prefixes, isHome }: { prefixes: readonly string[]; isHome: boolean }) {
    this.name = isHome ? "rollcall keys" : "consul keys";
    this.isHome = isHome;
    this.#api = new ConsulApi(remote);
    this.#prefixes = prefixes;
  }

  async follow(listener: Listener<Key>, signal: AbortSignal): Promise<void> {
    const lists = new Map<string, readonly KeyEntry[]>();
    const watch = (prefix: string, over: AbortSignal): Promise<void> =>
      this.#api.watchResponses(`kv/${pathOf(prefix)}`, { recurse: "" }, over, (request, response) => {
        // Flags have 64 bits, which a number of JavaScript does not. A quote within a JSON string has a backslash.
        const body = response.body.replaceAll(/(?<=[{,]\s*"Flags":\s*)\d+/g, '"$&"');
        const keys =
          response.status === 404 ? [] : bodyOf(request, { ...response, body }, pairs).map(entryOf);
        if (isFiltered(response))
          keys.push(
            unreadableKey(`${prefix}(hidden keys)`, "the link's token may not read all keys of this prefix"),
          );
        lists.set(prefix, keys);
        const index = Number(response.headers["x-consul-index"]) || 0;
        this.#hasIndexFallen ||= index < (this.#indexes.get(prefix) ?? 0);
        this.#indexes.set(prefix, index);
        if (lists.size < this.#prefixes.length) return;
        listener.listed([...lists.values()].flat(), !this.#hasIndexFallen);
        this.#hasIndexFallen = false;
      });
    await untilFirstEnds(
      signal,
      this.#prefixes.map((prefix) => (over) => watch(prefix, over)),
    );
  }

  async lacks(name: string, signal: AbortSignal): Promise<boolean> {
    const [request, response] = await this.#transact({ Verb: "get", Key: name }, signal);
    if (![200, 403, 409].includes(response.status)) throw unexpected(request, response);
    return response.status === 409 && response.body.includes(`doesn't exist"`);
  }

  put(puts: readonly Put<Key>[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inParallel(puts, ({ copy: { value }, present }) => {
      if (value.bytes.length > transactionBytesMax && fitsInPath(value.name)) {
        const query = { cas: present?.version ?? "0", flags: value.facts };
        const path = this.#api.path(`kv/${pathOf(value.name)}`, query);
        return this.#api.http.write({ method: "PUT", path, body: value.bytes, signal });
      }
      const content = { Value: value.bytes.toString("base64"), Flags: JSON.rawJSON(value.facts) };
      return this.#apply(
        { Verb: "cas", Key: value.name, Index: Number(present?.version ?? 0), ...content },
        signal,
      );
    });
  }

  remove(copies: readonly KeyEntry[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inParallel(copies, ({ id, version }) =>
      this.#apply({ Verb: "delete-cas", Key: id, Index: Number(version) }, signal),
    );
  }

  async #apply(operation: object, signal: AbortSignal): Promise<Refusal> {
    const [request, response] = await this.#transact(operation, signal);
    const hasLostRace = response.status === 409 && /is stale|has changed/.test(response.body);
    return hasLostRace ? null : refusalOf(request, response);
  }

  /** A transaction can name every key, and a URL cannot. */
  async #transact(operation: object, signal: AbortSignal) {
    const request = {
      method: "PUT",
      path: this.#api.path("txn"),
      body: [{ KV: operation }],
      signal,
    } as const;
    return [request, await this.#api.http.ask(request)] as const;
  }

  close(): void {
    this.#api.http.close();
  }
}

function entryOf({
  Key: name,
  Value,
  Flags,
  Session,
  ModifyIndex,
}: z.output<typeof pairs>[number]): KeyEntry {
  const key = { name, bytes: Buffer.from(Value ?? "", "base64"), facts: Flags, isLeased: Boolean(Session) };
  return keyEntry(key, { version: String(ModifyIndex), mayAnnounce: false });
}

/** Consul redirects a path with an empty part, `.` or `..`. */
function fitsInPath(name: string): boolean {
  return name.split("/").every((part) => !["", ".", ".."].includes(part));
}

function pathOf(name: string): string {
  return name.split("/").map(encodeURIComponent).join("/");
}
