/** Keys in etcd or at Rollcall's etcd port, through JSON: https://etcd.io/docs/v3.6/dev-guide/api_grpc_gateway/ */

import { LineTooLong } from "../../client/discovery/watch.ts";
import { isUtf8 } from "node:buffer";
import { hash } from "node:crypto";
import { z } from "zod";
import { clock, sleep } from "../../client/lib/clock.ts";
import type { MemberResponse } from "../../client/cluster/transport.ts";
import { firstLeaseOf, isLeaseOfLink, isLinkLease, leasesOfLink } from "../../base/lib/link-marks.ts";
import { copyOfKey, keyEntry, unreadableKey, type Key, type KeyEntry, type KeySide } from "../keys.ts";
import { reasonOf } from "../link-error.ts";
import { bodyOf, refusalOf, RemoteHttp, TooLarge, unexpected, type Remote, type Request } from "../remote.ts";
import { copyTtlMs, type Listener, type Owner, type Put, type Refusal } from "../side.ts";
import { inParallel } from "../../client/lib/in-parallel.ts";
import { untilFirstEnds } from "../tasks.ts";

/** Numbers of 64 bits are strings, and a field that is zero or false is left out. */
const number = z.coerce.string().default("0");
const pair = z.object({
  key: z.string(),
  value: z.string().default(""),
  mod_revision: number,
  lease: number,
});
const range = z.object({
  header: z.object({ revision: number }),
  kvs: z.array(pair).default([]),
  more: z.boolean().default(false),
  count: number,
});
const leasedKeys = z.object({ keys: z.array(z.string()).default([]) });
const watchLine = z.object({
  result: z
    .object({
      canceled: z.boolean().default(false),
      cancel_reason: z.string().default("it gave no reason"),
      compact_revision: number,
      events: z.array(z.object({ type: z.string().default("PUT"), kv: pair })).default([]),
    })
    .optional(),
  error: z.object({ message: z.string().default("") }).optional(),
});

/** etcd limits a page only by its keys, and the gateway of early 3.4 releases passes on at most 4 MiB. */
const pages = { firstKeys: 200, keysMax: 5_000, chars: 3 * 1024 * 1024 };
/** The words of gRPC, and of our own limit for a line of a watch. */
const oversized = /message larger than max/;
/** A read shows this often that the cluster is there. */
const probeMs = 2_000;
/** A watch that a firewall has dropped looks like an idle one. So each watch is replaced after this time. */
const watchMs = 15_000;

export interface EtcdSettings {
  /** The prefixes to follow. None is within another. */
  readonly prefixes: readonly string[];
  /** The prefixes under which the link may come to write. */
  readonly written: readonly string[];
  readonly mark: string;
  readonly isHome: boolean;
  /** Whether a key of this name is a provider's only if it has a lease. A setting can look like a provider's key. */
  readonly needsLease?: (name: string) => boolean;
}

/** What the listener was told of one prefix. */
interface Prefix {
  readonly prefix: string;
  /** The watch continues after it. */
  revision: bigint;
  readonly entries: Map<string, KeyEntry>;
  /** The copies that an operator has drained. Rollcall leaves them out of ranges and watches. */
  readonly drained: Set<string>;
}

export class EtcdSide implements KeySide {
  readonly name: string;
  readonly isHome: boolean;
  readonly fit = copyOfKey;
  readonly #remote: Remote;
  readonly #http: RemoteHttp;
  readonly #settings: EtcdSettings;
  /** By listener: how far it was told when `follow` failed. */
  readonly #broken = new WeakMap<Listener<Key>, readonly Prefix[]>();
  #token: string | null = null;

  constructor(remote: Remote, settings: EtcdSettings) {
    this.name = settings.isHome ? "rollcall keys" : "etcd";
    this.isHome = settings.isHome;
    this.#remote = remote;
    this.#http = new RemoteHttp(remote);
    this.#settings = settings;
  }

