/**
 * The configurations in one namespace of Nacos, as keys named `GROUP/DATA_ID`. Only those that the link may copy are read
 * and listened to. The others are listed by name, without a value.
 */

import { hash } from "node:crypto";
import { z } from "zod";
import { inParallel } from "../../client/lib/in-parallel.ts";
import { Bell, untilFirstEnds } from "../tasks.ts";
import { clock, sleep } from "../../client/lib/clock.ts";
import { sorted } from "../instances.ts";
import { copyOfKey, keyEntry, unreadableKey, type Key, type KeyEntry, type KeySide } from "../keys.ts";
import { bodyOf, isSuccess, refusalOf, unexpected, type Remote } from "../remote.ts";
import { digestOf, type Listener, type Put, type Refusal } from "../side.ts";
import { dataOf, isAbsent, isVersion3, NacosApi } from "./nacos-api.ts";

const text = z.string().nullish();
const time = z.number().nullish();
const listedInVersion3 = z.object({ dataId: z.string(), groupName: z.string(), modifyTime: time, md5: text });
const names = [
  z.array(z.object({ dataId: z.string(), group: z.string(), lastModified: time })),
  z.array(
    listedInVersion3.transform((one) => ({ ...one, group: one.groupName, lastModified: one.modifyTime })),
  ),
] as const;
const total = z.object({ totalCount: z.number() });
const overview = total.extend({ pageItems: z.array(listedInVersion3) });
const betaRelease = z.object({ code: z.number().optional(), data: z.object({}).nullish() });
const details = z.object({
  appName: text,
  desc: text,
  configTags: text,
  encryptedDataKey: text,
});
const configuration = details.extend({
  content: z.string(),
  type: text,
  md5: text,
  use: text,
  effect: text,
  schema: text,
});
type Configuration = z.output<typeof configuration>;

/** Nacos stores any other type as `text`. */
const nacosTypes = ["properties", "xml", "json", "text", "html", "yaml", "toml", "unset"];
/** A listener hears only of contents, and the count misses a deletion beside an addition. The names show the rest. */
const namesEveryMs = 30_000;
/** Nacos has no revision that would show older data. But it needs longer than this to restart. */
const restartMsMin = 5_000;
const listenMs = 30_000;
/** For one request, as in Nacos' own clients. */
const listenedMax = 3_000;
const [betweenFields, afterEach] = ["\u0002", "\u0001"];

interface Settings {
  readonly pollMs: number;
  readonly isHome: boolean;
  /** Whether the link may copy a configuration of this name. */
  readonly isRead: (name: string) => boolean;
}

export class NacosConfigurationsSide implements KeySide {
  readonly name: string;
  readonly isHome: boolean;
  readonly fit = copyOfKey;
  readonly #api: NacosApi;
  readonly #settings: Settings;
  /** The names that must be read again. */
  readonly #changed = new Set<string>();
  /** Of the configurations that were read, as Nacos states them. For an encrypted one, it is not that of the content. */
  readonly #md5s = new Map<string, string>();
  #polledAt = Number.NEGATIVE_INFINITY;
  /** Since the last list, for so long that Nacos may have been restarted with other data. */
  #wasSilent = false;
  readonly #hasWritten = new Bell();

  constructor(remote: Remote, settings: Settings) {
    this.name = settings.isHome ? "rollcall configurations" : "nacos configurations";
    this.isHome = settings.isHome;
    this.#api = new NacosApi(remote);
    this.#settings = settings;
  }

