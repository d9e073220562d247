/** The configurations in one namespace of Nacos, as keys named `GROUP/DATA_ID`. */

import { hash } from "node:crypto";
import { z } from "zod";
import { inParallel } from "../tasks.ts";
import { clock, sleep } from "../../client/clock.ts";
import { copyOfKey, keyEntry, type Key, type KeyEntry } from "../keys.ts";
import { bodyOf, isSuccess, refusalOf, unexpected, type Remote } from "../remote.ts";
import { digestOf, type Listener, type Put, type Refusal, type Target } from "../side.ts";
import { NacosApi } from "./nacos-api.ts";

const item = z.object({
  dataId: z.string(),
  group: z.string(),
  content: z.string(),
  type: z.string().nullish(),
});
const page = z.object({ totalCount: z.number(), pageItems: z.array(item) });

const pageSize = 200;

export class NacosConfigurationsSide implements Target<Key> {
  readonly name: string;
  readonly isHome: boolean;
  readonly fit = copyOfKey;
  readonly #api: NacosApi;
  readonly #pollMs: number;

  constructor(remote: Remote, { pollMs, isHome }: { pollMs: number; isHome: boolean }) {
    this.name = isHome ? "rollcall configurations" : "nacos configurations";
    this.isHome = isHome;
    this.#api = new NacosApi(remote);
    this.#pollMs = pollMs;
  }

  async follow(listener: Listener<Key>, signal: AbortSignal): Promise<void> {
    let known = new Map<string, KeyEntry>();
    for (;;) {
      const listed = await this.#list(signal);
      // Pages are offsets, so a removal on one page hides a configuration on the next.
      const missing = [...known.values()].filter(({ id }) => !listed.has(id));
      const contents = await inParallel(missing, ({ id }) => this.#contentOf(id, signal));
      for (const [i, entry] of missing.entries()) if (contents[i] !== null) listed.set(entry.id, entry);
      known = listed;
      listener.listed([...known.values()]);
      await sleep(clock, this.#pollMs, signal);
    }
  }

  async #list(signal: AbortSignal): Promise<Map<string, KeyEntry>> {
    const entries = new Map<string, KeyEntry>();
    for (let pageNo = 1; ; pageNo += 1) {
      const search = { search: "blur", dataId: "", group: "", tenant: this.#api.namespace };
      const parameters = { ...search, pageNo: String(pageNo), pageSize: String(pageSize) };
      const { totalCount, pageItems } = bodyOf(
        ...(await this.#api.ask("GET", "cs/configs", parameters, { signal })),
        page,
      );
      for (const entry of pageItems.map(entryOf)) entries.set(entry.id, entry);
      if (pageItems.length === 0 || pageNo * pageSize >= totalCount) return entries;
    }
  }

  put(puts: readonly Put<Key>[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inParallel(puts, async ({ copy: { id, value }, present }) => {
      // Nacos compares only when it replaces a configuration.
      if (!(await this.#isUnchanged(id, present, signal))) return null;
      const headers = present === undefined ? {} : { casMd5: hash("md5", present.value.bytes) };
      const fields = { ...this.#nameOf(id), content: value.bytes.toString(), type: value.facts };
      return refusalOf(...(await this.#api.ask("POST", "cs/configs", fields, { signal, headers })));
    });
  }

  remove(copies: readonly KeyEntry[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inParallel(copies, async (copy) =>
      (await this.#isUnchanged(copy.id, copy, signal))
        ? refusalOf(...(await this.#api.ask("DELETE", "cs/configs", this.#nameOf(copy.id), { signal })))
        : null,
    );
  }

  close(): void {
    this.#api.close();
  }

  async #isUnchanged(id: string, known: KeyEntry | undefined, signal: AbortSignal): Promise<boolean> {
    return (await this.#contentOf(id, signal)) === (known?.value.bytes.toString() ?? null);
  }

  async #contentOf(id: string, signal: AbortSignal): Promise<string | null> {
    const [request, response] = await this.#api.ask("GET", "cs/configs", this.#nameOf(id), { signal });
    if (response.status === 404) return null;
    if (isSuccess(response)) return response.body;
    throw unexpected(request, response);
  }

  #nameOf(id: string): Record<string, string> {
    const slash = id.indexOf("/");
    return { tenant: this.#api.namespace, group: id.slice(0, slash), dataId: id.slice(slash + 1) };
  }
}

function entryOf({ group, dataId, content, type }: z.output<typeof item>): KeyEntry {
  const unsupported = dataId.startsWith("cipher-") ? "Nacos encrypts it with a key of its own" : undefined;
  const key = {
    name: `${group}/${dataId}`,
    bytes: Buffer.from(content),
    facts: type || "text",
    isLeased: false,
    unsupported,
  };
  return keyEntry(key, { version: digestOf(content, key.facts), mayAnnounce: false });
}
