/**
 * The lists of services that clients have subscribed to. Each is built in turns, and its hosts are encoded once for all
 * its subscribers.
 */

import { isDeepStrictEqual } from "node:util";
import { jsonText } from "../../../base/lib/long-text.ts";
import type { Steps } from "../../../base/lib/steps.ts";
import type { MachineView } from "../../../state/machine/view.ts";
import { bodyOf } from "../../../serving/listeners/http/long-response.ts";
import type { Caller, Core } from "../../../serving/contract.ts";
import { Feeds, type Feed, type FeedSubscriber, type Topic } from "../../../serving/follow/feeds.ts";
import { ownWorkInTurns } from "../../../serving/overload/long-work.ts";
import { selectKeys } from "../../common/keys/key-selection.ts";
import { listTime } from "../naming/list-clock.ts";
import { registryPlace } from "../names.ts";
import { partsOf, type EncodeFields } from "./payload.ts";
import { notificationOf, type Notification } from "./pushes.ts";
import { selectHosts, serviceInfo, type ServiceInfo, type Wanted } from "../naming/service-info.ts";
import { serviceKeyName } from "../naming/services.ts";

/** As in Nacos, changes within this time are sent together. */
export const gatherMs = 500;

interface EncodedHosts {
  /** A JSON array, in parts. Equal arrays have equal parts. */
  readonly json: readonly Uint8Array[];
  readonly reachProtectionThreshold: boolean;
}

/** One state of a list. */
export class ServiceList {
  readonly hosts: EncodedHosts;
  readonly #core: Core;
  /** Without the hosts. */
  #info: ServiceInfo;
  #notification: Notification | null = null;

  constructor(core: Core, wanted: Wanted, hosts: EncodedHosts, lastRefTime: number) {
    const { reachProtectionThreshold } = hosts;
    this.hosts = hosts;
    this.#core = core;
    this.#info = serviceInfo(wanted, { hosts: [], reachProtectionThreshold }, lastRefTime);
  }

  get lastRefTime(): number {
    return this.#info.lastRefTime;
  }

  /** The list as JSON, in parts. */
  json(adapt = (info: ServiceInfo): ServiceInfo => info): readonly Uint8Array[] {
    const { hosts: _, ...others } = adapt(this.#info);
    return withField(others, "hosts", this.hosts.json);
  }

  /** Adds this list to the fields of a message. */
  readonly encodeWith: EncodeFields = (fields) => withField(fields, "serviceInfo", this.json());

  get notification(): Notification {
    this.#notification ??= notificationOf("NotifySubscriberRequest", { module: "naming" }, this.encodeWith);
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

/** The JSON of an object that is not empty, with one more field whose value is JSON already. */
function withField(fields: object, name: string, value: readonly Uint8Array[]): readonly Uint8Array[] {
  return [Buffer.from(`${JSON.stringify(fields).slice(0, -1)},"${name}":`), ...value, Buffer.from("}")];
}

export class ServiceLists {
  readonly #core: Core;
  readonly #feeds = new Feeds<Promise<ServiceList>>();

  constructor(core: Core) {
    this.#core = core;
  }

  /** Throws `forbidden` unless the token covers the service. */
  subscribe(
    caller: Caller,
    wanted: Wanted,
    subscriber: FeedSubscriber<Promise<ServiceList>>,
  ): Feed<Promise<ServiceList>> {
    const topic: Topic<Promise<ServiceList>> = {
      ...registryPlace(wanted),
      variant: wanted.clusters,
      // The protection threshold is in this key.
      keys: selectKeys({ name: serviceKeyName(wanted) }),
      gatherMs,
      read: (registry, before) => this.#build(registry, wanted, before),
    };
    return this.#feeds.subscribe(caller, topic, subscriber);
  }

  /** Resolves with the list of `before` if subscribers would see no difference. */
  async #build(
    registry: MachineView,
    wanted: Wanted,
    before: Promise<ServiceList> | null,
  ): Promise<ServiceList> {
    // The time at which the instances are read. A later one would let this list replace a newer one.
    const readAt = listTime(this.#core);
    const [hosts, earlier] = await Promise.all([ownWorkInTurns(encodeHosts(registry, wanted)), before]);
    const isSame =
      earlier?.hosts.reachProtectionThreshold === hosts.reachProtectionThreshold &&
      isDeepStrictEqual(earlier.hosts.json, hosts.json);
    if (isSame) return earlier;
    // Later than every earlier state of this list, whether it was pushed or queried.
    const time = Math.max(readAt, earlier?.lastRefTime ?? 0) + 1;
    return new ServiceList(this.#core, wanted, hosts, time);
  }
}

function* encodeHosts(registry: MachineView, wanted: Wanted): Steps<EncodedHosts> {
  const { hosts, reachProtectionThreshold } = yield* selectHosts(registry, wanted);
  const { body } = yield* bodyOf(jsonText(hosts.values()), false);
  return { json: partsOf(body), reachProtectionThreshold };
}
