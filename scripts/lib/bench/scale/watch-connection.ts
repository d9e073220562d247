// A watch that needs little processor time: it only looks for the port of each instance that changes. The benchmarks
// write into it when the change was sent.

import { connect, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { reportLimit, reportWrong } from "../verdict.ts";

/** The kernel searches long for a free port when an address has few left, as after an earlier run. */
const perAddress = 2_000;

/** All connections read into this buffer, which avoids the work of Node's streams. */
const buffer = Buffer.alloc(64 * 1024);

const portField = /"port":(\d+)/;
const retryAfterHeader = /^Retry-After: (\d+)/m;

export interface WatchedService {
  readonly clientUrl: string;
  readonly service: string;
  /** Called with the port of each instance that has changed. */
  readonly changed: (port: number) => void;
}

export class WatchConnection {
  /** The changes that have not arrived. The benchmark adds each that was acknowledged. */
  missing = 0;
  readonly #watched: WatchedService;
  readonly #localAddress: string;
  #socket: Socket | null = null;
  #rest = "";
  #snapshots = 0;

  /** `number`: counts the connections of this process. */
  constructor(watched: WatchedService, number: number) {
    this.#watched = watched;
    this.#localAddress = `127.0.0.${1 + Math.floor(number / perAddress)}`;
  }

  /** Resolves when the first snapshot is here. A busy member refuses some, which come back when it says. */
  async open(): Promise<void> {
    for (;;) {
      const retryAfterSeconds = await this.#connect();
      if (retryAfterSeconds === null) return;
      this.close();
      await sleep(retryAfterSeconds * 1_000);
    }
  }

  /** Such a watch gets a new snapshot in place of its changes, or is ended. This client does not resume it. */
  get hasFallenBehind(): boolean {
    return this.#snapshots > 1 || this.#socket?.destroyed === true;
  }

  close(): void {
    this.#socket?.destroy();
  }

  /** Resolves with null, or when to try again. */
  #connect(): Promise<number | null> {
    const { clientUrl, service, changed } = this.#watched;
    const { hostname: host, port } = new URL(clientUrl);
    const { promise, resolve, reject } = Promise.withResolvers<number | null>();
    const callback = (length: number): boolean => {
      const text = buffer.toString("latin1", 0, length);
      if (text.startsWith("HTTP/1.1 503")) resolve(Number(retryAfterHeader.exec(text)?.[1] ?? 1));
      this.#rest += text;
      if (!text.includes("\n", text.length - 4)) return true;
      const lines = this.#rest.split("\n");
      this.#rest = "";
      for (const line of lines) {
        if (line.startsWith('{"type":"snapshot"')) {
          this.#snapshots += 1;
          resolve(null);
        } else if (line.startsWith('{"type":"put"')) {
          this.missing -= 1;
          changed(Number(portField.exec(line)?.[1]));
        }
      }
      return true;
    };
    const localAddress = this.#localAddress;
    this.#socket = connect({ host, port: Number(port), localAddress, onread: { buffer, callback } });
    this.#socket.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "ECONNREFUSED") reject(error);
    });
    this.#socket.once("close", () => resolve(1));
    this.#socket.write(
      `GET /v1/watch?service=${service} HTTP/1.1\r\nHost: bench\r\nAccept: application/x-ndjson\r\n\r\n`,
    );
    return promise;
  }
}

export function reportMissing(watches: readonly WatchConnection[]): void {
  const lacking = watches.filter(({ missing }) => missing > 0);
  const behind = lacking.filter(({ hasFallenBehind }) => hasFallenBehind).length;
  if (behind > 0) reportLimit(`${behind} watches lack changes, because they fell behind or were ended`);
  if (lacking.length > behind) reportWrong(`${lacking.length - behind} open watches lack changes`);
}
