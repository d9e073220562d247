/** Consul's KV store: https://developer.hashicorp.com/consul/api-docs/kv */

import { z } from "zod";
import { copyOfKey, keyEntry, type Key, type KeyEntry } from "../keys.ts";
import { bodyOf, refusalOf, type Remote } from "../remote.ts";
import type { Listener, Put, Refusal, Target } from "../side.ts";
import { inParallel } from "../../client/lib/in-parallel.ts";
import { untilFirstEnds } from "../tasks.ts";
import { ConsulApi } from "./consul-api.ts";

const pairs = z.array(
  z.object({
    Key: z.string(),
    Value: z.string().nullish(),
    Flags: z.string(),
    Session: z.string().nullish(),
    ModifyIndex: z.number(),
  }),
);

/** Node has it, and TypeScript does not know it yet. */
const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => object };

export class ConsulKeysSide implements Target<Key> {
  readonly name: string;
  readonly isHome: boolean;
  readonly fit = copyOfKey;
  readonly #api: ConsulApi;
  readonly #prefixes: readonly string[];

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
        lists.set(
          prefix,
          response.status === 404 ? [] : bodyOf(request, { ...response, body }, pairs).map(entryOf),
        );
        if (lists.size === this.#prefixes.length) listener.listed([...lists.values()].flat());
      });
    await untilFirstEnds(
      signal,
      this.#prefixes.map((prefix) => (over) => watch(prefix, over)),
    );
  }

  put(puts: readonly Put<Key>[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inParallel(puts, ({ copy: { value }, present }) => {
      const content = { Value: value.bytes.toString("base64"), Flags: rawJSON(value.facts) };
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

  /** As a transaction, because a URL cannot name every key. */
  async #apply(operation: object, signal: AbortSignal): Promise<Refusal> {
    const request = {
      method: "PUT",
      path: this.#api.path("txn"),
      body: [{ KV: operation }],
      signal,
    } as const;
    const response = await this.#api.http.ask(request);
    return response.status === 409 && response.body.includes("stale") ? null : refusalOf(request, response);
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

function pathOf(name: string): string {
  return name.split("/").map(encodeURIComponent).join("/");
}
