/**
 * Clients of Nacos 1 name a UDP port when they ask for a list, and get the new list there when it changes. They ask
 * again every few seconds anyway, so a packet that is lost does no harm, and is not sent again.
 */

import { createSocket } from "node:dgram";
import { isIPv4 } from "node:net";
import { gzipSync } from "node:zlib";
import type { RegistryMember } from "../../replica/registry-member.ts";
import type { HttpCall } from "./http-call.ts";
import { infoForHttp, type Wanted } from "./service-info.ts";
import { ServiceLists, type ServiceList } from "./service-lists.ts";
import type { Subscriber } from "./subscription.ts";

/** A client that has not asked for so long gets no more pushes. */
const rememberedMs = 15_000;

/** Further ones only ask. */
const subscriptionsMax = 20_000;

/** Clients take larger packets only if they are compressed. */
const plainBytesMax = 1_024;

const ofMembers = new WeakMap<RegistryMember, UdpPushes>();

/** Tells the client at this port about changes. Only the address that has asked gets packets. */
export function pushByUdp(call: HttpCall, wanted: Wanted, port: number): void {
  const address = (call.exchange.request.socket.remoteAddress ?? "").replace("::ffff:", "");
  if (!isIPv4(address) || !Number.isInteger(port) || port < 1 || port > 65_535) return;
  const pushes = ofMembers.get(call.member) ?? new UdpPushes();
  ofMembers.set(call.member, pushes);
  pushes.subscribe(call, wanted, { address, port });
}

interface Receiver {
  readonly address: string;
  readonly port: number;
}

class UdpPushes {
  /** A bug is reported when the client asks again. */
  readonly #lists = new ServiceLists(() => {});
  readonly #socket = createSocket("udp4").on("error", () => {});
  /** The time after which each subscription ends. */
  readonly #timers = new Map<string, NodeJS.Timeout>();
  /** One packet for all clients of a list. */
  readonly #packets = new WeakMap<object, Buffer>();

  subscribe(call: HttpCall, wanted: Wanted, { address, port }: Receiver): void {
    const { namespace, service, clusters } = wanted;
    const key = JSON.stringify([address, port, namespace, service.group, service.name, clusters]);
    const timer = this.#timers.get(key);
    if (timer !== undefined) return void timer.refresh();
    if (this.#timers.size >= subscriptionsMax) return;
    const list = this.#lists.of(call, wanted);
    const subscriber: Subscriber = {
      push: () => this.#socket.send(this.#packetOf(list), port, address, () => {}),
      // The answer to the request has the list.
      pushLater: () => {},
    };
    list.subscribe(subscriber);
    const end = (): void => {
      this.#timers.delete(key);
      list.unsubscribe(subscriber);
    };
    this.#timers.set(key, setTimeout(end, rememberedMs).unref());
    this.#socket.unref();
  }

  #packetOf({ info }: ServiceList): Buffer {
    const known = this.#packets.get(info);
    if (known !== undefined) return known;
    const data = JSON.stringify(infoForHttp(info));
    const text = Buffer.from(JSON.stringify({ type: "dom", data, lastRefTime: info.lastRefTime }));
    const packet = text.length > plainBytesMax ? gzipSync(text) : text;
    this.#packets.set(info, packet);
    return packet;
  }
}