  async follow(listener: Listener<Key>, signal: AbortSignal): Promise<void> {
    const broken = this.#broken.get(listener);
    this.#broken.delete(listener);
    let followed = broken ?? [];
    try {
      const areIntact = await inParallel(followed, (one) => this.#isIntact(one, signal));
      for (let mustList = broken === undefined || areIntact.includes(false); ; mustList = true) {
        if (mustList) {
          followed = [];
          followed = await inParallel(this.#settings.prefixes, (prefix) => this.#list(prefix, signal));
          listener.listed(followed.flatMap(({ entries }) => [...entries.values()]));
        }
        await untilFirstEnds(signal, [
          ...followed.map((one) => (over: AbortSignal) => this.#untilCompacted(one, listener, over)),
          (over) => this.#probe(followed, listener, over),
        ]);
      }
    } catch (error) {
      if (!signal.aborted && followed.length > 0) this.#broken.set(listener, followed);
      throw error;
    }
  }

  async missingRights(signal: AbortSignal): Promise<readonly string[]> {
    const isDenied = async (method: string, body: object): Promise<boolean> => {
      const [request, response] = await this.#ask(method, body, signal);
      if (/permission denied|user name is empty/.test(response.body)) return true;
      if (response.status !== 200) throw unexpected(request, response);
      return false;
    };
    const missing: string[] = [];
    for (const prefix of this.#settings.prefixes)
      if (await isDenied("kv/range", { ...rangeOf(prefix), count_only: true }))
        missing.push(`The link's user in etcd needs the right to read the prefix "${prefix}".`);
    // etcd checks the rights for both branches. Without comparisons, it never takes this one.
    for (const prefix of this.#settings.written)
      if (await isDenied("kv/txn", { failure: [{ request_put: { key: keyOf(`${prefix}rollcall`) } }] }))
        missing.push(`The link's user in etcd needs the right to write the prefix "${prefix}".`);
    return missing;
  }

  /** Whether etcd still has this revision, and the same keys at it. One that was set up anew reuses revisions. */
  async #isIntact({ prefix, revision, entries }: Prefix, signal: AbortSignal): Promise<boolean> {
    const body = { ...rangeOf(prefix), revision: String(revision), limit: 1, keys_only: true };
    const [request, response] = await this.#ask("kv/range", body, signal);
    if (/has been compacted|future revision/.test(response.body)) return false;
    const { count, kvs } = bodyOf(request, response, range);
    const isKnown = ({ id, version }: KeyEntry): boolean => entries.get(id)?.version === version;
    return Number(count) === entries.size && kvs.every((one) => isKnown(this.#entryOf(one)));
  }

  /** All pages are read at the revision of the first. */
  async #list(prefix: string, signal: AbortSignal): Promise<Prefix> {
    const entries = new Map<string, KeyEntry>();
    let revision = "0";
    for (let keys = rangeOf(prefix), limit = pages.firstKeys; ;) {
      const whole = await this.#page({ ...keys, revision, limit }, signal);
      if (whole === null && limit > 1) {
        limit = Math.ceil(limit / 8);
        continue;
      }
      const page =
        whole ??
        bodyOf(
          ...(await this.#ask("kv/range", { ...keys, revision, limit, keys_only: true }, signal)),
          range,
        );
      if (revision === "0") revision = page.header.revision;
      for (const one of page.kvs) {
        const entry = whole
          ? this.#entryOf(one)
          : unreadableKey(nameOf(one.key), "it is too large for etcd's JSON gateway");
        entries.set(entry.id, entry);
      }
      const chars = page.kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 1);
      limit = Math.min(pages.keysMax, 4 * limit, Math.ceil((limit * pages.chars) / chars));
      const last = page.kvs.at(-1);
      if (!page.more || last === undefined) break;
      keys = {
        ...keys,
        key: Buffer.concat([Buffer.from(last.key, "base64"), Buffer.of(0)]).toString("base64"),
      };
    }
    const leased = this.isHome ? await this.#leasedNames(signal) : [];
    const unlisted = leased.filter((name) => name.startsWith(prefix) && !entries.has(name));
    const found = await inParallel(unlisted, (name) => this.#readCopy(name, signal));
    const drained = found.filter((entry) => entry !== null);
    for (const entry of drained) entries.set(entry.id, entry);
    return { prefix, revision: BigInt(revision), entries, drained: new Set(drained.map(({ id }) => id)) };
  }

  /** Null if it is too large. */
  async #page(body: object, signal: AbortSignal): Promise<z.output<typeof range> | null> {
    try {
      return bodyOf(...(await this.#ask("kv/range", body, signal)), range);
    } catch (error) {
      if (error instanceof TooLarge || oversized.test(reasonOf(error))) return null;
      throw error;
    }
  }

  /** The names of the keys under this link's leases. */
  async #leasedNames(signal: AbortSignal): Promise<readonly string[]> {
    const ids = Array.from({ length: leasesOfLink }, (_, i) => firstLeaseOf(this.#settings.mark) + BigInt(i));
    const leases = await inParallel(ids, async (id) =>
      bodyOf(...(await this.#ask("lease/timetolive", { ID: String(id), keys: true }, signal)), leasedKeys),
    );
    return leases.flatMap(({ keys }) => keys.map(nameOf));
  }

  /** A read by name also finds a drained copy. */
  async #readCopy(name: string, signal: AbortSignal): Promise<KeyEntry | null> {
    const { kvs } = bodyOf(...(await this.#ask("kv/range", { key: keyOf(name) }, signal)), range);
    const entry = kvs[0] && this.#entryOf(kvs[0]);
    return entry?.owner === "this link" ? entry : null;
  }

  /** A watch says nothing while nothing changes, and no watch reports a write to a drained copy. */
  async #probe(followed: readonly Prefix[], listener: Listener<Key>, signal: AbortSignal): Promise<void> {
    // A tiny range. Rollcall refuses a limited token the read of a single key that its grants do not cover.
    const keys = rangeOf(`${followed[0]?.prefix ?? ""}\0`);
    for (;;) {
      await sleep(clock, probeMs, signal);
      bodyOf(...(await this.#ask("kv/range", { ...keys, count_only: true }, signal)), range);
      listener.changed([], []);
      for (const { entries, drained } of followed)
        await inParallel([...drained], async (name) => {
          const known = entries.get(name);
          const entry = await this.#readCopy(name, signal);
          // The watch may have reported something newer meanwhile.
          if (entry === null || entries.get(name) !== known || entry.version === known?.version) return;
          entries.set(name, entry);
          listener.changed([entry], []);
        });
    }
  }

  async #untilCompacted(followed: Prefix, listener: Listener<Key>, signal: AbortSignal): Promise<void> {
    for (let isCompacted = false; !isCompacted;)
      await untilFirstEnds(signal, [
        (over) => sleep(clock, watchMs, over),
        async (over) => {
          await this.#watch(followed, listener, over).catch((error: unknown) => {
            // The next watch would fail at the same events. Only a new list gets past them, as after a compaction.
            if (!(error instanceof LineTooLong) && !oversized.test(reasonOf(error))) throw error;
          });
          isCompacted = true;
        },
      ]);
  }

  /** Resolves if etcd has compacted the revision at which it would continue. */
  async #watch(followed: Prefix, listener: Listener<Key>, signal: AbortSignal): Promise<void> {
    const start = String(followed.revision + 1n);
    const body = { create_request: { ...rangeOf(followed.prefix), start_revision: start } };
    // A member that has lost its leader ends the watch.
    const headers = { ...(await this.#authorization(signal)), "grpc-metadata-hasleader": "true" };
    const request = { method: "POST", path: "/v3/watch", headers, body, signal } as const;
    for await (const { result, error } of this.#http.lines(request, watchLine, Number.POSITIVE_INFINITY)) {
      if (result !== undefined && result.compact_revision !== "0") return;
      if (error !== undefined || result?.canceled === true)
        throw new Error(`etcd ended the watch: ${error?.message ?? result?.cancel_reason}`);
      const events = result?.events ?? [];
      for (const { type, kv } of events) {
        const entry = this.#entryOf(kv);
        followed.drained.delete(entry.id);
        if (type === "DELETE") await this.#deleted(followed, entry.id, listener, signal);
        else {
          followed.entries.set(entry.id, entry);
          listener.changed([entry], []);
        }
      }
      // Only now: one revision may have several events.
      for (const { kv } of events)
        if (BigInt(kv.mod_revision) > followed.revision) followed.revision = BigInt(kv.mod_revision);
    }
    throw new Error("etcd ended the watch");
  }

  async #deleted(
    followed: Prefix,
    name: string,
    listener: Listener<Key>,
    signal: AbortSignal,
  ): Promise<void> {
    const { prefix, entries, drained } = followed;
    const known = entries.get(name);
    let gone = known === undefined ? [] : [name];
    if (this.isHome && known === undefined) {
      // Rollcall shows some instances as keys, and may report their removal under another name.
      const listed = await this.#list(prefix, signal);
      gone = [...entries.keys()].filter((one) => !listed.entries.has(one));
    } else if (this.isHome && known?.owner === "this link" && (await this.#readCopy(name, signal)) !== null) {
      drained.add(name);
      return;
    }
    for (const one of gone) {
      entries.delete(one);
      drained.delete(one);
    }
    listener.changed([], gone);
  }

  #entryOf({ key, value, mod_revision: version, lease }: z.output<typeof pair>): KeyEntry {
    const given = {
      name: nameOf(key),
      bytes: Buffer.from(value, "base64"),
      facts: "",
      isLeased: lease !== "0",
    };
    return keyEntry(given, {
      version,
      owner: this.#ownerOf(BigInt(lease)),
      mayAnnounce: given.isLeased || !this.#settings.needsLease?.(given.name),
    });
  }

  #ownerOf(lease: bigint): Owner {
    if (!isLinkLease(lease)) return "original";
    return isLeaseOfLink(lease, this.#settings.mark) ? "this link" : "another link";
  }

  async lacks(name: string, signal: AbortSignal): Promise<boolean> {
    const [request, response] = await this.#ask("kv/range", { key: keyOf(name), count_only: true }, signal);
    return response.status !== 403 && bodyOf(request, response, range).count === "0";
  }

  async put(puts: readonly Put<Key>[], signal: AbortSignal): Promise<readonly Refusal[]> {
    const leases = new Set(puts.map(({ copy }) => this.#leaseOf(copy.value)));
    leases.delete("0");
    await inParallel([...leases], async (ID) => {
      const [request, response] = await this.#ask("lease/grant", { ID, TTL: copyTtlMs / 1_000 }, signal);
      if (response.status === 200) return;
      if (!response.body.includes("lease already exists")) throw unexpected(request, response);
      // It may have been without keys, and so without renewals, for most of its TTL.
      await this.#renew(ID, signal);
    });
    return inParallel(puts, ({ copy: { value }, present }) => {
      const key = keyOf(value.name);
      const put = { key, value: value.bytes.toString("base64"), lease: this.#leaseOf(value) };
      return this.#ifUnchanged(key, present, { request_put: put }, signal);
    });
  }

  remove(copies: readonly KeyEntry[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inParallel(copies, (copy) => {
      const key = keyOf(copy.id);
      return this.#ifUnchanged(key, copy, { request_delete_range: { key } }, signal);
    });
  }

  /** The keys of a lease that has ended are gone, and the watch says so. */
  async keepAlive(copies: readonly KeyEntry[], signal: AbortSignal): Promise<void> {
    await inParallel([...new Set(copies.map(({ value }) => this.#leaseOf(value)))], (ID) =>
      this.#renew(ID, signal),
    );
  }

  close(): void {
    this.#http.close();
  }

  async #renew(ID: string, signal: AbortSignal): Promise<void> {
    const [request, response] = await this.#ask("lease/keepalive", { ID }, signal);
    if (response.status !== 200) throw unexpected(request, response);
  }

  #leaseOf({ name, provider }: Key): string {
    if (provider === null) return "0";
    return String(
      firstLeaseOf(this.#settings.mark) + BigInt(hash("sha256", name, "buffer")[0]! % leasesOfLink),
    );
  }

  async #ifUnchanged(
    key: string,
    known: KeyEntry | undefined,
    operation: object,
    signal: AbortSignal,
  ): Promise<Refusal> {
    // The lease is the mark. After a drain, Rollcall's watch names a revision that the key does not have.
    const condition =
      known?.owner === "this link" && known.value.provider !== null
        ? { target: "LEASE", lease: this.#leaseOf(known.value) }
        : { target: "MOD", mod_revision: known?.version ?? "0" };
    const compare = [{ key, result: "EQUAL", ...condition }];
    const [request, response] = await this.#ask("kv/txn", { compare, success: [operation] }, signal);
    // Its status is 429, as for an etcd that is busy.
    return oversized.test(response.body) ? "it is too large for etcd" : refusalOf(request, response);
  }

  async #ask(method: string, body: object, signal: AbortSignal): Promise<[Request, MemberResponse]> {
    for (let attempt = 1; ; attempt += 1) {
      const headers = await this.#authorization(signal);
      const request = { method: "POST", path: `/v3/${method}`, headers, body, signal } as const;
      const response = await this.#http.ask(request);
      const isExpired = response.status === 401 || response.body.includes("revision of auth store is old");
      if (isExpired) this.#token = null;
      if (!isExpired || attempt > 1) return [request, response];
    }
  }

  async #authorization(signal: AbortSignal): Promise<Record<string, string>> {
    const password = await this.#remote.secret();
    if (password === null) return {};
    const body = { name: this.#remote.user, password };
    const request = { method: "POST", path: "/v3/auth/authenticate", body, signal } as const;
    const token = this.#token ?? (await this.#http.read(request, z.object({ token: z.string() }))).body.token;
    this.#token = token;
    return { authorization: token };
  }
}

/** In a key that is not UTF-8, each high byte becomes a lone surrogate, as in PEP 383. So no two keys share a name. */
function nameOf(key: string): string {
  const bytes = Buffer.from(key, "base64");
  if (isUtf8(bytes)) return bytes.toString();
  return Array.from(bytes, (byte) => String.fromCharCode(byte < 0x80 ? byte : 0xdc_00 + byte)).join("");
}

function keyOf(name: string): string {
  return Buffer.from(name, name.isWellFormed() ? "utf8" : "latin1").toString("base64");
}

/** No byte of UTF-8 is 0xff, so the last one can always be raised. */
function rangeOf(prefix: string): { readonly key: string; readonly range_end: string } {
  const start = prefix === "" ? Buffer.of(0) : Buffer.from(prefix);
  const end = prefix === "" ? start : Buffer.concat([start.subarray(0, -1), Buffer.of(start.at(-1)! + 1)]);
  return { key: start.toString("base64"), range_end: end.toString("base64") };
}
