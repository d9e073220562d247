/** A TCP balancer between all clients and the members. It checks readiness as the manual's HAProxy does. */

import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Death } from "./bounds.ts";

/** HAProxy's defaults: how many checks in a row take a member out, and back in. */
const [fall, rise] = [3, 2];
const checkMs = 1_000;

/** TCP backs off, so after a cut each connection resumes at a time of its own. */
const retransmitMsMax = 5_000;

/** Down: connections break. Cut off: nothing arrives, not even the end of a connection. */
type State = "up" | "down" | "cut off";

/** A port for clients, and the port of each member behind it. */
export interface Route {
  readonly port: number;
  readonly targets: readonly number[];
}

/** The connections that arrive at one address of the balancer. */
interface Entrance {
  readonly clients: Set<Socket>;
  isSilent: boolean;
}

export class Balancer {
  readonly #routes: readonly (Route & { turn: number })[];
  readonly #isReady: boolean[];
  readonly #sockets = new Set<Socket>();
  #state: State = "up";
  #change = Promise.withResolvers<void>();

  constructor(memberUrls: readonly string[], routes: readonly Route[]) {
    this.#routes = routes.map((route) => ({ ...route, turn: 0 }));
    this.#isReady = memberUrls.map(() => true);
    for (const [i, url] of memberUrls.entries()) void this.#check(i, url);
  }

  become(state: State): void {
    this.#state = state;
    this.#change.resolve();
    this.#change = Promise.withResolvers();
    if (state === "down") for (const socket of this.#sockets) socket.destroy();
  }

  /** Resolves when a packet that is sent now has crossed the network between clients and members. */
  async crossed(): Promise<void> {
    if (this.#state !== "cut off") return;
    await this.#change.promise;
    await sleep(Math.random() * retransmitMsMax);
  }

  /**
   * Serves one client at `host`. `pinned`: the index of the only member that it uses. Resolves with the function that
   * ends its connections. The members notice a kill, but hear nothing of a client that has vanished.
   */
  async listen(host: string, pinned?: number): Promise<(death: Death) => void> {
    const entrance: Entrance = { clients: new Set(), isSilent: false };
    const isUsable = (i: number): boolean =>
      this.#state !== "down" && (pinned === undefined ? this.#isReady[i] === true : i === pinned);
    const servers = this.#routes.map((route) => {
      const choose = (): number | undefined => {
        const usable = route.targets.filter((_, i) => isUsable(i));
        route.turn += 1;
        return usable[route.turn % usable.length];
      };
      return createServer({ noDelay: true }, (client) => this.#relay(client, entrance, choose)).listen(
        route.port,
        host,
      );
    });
    await Promise.all(servers.map((server) => once(server, "listening")));
    return (death) => {
      entrance.isSilent = death === "vanished";
      for (const server of servers) server.close();
      for (const client of entrance.clients) client.destroy();
    };
  }

  #relay(client: Socket, entrance: Entrance, choose: () => number | undefined): void {
    entrance.clients.add(client);
    client.on("close", () => entrance.clients.delete(client));
    let member: Socket | undefined;
    let queue: Promise<unknown> = Promise.resolve();
    const send = (arrive: () => unknown): void => {
      queue = queue.then(() => this.crossed()).then(() => entrance.isSilent || arrive());
    };
    const forward = (from: Socket, to: () => Socket | undefined): void => {
      this.#sockets.add(from);
      from.on("error", () => {}).on("data", (chunk) => send(() => to()?.write(chunk)));
      from.on("close", () => {
        this.#sockets.delete(from);
        send(() => to()?.destroySoon());
      });
    };
    forward(client, () => member);
    send(() => {
      const port = choose();
      if (port === undefined || client.destroyed) return void client.destroy();
      member = connect({ host: "127.0.0.1", port, noDelay: true });
      forward(member, () => client);
    });
  }

  async #check(i: number, url: string): Promise<void> {
    for (let contrary = 0; ; await sleep(checkMs)) {
      const isReady = await fetch(`${url}/readyz`, { signal: AbortSignal.timeout(checkMs) })
        .then((response) => response.text().then(() => response.ok))
        .catch(() => false);
      contrary = isReady === this.#isReady[i] ? 0 : contrary + 1;
      if (contrary >= (isReady ? rise : fall)) [this.#isReady[i], contrary] = [isReady, 0];
    }
  }
}