  async follow(listener: Listener<Key>, signal: AbortSignal): Promise<void> {
    const { isRead, pollMs } = this.#settings;
    const entries = new Map<string, KeyEntry>();
    let modifiedAt = new Map<string, number>();
    let [knownCount, namesDueAt] = [0, -Infinity];
    this.#md5s.clear();
    for (;;) {
      const count = await this.#poll(signal);
      if (count !== knownCount || clock.now() >= namesDueAt) {
        const before = modifiedAt;
        modifiedAt = await this.#names(signal);
        [knownCount, namesDueAt] = [count, clock.now() + namesEveryMs];
        for (const id of entries.keys()) if (!modifiedAt.has(id)) entries.delete(id);
        for (const [id, time] of modifiedAt) {
          if (entries.has(id) && !entries.get(id)?.value.isUnreadable && before.get(id) === time) continue;
          if (isRead(id)) this.#changed.add(id);
          else entries.set(id, entryOf(id, { content: "" }, { unsupported: "the link does not read it" }));
        }
      }
      if (await this.#readChanged(entries, signal)) namesDueAt = -Infinity;
      listener.listed([...entries.values()], this.isHome || !this.#wasSilent);
      this.#wasSilent = false;

      // Nacos' listener may lag behind its database, and then reports the same change at once.
      await sleep(clock, pollMs, signal);
      const { version } = this.#api;
      const poll = async (over: AbortSignal): Promise<void> => {
        const isQuiet = (): boolean =>
          this.#changed.size === 0 && clock.now() < namesDueAt && this.#api.version === version;
        while (isQuiet() && (await this.#poll(over)) === knownCount && isQuiet())
          await this.#hasWritten.wait(pollMs, over);
      };
      // One name that Nacos refuses would fail the listener for all.
      const read = version === 1 ? [...entries.values()].filter(({ id }) => this.#md5s.has(id)) : [];
      const batches = Map.groupBy(read, (_, i) => Math.floor(i / listenedMax)).values();
      const listeners = batches.map((batch) => (over: AbortSignal) => this.#listen(batch, over));
      await untilFirstEnds(signal, [poll, ...listeners]);
    }
  }

  /** Returns whether one has gone or has become unreadable. The names are then due, which also tries it once more. */
  async #readChanged(entries: Map<string, KeyEntry>, signal: AbortSignal): Promise<boolean> {
    const changed = [...this.#changed];
    this.#changed.clear();
    const unread = new Map<string, string>();
    await inParallel(changed, async (id) => {
      const found = await this.#stored(id, signal);
      this.#md5s.delete(id);
      if (found === null || typeof found === "string") unread.set(id, found ?? "the response is empty");
      else {
        this.#md5s.set(id, found.md5 ?? "");
        entries.set(id, entryOf(id, found, await this.#remarksOn(id, signal)));
      }
    });
    if (unread.size === 0) return false;
    // Only the names tell whether these exist. In version 1, even "not found" is just an empty response.
    const existing = await this.#names(signal);
    let isNews = false;
    for (const [id, why] of unread) {
      if (!existing.has(id)) isNews = entries.delete(id) || isNews;
      else if (!entries.get(id)?.value.isUnreadable) {
        entries.set(id, unreadableKey(id, `it cannot be read: ${why}`));
        isNews = true;
      }
    }
    return isNews;
  }

  /**
   * Returns the number of configurations, because Nacos has no listener for new names. Version 3 has no listener at all,
   * so there this also notes the changed contents.
   */
  async #poll(signal: AbortSignal): Promise<number> {
    const search = { search: "accurate", dataId: "", group: "", tenant: this.#api.namespace };
    const asked = await this.#api.ask("overview", search, { signal });
    const page = dataOf<z.output<typeof total | typeof overview>>(asked, total, overview);
    if ("pageItems" in page) {
      const listed = new Map(page.pageItems.map((one) => [`${one.groupName}/${one.dataId}`, one.md5]));
      for (const [id, md5] of this.#md5s) if (listed.get(id) !== md5) this.#changed.add(id);
    }
    this.#wasSilent ||= clock.now() - this.#polledAt > this.#settings.pollMs + restartMsMin;
    this.#polledAt = clock.now();
    return page.totalCount;
  }

  /** With the time of each one's last change. */
  async #names(signal: AbortSignal): Promise<Map<string, number>> {
    const asked = await this.#api.ask("names", { tenant: this.#api.namespace }, { signal });
    return new Map(
      dataOf(asked, ...names).map((one) => [`${one.group}/${one.dataId}`, one.lastModified ?? 0]),
    );
  }

  /** Resolves when the content of one of these has changed, or after `listenMs`. */
  async #listen(entries: readonly KeyEntry[], signal: AbortSignal): Promise<void> {
    const lines = entries.map(({ id, value }) => {
      const { dataId, group, tenant } = this.#nameOf(id);
      const fields = [dataId, group, hash("md5", value.bytes), ...(tenant === "" ? [] : [tenant])];
      return fields.join(betweenFields) + afterEach;
    });
    const [request, response] = await this.#api.ask(
      "listen",
      // Nacos checks the user's rights against this `tenant`, and not against those in the lines.
      { "Listening-Configs": lines.join(""), tenant: this.#api.namespace },
      { signal, headers: { "long-pulling-timeout": String(listenMs) }, waitMs: listenMs },
    );
    if (!isSuccess(response)) throw unexpected(request, response);
    for (const line of decodeURIComponent(response.body.trim()).split(afterEach)) {
      const [dataId, group] = line.split(betweenFields);
      if (group !== undefined) this.#changed.add(`${group}/${dataId}`);
    }
  }

  async #remarksOn(id: string, signal: AbortSignal): Promise<Pick<Key, "unsupported" | "omitted">> {
    if (this.#nameOf(id).dataId.startsWith("cipher-"))
      return { unsupported: "Nacos encrypts it with a key of its own" };
    if (this.isHome) return {};
    const asked = await this.#api.ask("beta", this.#nameOf(id), { signal });
    if (isAbsent(asked[1])) return {};
    // A Nacos 3.0.3 cluster with the embedded database serves beta releases, but always fails this request.
    const beta = refusalOf(...asked) === null ? bodyOf(...asked, betaRelease) : null;
    // Version 1 sends a failure with status 200.
    if (beta === null || beta.code === 500)
      return { omitted: "Nacos cannot say whether it has a beta release, which would not be copied" };
    return beta.data ? { omitted: "its beta release is not copied" } : {};
  }

  /**
   * From Nacos' database. The read for clients uses a cache, and may return a beta release. A text says why Nacos refuses
   * this one. For example, it refuses some names that its earlier releases have stored.
   */
  async #stored(id: string, signal: AbortSignal): Promise<Configuration | string | null> {
    const asked = await this.#api.ask("configuration", this.#nameOf(id), { signal });
    const isMissing = isVersion3(asked)
      ? isAbsent(asked[1])
      : asked[1].status === 200 && asked[1].body === "";
    return isMissing ? null : (refusalOf(...asked) ?? dataOf(asked, configuration));
  }

  async lacks(id: string, signal: AbortSignal): Promise<boolean> {
    return (await this.#stored(id, signal)) === null;
  }

  put(puts: readonly Put<Key>[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inParallel(puts, ({ copy: { id, value }, present }) =>
      this.#ifUnchanged(id, present, signal, () => {
        const headers = present === undefined ? {} : { casMd5: hash("md5", present.value.bytes) };
        // A field that is left out may keep its value.
        const empty = Object.fromEntries(Object.keys(details.shape).map((field) => [field, ""]));
        const { configTags: tags = "", ...others } = { ...empty, ...value.details, ...value.extras };
        const fields = { ...others, config_tags: tags, content: value.bytes.toString(), type: value.facts };
        return this.#api.ask("publish", { ...this.#nameOf(id), ...fields }, { signal, headers });
      }),
    );
  }

  remove(copies: readonly KeyEntry[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inParallel(copies, (copy) =>
      this.#ifUnchanged(copy.id, copy, signal, () =>
        this.#api.ask("delete", this.#nameOf(copy.id), { signal }),
      ),
    );
  }

  close(): void {
    this.#api.close();
  }

  /** Nacos compares only the content, and only when it replaces a configuration. So this looks just before it writes. */
  async #ifUnchanged(
    id: string,
    known: KeyEntry | undefined,
    signal: AbortSignal,
    write: () => ReturnType<NacosApi["ask"]>,
  ): Promise<Refusal> {
    const found = await this.#stored(id, signal);
    if (typeof found === "string") return found;
    const isUnchanged = (found === null ? undefined : entryOf(id, found).digest) === known?.digest;
    const refusal = isUnchanged ? refusalOf(...(await write())) : null;
    this.#changed.add(id);
    this.#hasWritten.ring();
    return refusal;
  }

  #nameOf(id: string) {
    const slash = id.indexOf("/");
    return { tenant: this.#api.namespace, group: id.slice(0, slash), dataId: id.slice(slash + 1) };
  }
}

/** Has only what both sides store alike, so that a copy has the digest of its original. */
function entryOf(
  name: string,
  { content, type, md5: _, use, effect, schema, ...others }: Configuration,
  remarks: Pick<Key, "unsupported" | "omitted"> = {},
): KeyEntry {
  // Tags are a set in Nacos.
  const configTags = [...new Set(others.configTags?.split(",").filter(Boolean))].sort().join(",");
  const given = Object.entries({ ...others, configTags }).flatMap(([field, value]) =>
    value ? [[field, value] as const] : [],
  );
  const isKnownType = nacosTypes.includes(type || "text");
  const key = {
    name,
    bytes: Buffer.from(content),
    facts: (isKnownType && type) || "text",
    details: given.length === 0 ? undefined : sorted(given),
    extras: use === undefined ? undefined : { use: use ?? "", effect: effect ?? "", schema: schema ?? "" },
    isLeased: false,
    ...(!isKnownType && { omitted: `Nacos does not know the type ${type}` }),
    ...remarks,
  };
  return keyEntry(key, { version: digestOf(content, { ...key, bytes: null }), mayAnnounce: false });
}
