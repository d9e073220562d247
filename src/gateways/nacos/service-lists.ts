/** The lists of services that clients have subscribed to. Each is built and encoded once for all its subscribers. */

import { isDeepStrictEqual } from "node:util";
import type { MachineView } from "../../machine/view.ts";
import type { Caller, Core } from "../../serving/contract.ts";
import { Feeds, type Feed, type FeedSubscriber } from "../../serving/feeds.ts";
import { finish } from "../../lib/steps.ts";
import { onKeyChange } from "./key-changes.ts";
import { listTime } from "./list-clock.ts";
import { registryPlace } from "./names.ts";
import { notificationOf, type Notification } from "./pushes.ts";
import { selectHosts, serviceInfo, type ServiceInfo, type Wanted } from "./service-info.ts";
import { serviceKeyName } from "./services.ts";

/** As in Nacos, changes within this time are sent together. */
export const gatherMs = 500;

/** One state of a list. */
export class ServiceList {
  readonly #core: Core;
  #info: ServiceInfo;
  #notification: Notification | null = null;

  constructor(core: Core, info: ServiceInfo) {
    this.#core = core;
    this.#info = info;
  }

  get info(): ServiceInfo {
    return this.#info;
  }

  get notification(): Notification {
    this.#notification ??= notificationOf("NotifySubscriberRequest", {
      serviceInfo: this.#info,
      module: "naming",
    });
    return this.#notification;
  }

  /** For a client that comes from another member: it takes only a list that is newer than the one from there. */
  renewTime(): void {
    const lastRefTime = listTime(this.#core);
    if (lastRefTime <= this.#info.lastRefTime) return;
    this.#info = { ...this.#info, lastRefTime };
    this.#notification = null;
  }
}

export class ServiceLists {
  readonly #core: Core;
  readonly #feeds: Feeds<ServiceList>;

  constructor(core: Core) {
    this.#core = core;
    this.#feeds = new Feeds(core);
  }

  /** Throws `forbidden` unless the token covers the service. */
  subscribe(caller: Caller, wanted: Wanted, subscriber: FeedSubscriber<ServiceList>): Feed<ServiceList> {
    let stopListening: (() => void) | undefined;
    const read = (registry: MachineView, before: ServiceList | null): ServiceList => {
      const selection = finish(selectHosts(registry, wanted));
      if (before === null) {
        // The protection threshold is in this key.
        stopListening = onKeyChange(this.#core, serviceKeyName(wanted), () => feed.refresh());
      } else {
        const { hosts, reachProtectionThreshold } = before.info;
        if (isDeepStrictEqual(selection, { hosts, reachProtectionThreshold })) return before;
      }
      // Later than any list that this member has given out, also in response to a query.
      const time = Math.max(listTime(this.#core), before?.info.lastRefTime ?? 0) + 1;
      return new ServiceList(this.#core, serviceInfo(wanted, selection, time));
    };
    const topic = { ...registryPlace(wanted), variant: wanted.clusters, gatherMs, read };
    const feed = this.#feeds.subscribe(caller, { ...topic, close: () => stopListening?.() }, subscriber);
    return feed;
  }
}
