/** Keys in etcd or at Rollcall's etcd port, through JSON: https://etcd.io/docs/v3.6/dev-guide/api_grpc_gateway/ */

import { isUtf8 } from "node:buffer";
import { hash } from "node:crypto";
import { z } from "zod";
import { clock, sleep } from "../../client/clock.ts";
import type { MemberResponse } from "../../client/transport.ts";
import { firstLeaseOf, isLeaseOfLink, isLinkLease, leasesOfLink } from "../../base/lib/link-marks.ts";
import { copyOfKey, keyEntry, type Key, type KeyEntry } from "../keys.ts";
import { bodyOf, refusalOf, RemoteHttp, unexpected, type Remote, type Request } from "../remote.ts";
import { copyTtlMs, type Listener, type Owner, type Put, type Refusal, type Target } from "../side.ts";
import { inParallel, untilFirstEnds } from "../tasks.ts";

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
});
const watchLine = z.object({
  result: z
    .object({
      canceled: z.boolean().default(false),
      cancel_reason: z.string().default("its revision is compacted"),
      events: z.array(z.object({ type: z.string().default("PUT"), kv: pair })).default([]),
    })
    .optional(),
  error: z.object({ message: z.string().default("") }).optional(),
});

const pageSize = 5_000;
/** A watch says nothing while nothing changes, so a read shows this often that the cluster is there. */
const probeMs = 2_000;

export class EtcdSide implements Target<Key> {
  readonly name: string;
  readonly isHome: boolean;
  readonly fit = copyOfKey;
  readonly #remote: Remote;
  readonly #http: RemoteHttp;
  readonly #prefixes: readonly string[];
  readonly #mark: string;
  #token: string | null = null;

  constructor(
    remote: Remote,
    { prefixes, mark, isHome }: { prefixes: readonly string[]; mark: string; isHome: boolean },
  ) {
    this.name = isHome ? "rollcall keys" : "etcd";
    this.isHome = isHome;
    this.#remote = remote;
    this.#http = new RemoteHttp(remote);
    this.#prefixes = prefixes;
    this.#mark = mark;
  }

  async follow(listener: Listener<Key>, signal: AbortSignal): Promise<void> {
    const lists = await inParallel(this.#prefixes, (prefix) => this.#list(prefix, signal));
    listener.listed(lists.flatMap(({ entries }) => entries));
    const watches = lists.map(({ prefix, revision, entries }) => {
      const names = new Set(entries.map(({ id }) => id));
      return (over: AbortSignal) => this.#watch({ prefix, revision, names }, listener, over);
    });
    const probe = async (over: AbortSignal): Promise<void> => {
      for (;;) {
        await sleep(clock, probeMs, over);
        const { key } = rangeOf(this.#prefixes[0] ?? "");
        bodyOf(...(await this.#ask("kv/range", { key, count_only: true }, over)), range);
        listener.changed([], []);
      }
    };
    await untilFirstEnds(signal, [...watches, probe]);
  }

  /** All pages are read at the revision of the first. */
  async #list(prefix: string, signal: AbortSignal) {
    const entries: KeyEntry[] = [];
    for (let keys = rangeOf(prefix), revision = "0"; ;) {
      const page = bodyOf(
        ...(await this.#ask("kv/range", { ...keys, revision, limit: pageSize }, signal)),
        range,
      );
      if (revision === "0") revision = page.header.revision;
      for (const one of page.kvs) entries.push(this.#entryOf(one));
      const last = page.kvs.at(-1);
      if (!page.more || last === undefined) return { prefix, revision: BigInt(revision), entries };
      keys = {
        ...keys,
        key: Buffer.concat([Buffer.from(last.key, "base64"), Buffer.of(0)]).toString("base64"),
      };
    }
  }

  async #watch(
    { prefix, revision, names }: { prefix: string; revision: bigint; names: Set<string> },
    listener: Listener<Key>,
    signal: AbortSignal,
  ): Promise<void> {
    const body = { create_request: { ...rangeOf(prefix), start_revision: String(revision + 1n) } };
    // A member that has lost its leader ends the watch.
    const headers = { ...(await this.#authorization(signal)), "grpc-metadata-hasleader": "true" };
    const request = { method: "POST", path: "/v3/watch", headers, body, signal } as const;
    for await (const { result, error } of this.#http.lines(request, watchLine, Number.POSITIVE_INFINITY)) {
      if (error !== undefined || result?.canceled === true)
        throw new Error(`etcd ended the watch: ${error?.message ?? result?.cancel_reason}`);
      for (const { type, kv } of result?.events ?? []) {
        const entry = this.#entryOf(kv);
        if (type !== "DELETE") {
          names.add(entry.id);
          listener.changed([entry], []);
        } else if (names.delete(entry.id)) listener.changed([], [entry.id]);
        else if (this.isHome) {
          // Rollcall shows some instances as keys, and may report their removal under another name.
          const listed = new Set((await this.#list(prefix, signal)).entries.map(({ id }) => id));
          const gone = [...names].filter((name) => !listed.has(name));
          for (const name of gone) names.delete(name);
          listener.changed([], gone);
        }
      }
    }
    throw new Error("etcd ended the watch");
  }

  #entryOf({ key, value, mod_revision: version, lease }: z.output<typeof pair>): KeyEntry {
    const name = Buffer.from(key, "base64");
    const given = {
      name: isUtf8(name) ? name.toString() : name.toString("latin1"),
      bytes: Buffer.from(value, "base64"),
      facts: "",
      isLeased: lease !== "0",
      unsupported: isUtf8(name) ? undefined : "its name is not UTF-8",
    };
    return keyEntry(given, { version, owner: this.#ownerOf(BigInt(lease)), mayAnnounce: true });
  }

  #ownerOf(lease: bigint): Owner {
    if (!isLinkLease(lease)) return "original";
    return isLeaseOfLink(lease, this.#mark) ? "this link" : "another link";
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
      const key = Buffer.from(value.name).toString("base64");
      const put = { key, value: value.bytes.toString("base64"), lease: this.#leaseOf(value) };
      return this.#ifUnchanged(key, present, { request_put: put }, signal);
    });
  }

  remove(copies: readonly KeyEntry[], signal: AbortSignal): Promise<readonly Refusal[]> {
    return inParallel(copies, (copy) => {
      const key = Buffer.from(copy.id).toString("base64");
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
    return String(firstLeaseOf(this.#mark) + BigInt(hash("sha256", name, "buffer")[0]! % leasesOfLink));
  }

  async #ifUnchanged(
    key: string,
    known: KeyEntry | undefined,
    operation: object,
    signal: AbortSignal,
  ): Promise<Refusal> {
    const compare = [{ key, target: "MOD", result: "EQUAL", mod_revision: known?.version ?? "0" }];
    return refusalOf(...(await this.#ask("kv/txn", { compare, success: [operation] }, signal)));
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

/** No byte of UTF-8 is 0xff, so the last one can always be raised. */
function rangeOf(prefix: string): { readonly key: string; readonly range_end: string } {
  const start = prefix === "" ? Buffer.of(0) : Buffer.from(prefix);
  const end = prefix === "" ? start : Buffer.concat([start.subarray(0, -1), Buffer.of(start.at(-1)! + 1)]);
  return { key: start.toString("base64"), range_end: end.toString("base64") };
}
