/**
 * Pushes the state of a service to its subscribers. The state is read and encoded once for all of them, and a slow
 * subscriber gets the newest state instead of every step. A drain waits until the feeds have pushed.
 */

import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { joinNames } from "../../base/lib/names.ts";
import type { MachineView } from "../../state/machine/view.ts";
import type { Caller } from "../contract.ts";
import type { Selection } from "./selection.ts";
import { serviceResource } from "../access/rights.ts";
import { followAll } from "./wait.ts";

export interface Topic<Value> {
  readonly namespace: string;
  /** Empty for all services of the namespace that the token covers. */
  readonly service: string;
  /** Whatever else decides the value, such as a filter. Topics that agree in these three share one feed. */
  readonly variant: string;
  /** Keys that also decide the value. */
  readonly keys?: Selection<unknown>;
  /** Changes within this time after a push are sent together, milliseconds. */
  readonly gatherMs: number;
  /**
   * Returns `before` if subscribers would see no difference, and else a new object. Long work returns a promise of
   * either. The next read then waits until that has settled.
   */
  read(registry: MachineView, before: Value | null): Value;
  /** Called when the last subscriber has left. */
  close?(): void;
}

export interface FeedSubscriber<Value> {
  changed(value: Awaited<Value>): void;
  /** A bug has ended the feed for this subscriber. Its client has to connect again. */
  lost(): void;
}

/** Other work gets its turn after this many subscribers. */
const subscribersPerTurn = 500;

/** The feeds of one protocol. */
export class Feeds<Value> {
  readonly #byKey = new Map<string, Feed<Value>>();

  /** Throws `forbidden` unless the token covers the service. The subscriber starts with the feed's `value`. */
  subscribe(caller: Caller, topic: Topic<Value>, subscriber: FeedSubscriber<Value>): Feed<Value> {
    const isOfAll = topic.service === "";
    if (!isOfAll) caller.must("see", serviceResource(topic));
    const key = joinNames(topic.namespace, topic.service, topic.variant, isOfAll ? caller.rights.scope : "");
    const reader = isOfAll ? caller : caller.core.own;
    const feed = this.#byKey.getOrInsertComputed(
      key,
      () => new Feed(reader, topic, () => this.#byKey.delete(key)),
    );
    const { namespace, service } = topic;
    feed.add(subscriber, isOfAll ? null : caller.core.clients.subscribes(caller, { namespace, service }));
    return feed;
  }
}

export class Feed<Value> {
  readonly #reader: Caller;
  readonly #topic: Topic<Value>;
  /** Each subscriber, with the function to call when it leaves. */
  readonly #subscribers = new Map<FeedSubscriber<Value>, (() => void) | null>();
  readonly #close: () => void;
  #value: Value;
  /** The value of the last push, or else the first one. */
  #pushed: Value;

  #isUnread = false;
  #isReading = false;
  /** Resolves when the changes since the start of the last push have been pushed. Null if there are none. */
  #due: PromiseWithResolvers<void> | null = null;
  #isPushing = false;

  constructor(reader: Caller, topic: Topic<Value>, forget: () => void) {
    this.#reader = reader;
    this.#topic = topic;
    this.#value = this.#read(null);
    this.#pushed = this.#value;
    const { keys } = topic;
    const followed = followAll(reader.core.own, keys ? [topic, keys] : [topic], () => this.refresh());
    this.#close = () => {
      for (const following of followed) following.close();
      forget();
      this.#due?.resolve();
      topic.close?.();
    };
  }

  /** The newest state, which subscribers may not have been pushed yet. During a long read, the result of that read. */
  get value(): Value {
    if (this.#isUnread && !this.#isReading) this.#value = this.#read(this.#value);
    return this.#value;
  }

  #read(before: Value | null): Value {
    const value = this.#topic.read(this.#reader.view, before);
    this.#isUnread = false;
    if (value instanceof Promise) {
      this.#isReading = true;
      // The push and the subscribers that wait for it report a failure.
      const end = (): void => void (this.#isReading = false);
      value.then(end, end);
    }
    return value;
  }

  add(subscriber: FeedSubscriber<Value>, left: (() => void) | null): void {
    this.#subscribers.get(subscriber)?.();
    this.#subscribers.set(subscriber, left);
  }

  unsubscribe(subscriber: FeedSubscriber<Value>): void {
    this.#subscribers.get(subscriber)?.();
    if (this.#subscribers.delete(subscriber) && this.#subscribers.size === 0) this.#close();
  }

  /** Reads again, and resolves once a difference is pushed. Call it when the value depends on more than the topic. */
  refresh(): Promise<void> {
    if (this.#subscribers.size === 0) return Promise.resolve();
    this.#isUnread = true;
    const { promise } = (this.#due ??= Promise.withResolvers());
    if (!this.#isPushing) void this.#pushWhileDue();
    return promise;
  }

  async #pushWhileDue(): Promise<void> {
    this.#isPushing = true;
    while (this.#due !== null && this.#subscribers.size > 0) {
      const { resolve } = this.#due;
      this.#due = null;
      await this.#push().catch((error: unknown) => this.#lose([...this.#subscribers.keys()], error));
      resolve();
      await sleep(this.#topic.gatherMs, null, { ref: false });
    }
    this.#isPushing = false;
  }

  async #push(): Promise<void> {
    // A read that is under way may have begun before the change.
    if (this.#isReading) await this.#value;
    const [read, before] = [this.value, this.#pushed];
    this.#pushed = read;
    const value = await read;
    if (value === (await before)) return;
    let count = 0;
    for (const subscriber of this.#subscribers.keys()) {
      try {
        subscriber.changed(value);
      } catch (error) {
        this.#lose([subscriber], error);
      }
      count += 1;
      if (count % subscribersPerTurn === 0) await nextTurn();
    }
  }

  #lose(subscribers: readonly FeedSubscriber<Value>[], error: unknown): void {
    this.#reader.core.reportBug("a service could not be pushed", error);
    for (const subscriber of subscribers) {
      this.unsubscribe(subscriber);
      subscriber.lost();
    }
  }
}
