/** The lists of services that clients have subscribed to. Each is made once for all its subscribers. */

import { EventEmitter } from "node:events";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import type { RunningMember } from "../../ports/server-state.ts";
import { listTime } from "./list-clock.ts";
import { selectHosts, serviceInfo, type Selection, type ServiceInfo, type Wanted } from "./service-info.ts";
import { serviceOf } from "./names.ts";
import { answerOf, nextRequestId, payloadOf } from "./payload.ts";
import type { Followed, Subscriber } from "./subscription.ts";

/** Changes within this time are sent together. */
const gatherMs = 500;

/** A list is also checked this often without a change, which costs nothing. */
const waitMs = 600_000;

/** Other work gets its turn after this many messages. */
const messagesPerTurn = 500;

/** Clients that have connected again ignore the answer to their subscription, and wait for the first push. */
const firstPushMs = 500;

export class ServiceLists {
  readonly #lists = new Map<string, ServiceList>();
  readonly #reportBug: (error: unknown) => void;

  constructor(reportBug: (error: unknown) => void) {
    this.#reportBug = reportBug;
  }

  /** The caller subscribes at once, or the list is never updated. */
  of(running: Pick<RunningMember, "member" | "hub">, wanted: Wanted): ServiceList {
    const key = JSON.stringify([
      wanted.namespace,
      wanted.service.group,
      wanted.service.name,
      wanted.clusters,
    ]);
    const known = this.#lists.get(key);
    if (known !== undefined) return known;
    const list = new ServiceList(running, wanted, {
      forget: () => this.#lists.delete(key),
      reportBug: this.#reportBug,
    });
    this.#lists.set(key, list);
    return list;
  }
}

interface Owner {
  forget(): void;
  reportBug(error: unknown): void;
}

export class ServiceList implements Followed {
  readonly #running: Pick<RunningMember, "member" | "hub">;
  readonly #wanted: Wanted;
  readonly #owner: Owner;
  readonly #subscribers = new Set<Subscriber>();
  /** Emits `close` when nobody is subscribed any more. */
  readonly #life = new EventEmitter();
  /** As JSON, to see whether it has changed. */
  #hosts = "";
  #info: ServiceInfo;
  #messages = { requestId: "", notification: payloadOf("", {}), answer: payloadOf("", {}) };

  constructor(running: Pick<RunningMember, "member" | "hub">, wanted: Wanted, owner: Owner) {
    this.#running = running;
    this.#wanted = wanted;
    this.#owner = owner;
    this.#info = serviceInfo(wanted, { hosts: [], reachProtectionThreshold: false }, 0);
    this.#update();
  }

  /** Another object after each change. */
  get info(): ServiceInfo {
    return this.#info;
  }

  /** `answer`: to a subscription. */
  get messages() {
    return this.#messages;
  }

  subscribe(subscriber: Subscriber): void {
    // A client that comes from another member only takes what is newer than the list that it has from there.
    if (listTime(this.#running.member) - this.#info.lastRefTime > firstPushMs) this.#make(this.#info);
    this.#subscribers.add(subscriber);
    subscriber.pushLater(firstPushMs);
    if (this.#subscribers.size === 1) void this.#follow();
  }

  unsubscribe(subscriber: Subscriber): void {
    if (!this.#subscribers.delete(subscriber) || this.#subscribers.size > 0) return;
    this.#owner.forget();
    this.#life.emit("close");
  }

  async #follow(): Promise<void> {
    const { hub } = this.#running;
    const { namespace, service } = this.#wanted;
    while (this.#subscribers.size > 0 && !hub.isStopped) {
      const changed = hub.nextChange([{ namespace, service: serviceOf(service) }], waitMs, this.#life);
      try {
        if (this.#update()) await this.#push();
      } catch (error) {
        // The subscribers keep the list that they have until the next change.
        this.#owner.reportBug(error);
      }
      await Promise.all([changed, sleep(gatherMs, null, { ref: false })]);
    }
  }

  async #push(): Promise<void> {
    let pushed = 0;
    for (const subscriber of this.#subscribers) {
      subscriber.push();
      pushed += 1;
      if (pushed % messagesPerTurn === 0) await nextTurn();
    }
  }

  /** Returns whether it has changed. */
  #update(): boolean {
    const hosts = selectHosts(this.#running.member.registry, this.#wanted);
    const text = JSON.stringify(hosts);
    if (text === this.#hosts) return false;
    this.#hosts = text;
    this.#make(hosts);
    return true;
  }

  #make({ hosts, reachProtectionThreshold }: Selection): void {
    const madeAt = Math.max(listTime(this.#running.member), this.#info.lastRefTime + 1);
    const info = serviceInfo(this.#wanted, { hosts, reachProtectionThreshold }, madeAt);
    const requestId = nextRequestId();
    const pushed = { headers: {}, requestId, serviceInfo: info, module: "naming" };
    this.#info = info;
    this.#messages = {
      requestId,
      notification: payloadOf("NotifySubscriberRequest", pushed),
      answer: answerOf("SubscribeServiceResponse", { serviceInfo: info }),
    };
  }
}
