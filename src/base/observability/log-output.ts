/**
 * Writes the log to a file, pipe or terminal, and never lets the member wait for it. When the disk is full or nobody
 * reads, lines wait here up to a bound. Further ones are dropped and counted.
 */

import { constants, openSync, write, writeSync } from "node:fs";
import { isatty } from "node:tty";
import { setTimeout as sleep } from "node:timers/promises";

export interface LogOutputOptions {
  /** Lines that would wait beyond this many bytes are dropped. */
  readonly waitingBytesMax: number;
  /** Called when everything that waited is written: how many lines were dropped meanwhile, if any. */
  readonly onRecovered: (dropped: number) => void;
}

/** While lines keep coming, they gather for this long: each write wakes another thread. */
const gatherMs = 10;
/** How soon a failed write is repeated, milliseconds. */
const retryMs = 100;
/** The longest wait for the last lines when the process ends, milliseconds. */
const flushMs = 1_000;

let droppedByProcess = 0;

/** How many lines this process has dropped since its start. */
export function droppedLogLines(): number {
  return droppedByProcess;
}

export class LogOutput {
  readonly #fd: number;
  readonly #options: LogOutputOptions;
  #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #isWriting = false;
  #dropped = 0;

  constructor(fd: number, options: LogOutputOptions) {
    this.#fd = isatty(fd) ? withoutBlocking(fd) : fd;
    this.#options = options;
  }

  write(line: string): void {
    const bytes = Buffer.from(line);
    if (this.#waitingBytes + bytes.length > this.#options.waitingBytesMax) {
      this.#dropped += 1;
      droppedByProcess += 1;
      return;
    }
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    if (!this.#isWriting) this.#writeNext();
  }

  /** Resolves when everything is written, and after a second even if it is not. */
  async written(): Promise<void> {
    const giveUpAtMs = performance.now() + flushMs;
    while (this.#isWriting && performance.now() < giveUpAtMs) await sleep(10);
  }

  /** The same for a process that must end at once: no other code runs meanwhile. */
  writeNow(): void {
    const giveUpAtMs = performance.now() + flushMs;
    let rest = this.#takeAll();
    while (rest.length > 0 && performance.now() < giveUpAtMs) {
      try {
        rest = rest.subarray(writeSync(this.#fd, rest));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EAGAIN") return;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
      }
    }
  }

  #takeAll(): Buffer {
    const all = Buffer.concat(this.#waiting);
    this.#waiting = [];
    this.#waitingBytes = 0;
    return all;
  }

  #writeNext(): void {
    this.#isWriting = true;
    const bytes = this.#takeAll();
    this.#waitingBytes = bytes.length;
    write(this.#fd, bytes, (error, written) => {
      const rest = error === null ? bytes.subarray(written) : bytes;
      this.#waitingBytes -= bytes.length - rest.length;
      if (rest.length > 0) this.#waiting.unshift(rest);
      if (error !== null) setTimeout(() => this.#writeNext(), retryMs).unref();
      else if (this.#waiting.length > 0) setTimeout(() => this.#writeNext(), rest.length > 0 ? 0 : gatherMs);
      else this.#recovered();
    });
  }

  #recovered(): void {
    this.#isWriting = false;
    const dropped = this.#dropped;
    this.#dropped = 0;
    if (dropped > 0) this.#options.onRecovered(dropped);
  }
}

/**
 * A terminal that was paused with Ctrl-S would block the thread that writes to it, and with it the end of the process.
 */
function withoutBlocking(terminal: number): number {
  try {
    return openSync(`/dev/fd/${terminal}`, constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
  } catch {
    return terminal;
  }
}
