/** A TCP balancer between all clients and the members. It checks readiness as the manual's HAProxy does. */

import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

/** HAProxy's defaults: how many checks in a row take a member out, and back in. */
const [fall, rise] = [3, 2];
const checkMs = 1_000;

/** TCP backs off, so after a cut each connection resumes at a time of its own. */
const retransmitMsMax = 5_000;

/** Down: connections break. Cut off: nothing arrives, not even the end of a connection. */
type State = "up" | "down" | "cut off";

export class Balancer {
  readonly #isReady: boolean[];
  readonly #sockets = new Set<Socket>();
  #state: State = "up";
  #change = Promise.withResolvers<void>();

  constructor(memberUrls: readonly string[]) {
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

  /** `targets`: one port of each member. Resolves with the port for clients. */
  async listen(targets: readonly number[]): Promise<number> {
    let turn = 0;
    const choose = (): number | undefined => {
      const ready = targets.filter((_, i) => this.#isReady[i] === true && this.#state !== "down");
      turn += 1;
      return ready[turn % ready.length];
    };
    const server = createServer({ noDelay: true }, (client) => this.#relay(client, choose));
    await once(server.listen(0, "127.0.0.1"), "listening");
    return (server.address() as AddressInfo).port;
  }

  #relay(client: Socket, choose: () => number | undefined): void {
    let member: Socket | undefined;
    let queue: Promise<unknown> = Promise.resolve();
    const send = (arrive: () => unknown): void => {
      queue = queue.then(() => this.crossed()).then(arrive);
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
