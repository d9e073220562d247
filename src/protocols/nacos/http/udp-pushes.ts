/**
 * Nacos 1 clients name a UDP port when they poll a list, and receive the new list there when it changes. They poll
 * every few seconds anyway, so a lost packet does no harm, and is not sent again.
 */

import { createSocket } from "node:dgram";
import { isIPv4 } from "node:net";
import { Writable } from "node:stream";
import { gzipSync } from "node:zlib";
import { RollcallError } from "../../../base/lib/errors.ts";
import { lengthOf } from "../../../serving/listeners/http/response.ts";
import type { Caller, Core } from "../../../serving/contract.ts";
import { policies } from "../../../serving/policy.ts";
import { infoForHttp, type Wanted } from "../naming/service-info.ts";
import { ServiceLists, type ServiceList } from "../grpc/service-lists.ts";

/** A client that has not polled for this long gets no more pushes. */
const rememberedMs = 15_000;

/** Clients take larger packets only if they are compressed. */
const plainBytesMax = 1_024;

/** A longer list fits into no packet, however well it is compressed. Its clients get it when they poll. */
const hostsBytesMax = 4 * 1024 * 1024;

export class UdpPushes {
  readonly #core: Core;
  readonly #socket = createSocket("udp4").on("error", () => {});
  /** The timer that ends each subscription. */
  readonly #timers = new Map<string, NodeJS.Timeout>();
  /** One packet for all clients of a list. */
  readonly #packets = new WeakMap<ServiceList, Buffer>();

  constructor(core: Core) {
    this.#core = core;
    this.#socket.unref();
  }

  /** Only the address that has polled gets packets. */
  subscribe(caller: Caller, wanted: Wanted, port: number): void {
    const { address, protocol, isEncrypted = false } = caller.request;
    if (!isIPv4(address) || !Number.isInteger(port) || port < 1 || port > 65_535) return;
    const { namespace, service, clusters } = wanted;
    const key = JSON.stringify([address, port, namespace, service.group, service.name, clusters]);
    const timer = this.#timers.get(key);
    if (timer !== undefined) return void timer.refresh();
    // Beyond half of the member's limit, clients must poll. The rest is for those that cannot.
    if (this.#timers.size >= this.#core.limits.watch.streamsMax / 2) return;

    // The subscription outlives the request, so it gets a request of its own, with its own output.
    const credentials = caller.request.credentials();
    const output = new Writable();
    const end = (): void => void output.destroy();
    let subscription;
    try {
      const request = { protocol, address, isEncrypted, output, credentials: () => credentials };
      subscription = this.#core.identify(request, policies.readService).subscribe();
    } catch (error) {
      if (error instanceof RollcallError) return;
      throw error;
    }
    const changed = (list: ServiceList): void => {
      if (lengthOf([...list.hosts.json]) > hostsBytesMax) return;
      this.#socket.send(this.#packetOf(list), port, address, () => {});
    };
    const subscriber = { changed, lost: end };
    const feed = this.#core.shared(ServiceLists).subscribe(subscription.caller, wanted, subscriber);
    this.#timers.set(key, setTimeout(end, rememberedMs).unref());
    subscription.onEnd(() => {
      clearTimeout(this.#timers.get(key));
      this.#timers.delete(key);
      feed.unsubscribe(subscriber);
      end();
    });
  }

  #packetOf(list: ServiceList): Buffer {
    const known = this.#packets.get(list);
    if (known !== undefined) return known;
    const data = Buffer.concat(list.json(infoForHttp)).toString();
    const text = Buffer.from(JSON.stringify({ type: "dom", data, lastRefTime: list.lastRefTime }));
    const packet = text.length > plainBytesMax ? gzipSync(text) : text;
    this.#packets.set(list, packet);
    return packet;
  }
}
