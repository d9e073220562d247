/**
 * Keeps HTTP clients among the listeners during a long poll, and briefly after it. A client that is behind gets its
 * response at once, so it would never be seen otherwise. Polls have no client id: each replaces one finished poll with
 * the same address and token.
 */

import {
  ConfigurationListeners,
  namesOfListener,
  shortCopy,
  type Listener,
  type Program,
} from "../../../serving/clients/configuration-listeners.ts";
import type { Caller, Core } from "../../../serving/contract.ts";
import { holderOf, type Holder } from "../../../serving/overload/shares.ts";
import { WatchedNames } from "../../../serving/follow/watched-names.ts";
import { configurationKeyName } from "../../../state/keyspace/configuration-keys.ts";
import type { Accepted } from "./listen-batch.ts";

/** Thousands of clients may have the address of one load balancer. */
const comparedMax = 100;

interface Poll {
  readonly holder: Holder;
  readonly listeners: readonly Listener[];
}

export class PollingListeners {
  readonly #names: WatchedNames;
  readonly #listeners: ConfigurationListeners;
  /** The listeners of finished polls by `clientOf`, the oldest first. */
  readonly #finished = new Map<string, Map<Listener, { holder: Holder; timer: NodeJS.Timeout }>>();

  constructor(core: Core) {
    this.#names = core.shared(WatchedNames);
    this.#listeners = core.shared(ConfigurationListeners);
  }

  /** Null if the member has no room for the names. */
  begin(caller: Caller, program: Program, awaited: readonly Accepted[]): Poll | null {
    const client = {
      address: caller.request.address,
      token: caller.name,
      ...program,
      reportedAtMs: performance.now(),
    };
    const listeners = awaited.map(({ name, md5 }) => ({
      subject: configurationKeyName(name),
      ...client,
      md5: shortCopy(md5),
    }));
    for (const listener of listeners) this.#forgetPrevious(listener);
    const holder = holderOf(caller);
    const names = listeners.flatMap(({ subject }) => namesOfListener(subject));
    if (!this.#names.take(holder, names)) return null;
    for (const listener of listeners) this.#listeners.add(listener);
    return { holder, listeners };
  }

  finish({ holder, listeners }: Poll, keptMs: number): void {
    for (const listener of listeners) {
      const client = clientOf(listener);
      const timer = setTimeout(() => this.#forget(listener), keptMs).unref();
      this.#finished.getOrInsertComputed(client, () => new Map()).set(listener, { holder, timer });
    }
  }

  /** Prefers the same MD5, so that a process does not hide its neighbour that is behind. */
  #forgetPrevious(listener: Listener): void {
    const finished = this.#finished.get(clientOf(listener));
    if (finished === undefined) return;
    const [oldest] = finished.keys();
    this.#forget(
      finished
        .keys()
        .take(comparedMax)
        .find(({ md5 }) => md5 === listener.md5) ?? oldest!,
    );
  }

  #forget(listener: Listener): void {
    const client = clientOf(listener);
    const finished = this.#finished.get(client)!;
    const { holder, timer } = finished.get(listener)!;
    clearTimeout(timer);
    finished.delete(listener);
    if (finished.size === 0) this.#finished.delete(client);
    this.#listeners.delete(listener);
    this.#names.giveBack(holder, namesOfListener(listener.subject));
  }
}

function clientOf({ address, token, application, client, subject }: Listener): string {
  return JSON.stringify([address, token, application, client, subject]);
}
