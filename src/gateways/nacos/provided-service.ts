/** The instances that one client has in one service. They are its own: nobody else renews or removes them. */

import { registerInstance } from "../../serving/submit.ts";
import { timeouts } from "../../serving/timeouts.ts";
import { RollcallError } from "../../lib/errors.ts";
import { hostAndPort } from "../../lib/host-and-port.ts";
import type { Declaration, InstanceKey } from "../../registry/model.ts";
import type { RegistryMember, RenewalResult, WriteOptions } from "../../replica/registry-member.ts";

interface Held {
  readonly key: InstanceKey;
  readonly incarnation: number;
  readonly declared: Declaration;
}

/** For what the member does without a request. */
const ownWrites: WriteOptions = { timeoutMs: timeouts.writeMsMax, idempotencyKey: null, by: null };

export class ProvidedService {
  readonly #member: RegistryMember;
  readonly #place: Pick<InstanceKey, "namespace" | "service">;
  /** Of the client, so that its registrations replace those of others, and its late ones nobody's. */
  readonly #session: string;
  readonly #held = new Map<string, Held>();
  /** Resolves after the last change, because they must not overtake each other. */
  #done: Promise<unknown> = Promise.resolve();
  /** How many have not ended. */
  #changes = 0;

  constructor(member: RegistryMember, place: Pick<InstanceKey, "namespace" | "service">, session: string) {
    this.#member = member;
    this.#place = place;
    this.#session = session;
  }

  get size(): number {
    return this.#held.size;
  }

  /** The client has no instances here, and is not about to. */
  get isUnused(): boolean {
    return this.#held.size === 0 && this.#changes === 0;
  }

  /** From now on the client has exactly these instances. The new ones come before the old ones go. */
  replace(declared: readonly Declaration[], options = ownWrites): Promise<void> {
    return this.#next(async () => {
      const wanted = new Map(declared.map((one) => [hostAndPort(one), one]));
      await all([...wanted], ([id, one]) => this.#register(id, one, options));
      const old = [...this.#held].filter(([id]) => !wanted.has(id));
      await all(old, ([id, one]) => this.#deregister(id, one, options));
    });
  }

  /** Registers again what has expired, because its client is alive. Never rejects. */
  async renew(): Promise<void> {
    const held = [...this.#held];
    if (held.length === 0) return;
    const renewals = held.map(([, { key, incarnation }]) => ({ key, incarnation, status: null }));
    const results = await this.#member.renew(renewals, timeouts.writeMsDefault).catch(() => []);
    const lost = held.filter((_, i) => isLost(results[i]));
    if (lost.length === 0) return;
    // What fails is still held, so the next renewal tries it again.
    await this.#next(() => all(lost, ([id, one]) => this.#restore(id, one))).catch(() => {});
  }

  #next(change: () => Promise<void>): Promise<void> {
    this.#changes += 1;
    const done = this.#done.then(change).finally(() => (this.#changes -= 1));
    this.#done = done.catch(() => {});
    return done;
  }

  async #register(id: string, declared: Declaration, options: WriteOptions): Promise<void> {
    const key = { ...this.#place, id };
    const call = { member: this.#member, options };
    const { instance } = await registerInstance(call, { ...key, declared, session: this.#session });
    this.#held.set(id, { key, incarnation: instance.incarnation, declared });
  }

  async #deregister(id: string, { key, incarnation }: Held, options: WriteOptions): Promise<void> {
    const result = await this.#member.submit({ kind: "deregister", ...key, incarnation }, options);
    if (!result.ok && !isLost(result)) throw new RollcallError(result.code, result.detail);
    this.#held.delete(id);
  }

  async #restore(id: string, lost: Held): Promise<void> {
    if (this.#held.get(id) !== lost) return;
    // Another client has taken the address over.
    if (this.#member.registry.instance(lost.key) !== null) this.#held.delete(id);
    else await this.#register(id, lost.declared, ownWrites);
  }
}

/** The registration is over, or belongs to another client. */
function isLost(
  result: RenewalResult | { readonly ok: boolean; readonly code?: string } | undefined,
): boolean {
  return result?.ok === false && ["not_registered", "superseded"].includes(result.code ?? "");
}

/** Waits for all, also if one fails. */
async function all<Item>(items: readonly Item[], change: (item: Item) => Promise<void>): Promise<void> {
  const results = await Promise.allSettled(items.map(change));
  const failed = results.find(({ status }) => status === "rejected") as PromiseRejectedResult | undefined;
  if (failed !== undefined) throw failed.reason;
}
